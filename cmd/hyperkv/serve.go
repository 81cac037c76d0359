package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"hyperkv/internal/config"
	"hyperkv/internal/tools/datatools"
	"hyperkv/internal/tools/process"
	"hyperkv/internal/tools/server"
)

func newServeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "serve", Short: "Run the server (the default)", Args: cobra.NoArgs,
		Long: `Run the server in the foreground.

Every setting can be given as a flag (--max-memory), an environment variable (HYPERKV_MAX_MEMORY)
or a line of the configuration file (max_memory), in that order of precedence. The file is YAML or
a redis.conf, and Redis' names for the settings work too.

The exit code is 78 if the configuration is wrong, 69 if a port is taken, and 1 after any other failure.`,
		Example: `  hyperkv serve --config /etc/hyperkv/hyperkv.yaml
  hyperkv serve --data-dir /var/lib/hyperkv --aof-fsync-policy always
  hyperkv serve --max-memory 2gb --eviction-policy allkeys-lru
  hyperkv serve --host 0.0.0.0 --auth-password-file /run/secrets/password`,
	}
	serveFlags(cmd, serve)
	return cmd
}

// serve runs the server.
func serve(cmd *cobra.Command, o config.Options) error {
	err := process.Serve(cmd.Context(), o, cmd.OutOrStdout(), cmd.ErrOrStderr(),
		func(ctx context.Context, cfg *config.Config, params *config.Params, log *slog.Logger) (process.Server, error) {
			copying, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM) // the process looks for signals only once there is a server
			err := datatools.TakeOverNode(copying, cfg, log)
			if stop(); err != nil {
				return nil, err
			}
			return server.Start(ctx, cfg, params, log)
		})
	if err != nil {
		return servingError{err}
	}
	return nil
}

// serveFlags makes a command take every setting as a flag, and --config.
func serveFlags(cmd *cobra.Command, run func(cmd *cobra.Command, o config.Options) error) {
	fs := cmd.Flags()
	config.AddFlags(fs)
	fs.StringP("config", "c", "", "Configuration file. Default: $"+config.EnvFile+", if set.")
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
	near = strings.ReplaceAll(near, "_", "-")
	switch {
	case near != "" && cmd.Flags().Lookup(near) != nil:
		return fmt.Errorf("%w; did you mean --%s?", err, near)
	case cmd.Flags().Lookup("hash-max-listpack-entries") != nil: // the command takes redis-server's command line
		return fmt.Errorf("%w (%s)", err, config.NewerSettingAdvice)
	}
	return err
}
