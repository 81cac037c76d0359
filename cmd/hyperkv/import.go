package main

import (
	"cmp"
	"context"
	"errors"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"hyperkv/cmd/hyperkv/importexport"
	"hyperkv/migrate"
)

// serverFlags say where a server is and who asks it.
type serverFlags struct {
	user, password string
	timeout        time.Duration
	tls            tlsFlags
}

func (f *serverFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.user, "user", "", "user name for the password")
	flags.StringVarP(&f.password, "password", "a", "", "password; REDISCLI_AUTH keeps it off the command line")
	flags.DurationVar(&f.timeout, "timeout", time.Minute, "give up when the server is silent for so long")
	f.tls.add(flags)
}

func (f *serverFlags) address(host string) (a migrate.Address, err error) {
	a = migrate.Address{Host: host, User: f.user, Password: f.password, Patience: f.timeout}
	if a.Password == "" {
		a.Password = os.Getenv("REDISCLI_AUTH")
	}
	a.TLS, err = f.tls.config(host)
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
			from, err := f.fromAddress()
			if err != nil {
				return err
			}
			ctx, stop := untilInterrupted(cmd)
			defer stop()
			to, err := f.address(f.to)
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
	flags.StringVar(&f.to, "to", "", "HOST:PORT of the server, or the path of its Unix socket")
	f.add(cmd)
	flags.BoolVar(&f.replace, "replace", false, "replace keys that are there already")
	flags.BoolVar(&f.flush, "flush", false, "delete everything on the server before")
	f.addFrom(flags)
	return cmd
}

// addFrom adds the flags of the server that has the data, which are named as those of the other with "from-".
func (f *importFlags) addFrom(flags *pflag.FlagSet) {
	flags.StringVar(&f.from, "from", "", "HOST:PORT of a running server to take the data from")
	flags.StringVar(&f.source.user, "from-user", "", "as --user, for that server")
	flags.StringVar(&f.source.password, "from-password", "", "its password; REDISCLI_FROM_AUTH keeps it off the command line")
	secure := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.source.tls.add(secure)
	secure.VisitAll(func(flag *pflag.Flag) {
		flag.Name, flag.Usage = "from-"+flag.Name, "as --"+flag.Name+", for that server"
		flags.AddFlag(flag)
	})
}

func (f *importFlags) fromAddress() (a migrate.Address, err error) {
	a = migrate.Address{Host: f.from, User: f.source.user, Password: cmp.Or(f.source.password, os.Getenv("REDISCLI_FROM_AUTH")), Patience: f.timeout}
	a.TLS, err = f.source.tls.config(f.from)
	return a, err
}

// interrupted says of an error that somebody wanted it.
func interrupted(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return errors.New("interrupted: some of it may have been done")
	}
	return err
}
