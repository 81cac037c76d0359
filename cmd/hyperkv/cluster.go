package main

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"hyperkv/internal/client"
	"hyperkv/internal/slot"
	"hyperkv/internal/tools/clustertools"
	"hyperkv/internal/tools/remote"
)

// nodePatience is how long a node may take for a reply: longer than it waits for the cluster.
const nodePatience = 20 * time.Second

func newClusterCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "cluster", Short: "Show the status of a cluster, and move its leaders, replicas and slots", Args: cobra.NoArgs,
		Long:    "Manage a cluster through any of its nodes. Name the node with --host and --port, or in the configuration.",
		Example: "  hyperkv cluster status -h 10.0.0.1\n  hyperkv cluster drain node3\n  hyperkv cluster move 100-199 --to 2",
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	const forceUsage = "Make the change even if the data would not fit into max_memory."
	var asJSON, wait, undo, force bool
	var to int
	status := clusterCommand(cmd, "status", "Show nodes and Raft groups, with leaders and replication lag", cobra.NoArgs,
		func(ctx context.Context, t *clustertools.Tool, _ []string) error { return t.Status(ctx, asJSON, wait) })
	status.Flags().BoolVar(&asJSON, "json", false, "Print JSON.")
	status.Flags().BoolVar(&wait, "wait", false, "Wait until all nodes respond, all replicas are ready, and replicas and leaders are balanced.")
	clusterCommand(cmd, "transfer NODE|auto [GROUP...]", "Transfer the leadership of some or all groups to a node, or return to automatic balancing", cobra.MinimumNArgs(1),
		func(ctx context.Context, t *clustertools.Tool, args []string) error {
			return t.Transfer(ctx, args[0], args[1:])
		})
	drain := clusterCommand(cmd, "drain NODE", "Move all leaders and replicas off a node", cobra.ExactArgs(1),
		func(ctx context.Context, t *clustertools.Tool, args []string) error {
			if undo {
				return t.Undrain(args[0])
			}
			t.Force = force
			return t.Drain(ctx, args[0])
		})
	drain.Flags().BoolVar(&force, "force", false, forceUsage)
	drain.Flags().BoolVar(&undo, "undo", false, "Let the node take leaders and replicas again.")
	clusterCommand(cmd, "remove NODE", "Remove a node from the cluster, whether it is up or down", cobra.ExactArgs(1),
		func(ctx context.Context, t *clustertools.Tool, args []string) error {
			t.Force = force
			return t.Remove(ctx, args[0])
		}).Flags().BoolVar(&force, "force", false, forceUsage)
	clusterCommand(cmd, "reshard SHARDS", "Spread the hash slots evenly over fewer or more shards", cobra.ExactArgs(1),
		func(ctx context.Context, t *clustertools.Tool, args []string) error {
			return t.Reshard(ctx, args[0], force)
		}).Flags().BoolVar(&force, "force", false, forceUsage)
	clusterCommand(cmd, "set replication-factor COPIES | feature-level hold|auto", "Change the number of replicas of each shard, or hold the feature level during an upgrade", cobra.ExactArgs(2),
		func(ctx context.Context, t *clustertools.Tool, args []string) error {
			return t.Set(ctx, args[0], args[1], force)
		}).Flags().BoolVar(&force, "force", false, forceUsage)
	addRecoverCommand(cmd)
	stream := &cobra.Command{Use: "stream", Short: "Work with the servers that follow the cluster by REPLICAOF", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	cmd.AddCommand(stream)
	clusterCommand(stream, "wait [IP:PORT...]", "Wait until these followers, or all that are connected, have all writes that the cluster has acknowledged so far", cobra.ArbitraryArgs,
		func(ctx context.Context, t *clustertools.Tool, args []string) error {
			return t.AwaitFollowers(ctx, args...)
		})
	move := clusterCommand(cmd, "move SLOTS... --to SHARD", "Move hash slots, such as 100-199, to another shard", cobra.MinimumNArgs(1),
		func(ctx context.Context, t *clustertools.Tool, args []string) error {
			var ranges []slot.Range
			for text := range strings.SplitSeq(strings.Join(args, ","), ",") {
				r, err := slot.ParseRange(text)
				if err != nil {
					return err
				}
				ranges = append(ranges, r)
			}
			t.Force = force
			return t.Move(ctx, ranges, to)
		})
	move.Flags().BoolVar(&force, "force", false, forceUsage)
	move.Flags().IntVar(&to, "to", 0, "Destination shard.")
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
		t := &clustertools.Tool{Out: cmd.OutOrStdout(), Err: cmd.ErrOrStderr(), TLS: server.TLS != nil, Flags: flags.words(), Dial: func(other string) (*client.Conn, error) {
			if other != "" {
				server.Network, server.Address = "tcp", other
			}
			return remote.Dial(ctx, server, who, nodePatience)
		}}
		defer t.Close()
		return run(ctx, t, args)
	}}
	flags.add(cmd.Flags())
	cmd.Flags().DurationVar(&timeout, "timeout", time.Hour, "Maximum time to wait.")
	parent.AddCommand(cmd)
	return cmd
}
