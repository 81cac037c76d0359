package main

import (
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"hyperkv/internal/client"
	"hyperkv/internal/tools/remote"
	"hyperkv/internal/tools/top"
	"hyperkv/internal/tools/watch"
)

func newTopCommand() *cobra.Command {
	var (
		flags reachFlags
		o     top.Options
	)
	cmd := &cobra.Command{
		Use: "top", Short: "Watch a running server: load, latency, memory, keys, clients, cluster", Args: cobra.NoArgs,
		Long: `Show live statistics of a server in the terminal, as the web console does in a browser.
The flags or the configuration name the server.

Keys: 1 to 5 or Tab select a view, the arrows scroll, p pauses, : opens the command line, q quits.
If the output is not a terminal, all views are printed once.`,
		Example: "  hyperkv top\n  REDISCLI_AUTH=secret hyperkv top -h db1 -p 6379 --user ops\n  hyperkv top --json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if o.Interval < top.IntervalMin {
				return fmt.Errorf("--interval is at least %v", top.IntervalMin)
			}
			server, who, err := flags.find()
			if err != nil {
				return err
			}
			ctx, stop := untilInterrupted(cmd)
			defer stop()
			o.Address, o.In, o.Out, o.Color = server.Address, os.Stdin, cmd.OutOrStdout(), os.Getenv("NO_COLOR") == ""
			o.Once = o.Once || os.Getenv("TERM") == "dumb"
			o.Dial = func() (*client.Conn, error) { return remote.Dial(ctx, server, who, watch.Patience) }
			return top.Run(ctx, o)
		},
	}
	fs := cmd.Flags()
	flags.add(fs)
	fs.DurationVar(&o.Interval, "interval", time.Second, "Refresh interval.")
	fs.BoolVar(&o.Once, "once", false, "Print all views once and exit.")
	fs.BoolVar(&o.JSON, "json", false, "Print all views once as JSON and exit.")
	return cmd
}
