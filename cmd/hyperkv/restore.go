package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"hyperkv/cmd/hyperkv/archiving"
	"hyperkv/cmd/hyperkv/datatools"
)

func newRestoreCommand() *cobra.Command {
	force := false
	var archived archiveFlags
	var choice archiving.Choice
	var at string
	forArchives := pflag.NewFlagSet("", pflag.ContinueOnError)
	cmd := &cobra.Command{
		Use: "restore BACKUP DIR", Args: cobra.ExactArgs(2),
		Short: "Make a data directory of a backup",
		Long: `Copy BACKUP, which "hyperkv backup" has written, to DIR, which is not there, or empty.
All of it is read before, and again when it was copied. No server may use either.

BACKUP may be an archive, in a directory or at s3://BUCKET/PREFIX. Then the second that --at names
is restored, or else the last one. If the archive does not have that second, nothing is.

Run it as the user that runs the server, or as root: what is restored belongs to whom DIR, or else
the folder it is in, belongs. Any number of shards may be configured then.

For a cluster, restore to one node of a new one, and start the others with empty directories.`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if cmd.Flags().Changed("at") {
				if choice.At, err = archiving.ParseTime(at, time.Local); err != nil {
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
	cmd.Flags().BoolVar(&force, "force", false, "Move what is in DIR aside, to DIR.before-restore-<time>, or to DIR/before-restore-<time> if DIR has to stay. Nothing is deleted.")
	forArchives.StringVar(&at, "at", "", `The second to restore: 2026-03-02T09:00:00Z, "2026-03-02 10:00:00" in this machine's zone, or @SECONDS since 1970.`)
	forArchives.Var((*countFlag)(&choice.Backup), "backup", `Take it from the backup with this number, as "hyperkv backup list" shows it.`)
	archived.add(forArchives)
	archived.addCA(forArchives)
	cmd.Flags().AddFlagSet(forArchives)
	return cmd
}
