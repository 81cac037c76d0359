package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"hyperkv/cmd/hyperkv/process"
	"hyperkv/cmd/hyperkv/server"
	"hyperkv/internal/config"
)

func newServeCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "serve", Short: "Run the server (the default)", Args: cobra.NoArgs}
	serveFlags(cmd, serve)
	return cmd
}

// serve runs the server.
func serve(cmd *cobra.Command, o config.Options) error {
	return process.Serve(cmd.Context(), o, cmd.OutOrStdout(), cmd.ErrOrStderr(),
		func(ctx context.Context, cfg *config.Config, params *config.Params, log *slog.Logger) (process.Server, error) {
			return server.Start(ctx, cfg, params, log)
		})
}

// serveFlags makes a command take every setting as a flag, and --config.
func serveFlags(cmd *cobra.Command, run func(cmd *cobra.Command, o config.Options) error) {
	fs := cmd.Flags()
	config.AddFlags(fs)
	fs.StringP("config", "c", "", "Configuration file. Default: what "+config.EnvFile+" names, or none.")
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return run(cmd, configOptions(fs, true))
	}
}

// configOptions are the sources of the configuration of this process.
func configOptions(fs *pflag.FlagSet, withFlags bool) config.Options {
	o := config.Options{Environ: os.Environ(), File: os.Getenv(config.EnvFile)}
	if f := fs.Lookup("config"); f != nil && f.Changed {
		o.File = f.Value.String()
	}
	if withFlags {
		o.Flags = fs
	}
	return o
}

// explainFlag says what to do instead of an unknown flag: the nearest one as a rule.
func explainFlag(cmd *cobra.Command, err error) error {
	if isBareHelp(err) {
		return pflag.ErrHelp
	}
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return err
	}
	if unknown.GetSpecifiedName() == "sentinel" {
		return errors.New(config.SentinelRefused)
	}
	near := config.Suggest(unknown.GetSpecifiedName())
	if near == "" || cmd.Flags().Lookup(strings.ReplaceAll(near, "_", "-")) == nil {
		return err
	}
	return fmt.Errorf("%w; did you mean --%s?", err, strings.ReplaceAll(near, "_", "-"))
}
