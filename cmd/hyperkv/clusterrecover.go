package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"hyperkv/internal/tools/clustertools"
)

func addRecoverCommand(cluster *cobra.Command) {
	var lost []string
	var yes, empty bool
	cmd := clusterCommand(cluster, "recover --lost NODE,...", "Serve again after a majority of the nodes is lost for good", cobra.NoArgs,
		func(ctx context.Context, t *clustertools.Tool, _ []string) error {
			if len(lost) == 0 {
				return errors.New("--lost names no node")
			}
			return t.Recover(ctx, lost, yes, empty)
		})
	cmd.Long = "Have the surviving nodes go on without the lost ones. Each Raft group without a majority continues from its newest surviving replica, " +
		"so acknowledged writes may be lost. Without --yes the command only prints the plan. Switch the lost nodes off first."
	cmd.Example = "  hyperkv cluster recover --lost b,c\n  hyperkv cluster recover --lost b,c --yes"
	cmd.Flags().StringSliceVar(&lost, "lost", nil, "The lost `nodes`, by node_id. All other nodes must be running.")
	cmd.Flags().BoolVar(&yes, "yes", false, "Carry out the plan.")
	cmd.Flags().BoolVar(&empty, "empty", false, "Let groups of which no replica survives begin again without their keys.")
	_ = cmd.MarkFlagRequired("lost") // which is there
}
