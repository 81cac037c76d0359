package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"hyperkv/internal/config"
	"hyperkv/internal/tools/archiving"
	"hyperkv/internal/tools/datatools"
	"hyperkv/persist/archive"
)

// archivingFlags are those of a backup to an archive.
type archivingFlags struct {
	archiveFlags
	options        archiving.Options
	to, cron, hold string
	every          time.Duration
}

func (f *archivingFlags) set() *pflag.FlagSet {
	fs := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.options.FullEvery = 24 * time.Hour
	fs.StringVar(&f.to, "to", "", "Archive to write to: a directory or s3://BUCKET/PREFIX.")
	fs.Var((*spanFlag)(&f.every), "every", "Keep running: back up now and then at this interval, such as 1m.")
	fs.StringVar(&f.cron, "cron", "", `Keep running: back up on this cron schedule, such as "0 3 * * *".`)
	fs.BoolVar(&f.options.Full, "full", false, "Make a full backup even if an incremental backup is possible.")
	fs.Var((*spanFlag)(&f.options.FullEvery), "full-every", "Make a full backup when the last one is this old and data has changed.")
	fs.StringVar(&f.hold, "hold-log", "1GiB", "How much extra AOF the server retains for the next incremental backup.")
	addRetentionFlags(fs, &f.options.Keep)
	f.add(fs)
	return fs
}

func (f *archivingFlags) run(cmd *cobra.Command, source datatools.Source) (err error) {
	o, ok := f.options, false
	if o.HoldBytes, ok = config.ParseBytes(f.hold); !ok || o.HoldBytes < 0 {
		return fmt.Errorf("--hold-log: want a size such as 512MiB, not %q", f.hold)
	}
	if o.Keep.PruneProtected && o.Keep.KeepsAll() {
		return errors.New("--prune-protected needs --keep or --keep-last, which say what stays")
	}
	var schedule archiving.Schedule
	switch byCron := cmd.Flags().Changed("cron"); {
	case byCron && f.every != 0:
		return errors.New("--every and --cron do not go together")
	case byCron:
		if schedule, err = archiving.Cron(f.cron); err != nil {
			return err
		}
	case f.every != 0:
		schedule = archiving.Every(f.every)
	}
	return f.with(cmd, f.to, func(ctx context.Context, p *archiving.Place) error {
		source.Meter = p.Meter
		if o.Source = source; schedule == nil {
			return p.Backup(ctx, o)
		}
		return p.Repeat(ctx, o, schedule, p.Meter.Beside(cmd.ErrOrStderr()))
	})
}

func newBackupListCommand() *cobra.Command {
	var f archiveFlags
	var asJSON bool
	cmd := &cobra.Command{
		Use: "list ARCHIVE", Args: cobra.ExactArgs(1),
		Short:   "List the backups in an archive and the times that can be restored",
		Example: "  hyperkv backup list /backup/archive",
		RunE: func(cmd *cobra.Command, args []string) error {
			return f.with(cmd, args[0], func(ctx context.Context, p *archiving.Place) error { return p.List(ctx, asJSON) })
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "Print JSON.")
	f.add(cmd.Flags())
	f.addCA(cmd.Flags())
	return cmd
}

func newBackupVerifyCommand() *cobra.Command {
	var f archiveFlags
	var o archiving.VerifyOptions
	forArchives := pflag.NewFlagSet("", pflag.ContinueOnError)
	cmd := &cobra.Command{
		Use: "verify ARCHIVE", Args: cobra.ExactArgs(1),
		Short: "Verify every backup in an archive with a test restore",
		Long: `Restore the latest state of every backup in an archive into a temporary directory, and verify it
as "hyperkv check" does. A single backup is verified in place.

The exit code is 1 if anything is corrupt, missing or has been tampered with.`,
		Example: `  hyperkv backup verify /backup/archive`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if isArchive(args[0]) || !datatools.IsDataDir(args[0]) {
				return f.with(cmd, args[0], func(ctx context.Context, p *archiving.Place) error { return p.Verify(ctx, o) })
			}
			if err := refuseFlags(cmd, forArchives, args[0]+" is a single backup"); err != nil {
				return err
			}
			meter, out := showProgress(cmd)
			defer meter.Stop()
			return datatools.Check(out, meter, args[0], false)
		},
	}
	forArchives.Var((*countFlag)(&o.Backup), "backup", "Verify only the backup with this number.")
	forArchives.StringVar(&o.Scratch, "scratch", "", "Directory for the test restore. It needs room for one backup, unencrypted. Default: TMPDIR, or /tmp.")
	forArchives.BoolVar(&o.ChecksumsOnly, "checksums-only", false, "Only read, decrypt and verify checksums. Skip the test restore.")
	f.add(forArchives)
	f.addCA(forArchives)
	cmd.Flags().AddFlagSet(forArchives)
	return cmd
}

func newBackupPruneCommand() *cobra.Command {
	var f archiveFlags
	var keep archive.Retention
	var dryRun bool
	cmd := &cobra.Command{
		Use: "prune ARCHIVE", Args: cobra.ExactArgs(1),
		Short:   "Delete old backups from an archive",
		Example: "  hyperkv backup prune /backup/archive --keep 7d --dry-run",
		RunE: func(cmd *cobra.Command, args []string) error {
			if keep.KeepsAll() {
				return usageError{cmd, errors.New("say what stays, with --keep or --keep-last")}
			}
			return f.with(cmd, args[0], func(ctx context.Context, p *archiving.Place) error { return p.Prune(ctx, keep, dryRun) })
		},
	}
	addRetentionFlags(cmd.Flags(), &keep)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "Only print what would be deleted.")
	f.add(cmd.Flags())
	f.addCA(cmd.Flags())
	return cmd
}

func newBackupKeygenCommand() *cobra.Command {
	return &cobra.Command{
		Use: "keygen FILE", Args: cobra.ExactArgs(1),
		Short:   "Generate a key for --encryption-key-file",
		Example: "  hyperkv backup keygen backup.key",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := archive.CreateKey(args[0]); err != nil {
				return err
			}
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s: keep a copy on another machine; without it nothing can be restored\n", args[0])
			return err
		},
	}
}
