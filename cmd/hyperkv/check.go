package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/internal/config"
	"hyperkv/internal/shell"
	"hyperkv/internal/tools/datatools"
	"hyperkv/internal/tools/importexport"
	"hyperkv/internal/tools/process"
	"hyperkv/persist/archive"
)

func newCheckCommand() *cobra.Command {
	var o datatools.CheckOptions
	var read importexport.ReadOptions
	cmd := &cobra.Command{
		Use: "check PATH", Args: cobra.ExactArgs(1),
		Short: "Check a configuration file, a data directory, or an RDB or AOF file",
		Long: `Check a file or a directory. What is checked depends on PATH.

For a configuration file, list all errors, and warn about anything that would keep a server from
starting on this machine, such as a missing directory or a port in use.

For the data directory of a stopped server, read every snapshot and the whole AOF. Report what is
there, what is corrupt, and what the server would load and replay, or why it would refuse to start.
Replaying the AOF takes memory for the dataset or, with a storage backend, for the keys and for
the values that the AOF changes.

For an RDB file, an AOF or an appendonlydir from Redis or Valkey, or an export named *.jsonl, report
what "hyperkv import" would: whether it can be imported, and all that is unsupported or would be skipped.

The exit code is 1 if a server would refuse to start, or if corruption was found and not repaired.
Copy the directory before you use --repair.`,
		Example: `  hyperkv check /etc/hyperkv/hyperkv.yaml
  hyperkv check /var/lib/hyperkv
  hyperkv check dump.rdb`,
		RunE: func(cmd *cobra.Command, args []string) error {
			meter, out := showProgress(cmd)
			defer meter.Stop()
			info, err := os.Stat(args[0])
			switch {
			case errors.Is(err, fs.ErrNotExist):
				return fmt.Errorf("there is no file or directory %s", args[0])
			case err != nil:
				return err
			case archive.Folder(args[0]).Holds():
				return fmt.Errorf("%s is an archive of backups: \"hyperkv backup verify %s\" reads it", args[0], shell.Quote(shell.Path(args[0])))
			case read != importexport.ReadOptions{} && !importexport.IsDataset(args[0]):
				return errors.New("--skip-unsupported and --aof-load-corrupt-tail-max-size are for an RDB file or an AOF of Redis")
			case info.IsDir() && !importexport.IsDataset(args[0]):
				return datatools.CheckWith(out, meter, args[0], o)
			}
			if o.Repair {
				return errors.New("--repair is for a data directory")
			}
			if o.NoReplay {
				return errors.New("--no-replay is for a data directory")
			}
			if importexport.IsDataset(args[0]) {
				return importexport.Check(cmd.Context(), out, meter, args[0], read)
			}
			return checkConfig(cmd, args[0])
		},
	}
	cmd.Flags().BoolVar(&o.Repair, "repair", false, "Truncate the AOF where it is corrupt, unless a snapshot covers that part. Delete unreadable snapshots that are not needed. Detach the newest snapshot from a missing AOF. Give up keys whose corrupt values the AOF needs. Prints what is lost.")
	cmd.Flags().BoolVar(&o.NoReplay, "no-replay", false, "Read the AOF without replaying it. This needs little memory, but misses commands that the server would reject.")
	addReadFlags(cmd.Flags(), &read)
	return cmd
}

// checkConfig looks at the file, and at whether a server could start with it here. ${VAR} in it
// still needs the environment; HYPERKV_* in the environment does not matter.
func checkConfig(cmd *cobra.Command, path string) error {
	c, err := config.Load(config.Options{File: path, IgnoreOtherImages: true, Environ: withoutSettings(configOptions(cmd.Flags(), false).Environ)})
	if err != nil {
		return err
	}
	if c.Text("users")+c.Text("aclfile") != "" {
		// What rules mean is known where the commands are.
		e, err := engine.New(engine.Options{Config: c, Families: embedded.Families()})
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		e.Close()
	}
	warnings, verdict := 0, "ok"
	log := slog.New(fileRemarks{cmd.OutOrStdout(), path, &warnings})
	for _, warning := range c.Warnings {
		log.Info(warning)
	}
	if process.CheckStart(cmd.Context(), c, log); warnings > 0 {
		verdict = "ok but for the warnings above"
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s: %s\n", path, verdict)
	return err
}

// fileRemarks is a log whose lines are remarks about a file.
type fileRemarks struct {
	out      io.Writer
	path     string
	warnings *int // counts those, and worse
}

func (r fileRemarks) Enabled(context.Context, slog.Level) bool { return true }
func (r fileRemarks) WithAttrs([]slog.Attr) slog.Handler       { return r }
func (r fileRemarks) WithGroup(string) slog.Handler            { return r }

func (r fileRemarks) Handle(_ context.Context, record slog.Record) error {
	kind := "note"
	if record.Level >= slog.LevelWarn {
		kind = "warning"
		*r.warnings++
	}
	text := record.Message
	record.Attrs(func(a slog.Attr) bool {
		text += fmt.Sprintf(" (%s)", a.Value)
		return true
	})
	_, err := fmt.Fprintf(r.out, "%s: %s: %s\n", r.path, kind, text)
	return err
}
