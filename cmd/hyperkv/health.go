package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"hyperkv/cmd/hyperkv/remote"
)

func newHealthCommand() *cobra.Command {
	var (
		flags    reachFlags
		timeout  time.Duration
		orReadyz bool
	)
	cmd := &cobra.Command{
		Use: "health", Short: "Ask a running server for PONG; the exit code tells", Args: cobra.NoArgs,
		Long: "Sends PING to the address that the flags or the configuration name, and exits with 0 when PONG comes back in time.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			server, who, err := flags.find()
			if err != nil {
				return err
			}
			took, err := remote.Ping(cmd.Context(), server, who, timeout)
			if err != nil && orReadyz && isLockedOut(err) {
				if page, failed := askReadyz(cmd.Context(), configOptions(cmd.Flags(), false), timeout); failed == nil {
					_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s: ready\n", page)
					return err
				}
			}
			if err != nil {
				return fmt.Errorf("%s: %w", server.Address, err)
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s: PONG in %s\n", server.Address, took.Round(time.Microsecond))
			return err
		},
	}
	fs := cmd.Flags()
	flags.add(fs)
	fs.DurationVar(&timeout, "timeout", 2*time.Second, "How long to wait.")
	fs.BoolVar(&orReadyz, "or-readyz", false, "If port, password or TLS are not as the configuration says, ask /readyz on its metrics_port instead.")
	return cmd
}
