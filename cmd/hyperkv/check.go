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

	"hyperkv/cmd/hyperkv/datatools"
	"hyperkv/cmd/hyperkv/importexport"
	"hyperkv/cmd/hyperkv/process"
	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/internal/config"
	"hyperkv/internal/shell"
	"hyperkv/persist/archive"
)

func newCheckCommand() *cobra.Command {
	var o datatools.CheckOptions
	cmd := &cobra.Command{
		Use: "check PATH", Args: cobra.ExactArgs(1),
		Short: "Check a configuration file, a data directory, or a file of a Redis",
		Long: `Check a configuration file: list all its mistakes, and warn of what a start would stumble over
here and now, such as a folder that is missing or a port in use. Or read everything in a data
directory that no server uses: every snapshot and every log, contents included. It says what
is there, what is damaged, and what a start would load and repeat, or why it would be refused.
It runs the commands of the log on the data, which takes as much memory as a start.
Of an RDB file or an append-only file of a Redis it says whether all of it can be imported, and
what would be left out.

The exit code is 1 when a start would be refused, or when something is damaged and was not
repaired. Keep a copy of the directory before you use --repair.`,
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
			case info.IsDir():
				return datatools.CheckWith(out, meter, args[0], o)
			}
			if o.Repair {
				return errors.New("--repair is for a data directory")
			}
			if o.NoReplay {
				return errors.New("--no-replay is for a data directory")
			}
			if importexport.IsDataset(args[0]) {
				return importexport.Check(cmd.Context(), out, meter, args[0])
			}
			return checkConfig(cmd, args[0])
		},
	}
	cmd.Flags().BoolVar(&o.Repair, "repair", false, "Cut logs off where they are damaged, unless a snapshot holds what is damaged; remove snapshots that "+
		"cannot be read and that a start can do without; detach the newest from a log that is gone. It says what is lost.")
	cmd.Flags().BoolVar(&o.NoReplay, "no-replay", false, "Read the log without running its commands. This needs little memory, and misses a command that a start would reject.")
	return cmd
}

// checkConfig looks at the file, and at whether a server could start with it here. ${VAR} in it
// still needs the environment; HYPERKV_* in the environment does not matter.
func checkConfig(cmd *cobra.Command, path string) error {
	c, err := config.Load(config.Options{File: path, Environ: withoutSettings(configOptions(cmd.Flags(), false).Environ)})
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
