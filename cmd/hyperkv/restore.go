package main

import (
	"github.com/spf13/cobra"

	"hyperkv/cmd/hyperkv/datatools"
)

func newRestoreCommand() *cobra.Command {
	force := false
	cmd := &cobra.Command{
		Use: "restore BACKUP DIR", Args: cobra.ExactArgs(2),
		Short: "Make a data directory of a backup",
		Long: `Copy BACKUP, which "hyperkv backup" has written, to DIR, which is not there, or empty.
All of it is read before, and again when it was copied. No server may use either.

Run it as the user that runs the server, or as root: what is restored belongs to whom DIR, or else
the folder it is in, belongs. Any number of shards may be configured then.

For a cluster, restore to one node of a new one, and start the others with empty directories.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, stop := untilInterrupted(cmd)
			defer stop()
			return datatools.Restore(ctx, cmd.OutOrStdout(), args[0], args[1], force)
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "Move what is in DIR aside, to DIR.before-restore-<time>. Nothing is deleted.")
	return cmd
}
