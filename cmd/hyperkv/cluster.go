package main

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"hyperkv/cmd/hyperkv/clustertools"
	"hyperkv/cmd/hyperkv/remote"
	"hyperkv/internal/client"
	"hyperkv/internal/slot"
)

// nodePatience is how long a node may take for a reply: longer than it waits for the cluster.
const nodePatience = 20 * time.Second

func newClusterCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "cluster", Short: "Look at a cluster, and move its leads, replicas and slots", Args: cobra.NoArgs,
		Long: "Each command asks one node, which may be any: the one that --host and --port name, or the configuration.",
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	var asJSON, wait, undo bool
	var to int
	status := clusterCommand(cmd, "status", "Show nodes and groups: who leads, since when, and who lags", cobra.NoArgs,
		func(ctx context.Context, t *clustertools.Tool, _ []string) error { return t.Status(ctx, asJSON, wait) })
	status.Flags().BoolVar(&asJSON, "json", false, "Print JSON.")
	status.Flags().BoolVar(&wait, "wait", false, "Wait until all nodes answer, all replicas are ready, and they and the leads are balanced.")
	clusterCommand(cmd, "transfer NODE|auto [GROUP...]", "Have a node lead some groups or all, or leave that to the cluster again", cobra.MinimumNArgs(1),
		func(ctx context.Context, t *clustertools.Tool, args []string) error {
			return t.Transfer(ctx, args[0], args[1:])
		})
	drain := clusterCommand(cmd, "drain NODE", "Move the leads and replicas of a node to others", cobra.ExactArgs(1),
		func(ctx context.Context, t *clustertools.Tool, args []string) error {
			if undo {
				return t.Undrain(args[0])
			}
			return t.Drain(ctx, args[0])
		})
	drain.Flags().BoolVar(&undo, "undo", false, "Give the node its share again.")
	clusterCommand(cmd, "remove NODE", "Take a node out of the cluster, running or not", cobra.ExactArgs(1),
		func(ctx context.Context, t *clustertools.Tool, args []string) error { return t.Remove(ctx, args[0]) })
	move := clusterCommand(cmd, "move SLOTS... --to SHARD", "Move slots, such as 100-199, to another shard", cobra.MinimumNArgs(1),
		func(ctx context.Context, t *clustertools.Tool, args []string) error {
			var ranges []slot.Range
			for text := range strings.SplitSeq(strings.Join(args, ","), ",") {
				r, err := slot.ParseRange(text)
				if err != nil {
					return err
				}
				ranges = append(ranges, r)
			}
			return t.Move(ctx, ranges, to)
		})
	move.Flags().IntVar(&to, "to", 0, "The shard that is to have them.")
	_ = move.MarkFlagRequired("to") // which is there
	return cmd
}

// clusterCommand adds a command that talks to a node.
func clusterCommand(parent *cobra.Command, use, short string, args cobra.PositionalArgs, run func(context.Context, *clustertools.Tool, []string) error) *cobra.Command {
	var (
		flags   reachFlags
		timeout time.Duration
	)
	cmd := &cobra.Command{Use: use, Short: short, Args: args, RunE: func(cmd *cobra.Command, args []string) error {
		server, who, err := flags.find()
		if err != nil {
			return err
		}
		ctx, stop := untilInterrupted(cmd)
		defer stop()
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		t := &clustertools.Tool{Out: cmd.OutOrStdout(), TLS: server.TLS != nil, Flags: flags.words(), Dial: func(other string) (*client.Conn, error) {
			if other != "" {
				server.Network, server.Address = "tcp", other
			}
			return remote.Dial(ctx, server, who, nodePatience)
		}}
		defer t.Close()
		return run(ctx, t, args)
	}}
	flags.add(cmd.Flags())
	cmd.Flags().DurationVar(&timeout, "timeout", time.Hour, "How long to wait.")
	parent.AddCommand(cmd)
	return cmd
}
