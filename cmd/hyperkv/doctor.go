package main

import (
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/spf13/cobra"

	"hyperkv/internal/config"
	"hyperkv/internal/tools/doctor"
)

// An exitCode ends a command that has said all there is to say.
type exitCode int

func (c exitCode) Error() string { return fmt.Sprint("exit code ", int(c)) }

func newDoctorCommand() *cobra.Command {
	var (
		flags      reachFlags
		asJSON     bool
		reportFile string
		o          = doctor.Options{Resolver: net.DefaultResolver, Machine: doctor.ThisMachine()}
	)
	cmd := &cobra.Command{
		Use: "doctor", Short: "Diagnose problems of this machine, a server and its peers", Args: cobra.NoArgs,
		Long: `Check resource limits, huge pages, swap, overcommit, the disk, clocks, DNS, peers, versions, the
eviction policy, big keys and slow clients, and suggest a fix for each finding.

Doctor examines the server that the flags or the configuration name, and that server's peers. If no
server is running, it checks only this machine and the configuration. It changes no setting or key.

The exit code is 0 if all is well, 2 for warnings, 3 for problems, and 1 if the checks could not run.`,
		Example: "  hyperkv doctor -c /etc/hyperkv/hyperkv.yaml\n  hyperkv doctor --host 10.0.0.1 --report report.json",
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			o.Named, o.Flags = flags.named(), flags.words()
			switch {
			case o.Timeout <= 0:
				return errors.New("--timeout must be more than 0")
			case o.KeysMax < 0:
				return errors.New("--keys must be 0 or more")
			case o.Named && o.NoServer:
				return errors.New("--no-server asks no server: leave out --host, --port and --unixsocket")
			}
			if o.Config, err = config.Load(configOptions(cmd.Flags(), false)); err != nil {
				return err
			}
			if !o.NoServer {
				if o.Server, o.Login, err = flags.find(); err != nil {
					return err
				}
			}
			if flags.tls.given() {
				o.PeerTLS = flags.tls.config
			}
			ctx, stop := untilInterrupted(cmd)
			defer stop()
			result := doctor.Examine(ctx, o)
			if ctx.Err() != nil {
				return errors.New("interrupted")
			}
			write := result.WriteText
			if asJSON {
				write = result.WriteJSON
			}
			if err = write(cmd.OutOrStdout()); err == nil && reportFile != "" {
				err = result.WriteReport(reportFile)
			}
			if code := result.ExitCode(); err == nil && code != 0 {
				return exitCode(code)
			}
			return err
		},
	}
	fs := cmd.Flags()
	flags.add(fs)
	fs.BoolVar(&o.NoServer, "no-server", false, "Check only this machine and the configuration.")
	fs.BoolVar(&asJSON, "json", false, "Print JSON.")
	fs.StringVar(&reportFile, "report", "", "Also write a support report to this file: findings, settings and statistics, without secrets, keys, values or clients.")
	fs.IntVar(&o.KeysMax, "keys", 1_000_000, "Maximum number of keys to measure per server. 0 skips the search for big keys.")
	fs.DurationVar(&o.Timeout, "timeout", 20*time.Second, "Time limit for all checks.")
	return cmd
}
