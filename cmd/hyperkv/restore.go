package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"hyperkv/internal/tools/archiving"
	"hyperkv/internal/tools/datatools"
)

func newRestoreCommand() *cobra.Command {
	force := false
	var archived archiveFlags
	var choice archiving.Choice
	var at string
	forArchives := pflag.NewFlagSet("", pflag.ContinueOnError)
	cmd := &cobra.Command{
		Use: "restore BACKUP DIR", Args: cobra.ExactArgs(2),
		Short: "Restore a backup, or a point in time, into a data directory",
		Long: `Restore BACKUP, written by "hyperkv backup", into DIR, which must be empty or not exist.
The data is verified before and after it is copied. No server may be using BACKUP or DIR.

BACKUP can be an archive: a directory or s3://BUCKET/PREFIX. The latest state is restored, unless --at
selects a time (point-in-time recovery). If the archive does not cover that time, nothing is restored.
A partial backup needs --backup, and so does the latest state of an archive with several datasets.

Run the command as the server's user or as root. The restored files belong to the owner of DIR, or
else of its parent directory. The server can then start with any number of shards.

To restore a cluster, restore one node of a new cluster, and start the others with empty directories.`,
		Example: `  hyperkv restore /backup/monday /var/lib/hyperkv
  hyperkv restore /backup/archive /var/lib/hyperkv --at 2026-03-02T09:00:00Z`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if cmd.Flags().Changed("at") {
				if choice.At, err = archiving.ParseLocalTime(at); err != nil {
					return fmt.Errorf("--at: %w", err)
				}
			}
			if isArchive(args[0]) {
				return archived.with(cmd, args[0], func(ctx context.Context, p *archiving.Place) error { return p.Restore(ctx, choice, args[1], force) })
			}
			if err := refuseFlags(cmd, forArchives, args[0]+" is none; a single backup has one moment, and is not encrypted"); err != nil {
				return err
			}
			meter, out := showProgress(cmd)
			defer meter.Stop()
			ctx, stop := untilInterrupted(cmd)
			defer stop()
			return datatools.Restore(ctx, out, meter, args[0], args[1], force)
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "Move the contents of DIR aside, to DIR.before-restore-<time>, or to DIR/before-restore-<time> if DIR cannot be renamed. Nothing is deleted.")
	forArchives.StringVar(&at, "at", "", `Time to restore to: 2026-03-02T09:00:00Z, "2026-03-02 10:00:00" in local time, or @SECONDS (Unix time).`)
	forArchives.Var((*countFlag)(&choice.Backup), "backup", `Restore from the backup with this number in "hyperkv backup list".`)
	archived.add(forArchives)
	archived.addCA(forArchives)
	cmd.Flags().AddFlagSet(forArchives)
	return cmd
}
