package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"hyperkv/internal/tools/remote"
)

func newHealthCommand() *cobra.Command {
	var (
		flags    reachFlags
		timeout  time.Duration
		orReadyz bool
	)
	cmd := &cobra.Command{
		Use: "health", Short: "Check that a server responds to PING", Args: cobra.NoArgs,
		Long:    "Send PING to the server that the flags or the configuration name.\nThe exit code is 0 if PONG arrives in time, and 1 otherwise.",
		Example: "  hyperkv health -h db1 -p 6379 --timeout 1s",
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
	fs.DurationVar(&timeout, "timeout", 2*time.Second, "Maximum time to wait.")
	fs.BoolVar(&orReadyz, "or-readyz", false, "If PING fails because port, password or TLS differ from the configuration, check /readyz on the admin port (metrics_port) instead.")
	return cmd
}
