package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"hyperkv/cmd/hyperkv/importexport"
	"hyperkv/migrate"
)

// serverFlags say where a server is and who asks it, for import and export.
type serverFlags struct {
	connectFlags
	timeout time.Duration
}

func (f *serverFlags) add(cmd *cobra.Command) {
	f.connectFlags.add(cmd.Flags(), usualNames)
	cmd.Flags().DurationVar(&f.timeout, "timeout", time.Minute, "give up when the server is silent for so long")
}

// server returns the server that the flags name, or that place does: the HOST:PORT, socket or URL behind
// the flag placeFlag. It has no host if neither does. variable may have the password.
func (f *serverFlags) server(placeFlag, place, variable string) (a migrate.Address, err error) {
	if place != "" && f.named() {
		return a, fmt.Errorf("%s and -h, -p, -s or -u name the same server: give one of them", placeFlag)
	}
	if strings.Contains(place, "://") {
		user, password := f.user, f.password
		if err := f.setURL(place); err != nil {
			return a, fmt.Errorf("%s: %w", placeFlag, err)
		}
		f.user.text, f.password.text = user.or(f.user.text), password.or(f.password.text)
	}
	if err := f.check(); err != nil {
		return a, err
	}
	if f.database != 0 {
		return a, errors.New("the URL names a database, but all databases are copied, each to its own number: leave it out")
	}
	if f.named() {
		var network string
		if network, place = f.address(defaultHost, defaultPort); network == "unix" && !strings.Contains(place, "/") {
			place = "./" + place
		}
	}
	who := f.loginBy(variable, "")
	a = migrate.Address{Host: place, User: who.User, Password: who.Password, PasswordOptional: who.Optional, Patience: f.timeout}
	a.TLS, err = f.tls.config(place)
	return a, err
}

// importFlags are the flags of "hyperkv import".
type importFlags struct {
	serverFlags
	to, from       string
	source         serverFlags
	replace, flush bool
}

func newImportCommand() *cobra.Command {
	f := &importFlags{}
	cmd := &cobra.Command{
		Use:   "import [SOURCE...]",
		Short: "Load the data of a Redis into a running server or cluster",
		Long: `Load the data that a Redis has left on disk into a running HyperKV, or Redis.

SOURCE is an RDB file (dump.rdb), the directory of an append-only file (appendonlydir)
or its manifest, an append-only file of before Redis 7 (appendonly.aof), or a redis.conf:
then the data is what such a Redis would load when it starts, and the settings are
printed as a configuration of HyperKV; without --to only the settings are printed. Or it
is a data directory of HyperKV that no server uses, or a backup of one.

--from takes the data of a running server. It and --to may name any node of a cluster,
and then mean all of it.

Keys keep their databases and their deadlines. A key that is there already is an error,
unless it is to be replaced. Commands of an append-only file are run in this process,
so that it needs memory for the keys that they concern.`,
		Example: `  hyperkv import /var/lib/redis/dump.rdb --to 127.0.0.1:6379
  hyperkv import /var/lib/redis/appendonlydir --to 127.0.0.1:6379 --replace
  hyperkv import --from old-redis:6379 --to 127.0.0.1:6379
  hyperkv import /etc/redis/redis.conf > hyperkv.yaml`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 && f.from == "" {
				return errors.New("import what? Name a SOURCE or --from HOST:PORT")
			}
			f.source.timeout = f.timeout
			from, err := f.source.server("--from", f.from, "REDISCLI_FROM_AUTH")
			if err != nil {
				return err
			}
			ctx, stop := untilInterrupted(cmd)
			defer stop()
			to, err := f.server("--to", f.to, authVariable)
			if err != nil {
				return err
			}
			return interrupted(ctx, importexport.Import(ctx, importexport.ImportOptions{
				Paths: args, From: from, To: to, Replace: f.replace, Flush: f.flush,
				Settings: cmd.OutOrStdout(), Messages: cmd.ErrOrStderr(),
			}))
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&f.to, "to", "", "the server: HOST:PORT, a URL, or the path of its Unix socket; or use -h and -p")
	f.add(cmd)
	flags.BoolVar(&f.replace, "replace", false, "replace keys that are there already")
	flags.BoolVar(&f.flush, "flush", false, "delete all keys and libraries on the server first, once all of the source has been read")
	f.addFrom(flags)
	return cmd
}

// addFrom adds the flags of the server that has the data, which are named as those of the other with "from-".
func (f *importFlags) addFrom(flags *pflag.FlagSet) {
	flags.StringVar(&f.from, "from", "", "HOST:PORT or URL of a running server to take the data from")
	flags.Var(&f.source.user, "from-user", "as --user, for that server")
	flags.Var(&f.source.password, "from-password", "its password; REDISCLI_FROM_AUTH keeps it off the command line")
	markSecret(flags, "from-password")
	secure := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.source.tls.add(secure)
	secure.VisitAll(func(flag *pflag.Flag) {
		flag.Name, flag.Usage = "from-"+flag.Name, "as --"+flag.Name+", for that server"
		flags.AddFlag(flag)
	})
}

// interrupted says of an error that somebody wanted it.
func interrupted(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return errors.New("interrupted: some of it may have been done")
	}
	return err
}
