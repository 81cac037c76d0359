package main

import (
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"hyperkv/cmd/hyperkv/remote"
	"hyperkv/cmd/hyperkv/top"
	"hyperkv/cmd/hyperkv/watch"
	"hyperkv/internal/client"
)

func newTopCommand() *cobra.Command {
	var (
		flags reachFlags
		o     top.Options
	)
	cmd := &cobra.Command{
		Use: "top", Short: "Watch a running server: load, latency, memory, keys, clients, cluster", Args: cobra.NoArgs,
		Long: "Shows in the terminal what the console shows in a browser, of the server that the configuration or the flags name.\n\n" +
			"Keys: 1 to 5 or Tab choose a view, the arrows scroll, p pauses, : opens the command line, q ends.\n" +
			"When the output is no terminal, all views are printed once.",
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
	fs.DurationVar(&o.Interval, "interval", time.Second, "Time between two looks at the server.")
	fs.BoolVar(&o.Once, "once", false, "Print all views once, and end.")
	fs.BoolVar(&o.JSON, "json", false, "Print them once as JSON, and end.")
	return cmd
}
