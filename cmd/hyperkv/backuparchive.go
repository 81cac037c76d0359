package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"hyperkv/cmd/hyperkv/archiving"
	"hyperkv/cmd/hyperkv/datatools"
	"hyperkv/internal/config"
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
	fs.StringVar(&f.to, "to", "", "The archive: a directory, or s3://BUCKET/PREFIX.")
	fs.Var((*spanFlag)(&f.every), "every", "Go on until a signal comes: a backup now, and then one after each such time, such as 1m.")
	fs.StringVar(&f.cron, "cron", "", `Go on until a signal comes: a backup at the times of a crontab, such as "0 3 * * *".`)
	fs.BoolVar(&f.options.Full, "full", false, "Make a full backup, although an increment would do.")
	fs.Var((*spanFlag)(&f.options.FullEvery), "full-every", "Make a full backup when the last is so old and something has changed.")
	fs.StringVar(&f.hold, "hold-log", "1GiB", "How much of its log the server keeps for the next backup, beyond what it needs itself.")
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
		Short: "Show the backups of an archive, and which seconds can be restored",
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
		Short: "Read all backups of an archive, and restore each on trial",
		Long: `Read every backup of an archive, restore its last second into a temporary folder, and read
that as "hyperkv check" does. The exit code is 1 if anything is damaged, missing or forged.
A single backup is read where it is.`,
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
	forArchives.Var((*countFlag)(&o.Backup), "backup", "Only the backup with this number.")
	forArchives.StringVar(&o.Scratch, "scratch", "", "Folder with room for one backup, which is not encrypted there. Default: TMPDIR, or /tmp.")
	forArchives.BoolVar(&o.ChecksumsOnly, "checksums-only", false, "Read and decrypt everything, and write nothing.")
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
		Short: "Remove the backups of an archive that need not be kept",
		RunE: func(cmd *cobra.Command, args []string) error {
			if keep.KeepsAll() {
				return errors.New("say what stays, with --keep or --keep-last")
			}
			return f.with(cmd, args[0], func(ctx context.Context, p *archiving.Place) error { return p.Prune(ctx, keep, dryRun) })
		},
	}
	addRetentionFlags(cmd.Flags(), &keep)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "Only say what would be removed.")
	f.add(cmd.Flags())
	f.addCA(cmd.Flags())
	return cmd
}

func newBackupKeygenCommand() *cobra.Command {
	return &cobra.Command{
		Use: "keygen FILE", Args: cobra.ExactArgs(1),
		Short: "Write a new key for --encryption-key-file",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := archive.CreateKey(args[0]); err != nil {
				return err
			}
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s: keep a copy on another machine; without it nothing can be restored\n", args[0])
			return err
		},
	}
}
