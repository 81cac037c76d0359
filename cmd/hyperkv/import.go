package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"hyperkv/internal/tools/importexport"
	"hyperkv/internal/tools/migrate"
)

// serverFlags say where a server is and who asks it, for import and export.
type serverFlags struct {
	connectFlags
	timeout time.Duration
}

func (f *serverFlags) add(cmd *cobra.Command) {
	f.connectFlags.add(cmd.Flags(), usualNames)
	cmd.Flags().DurationVar(&f.timeout, "timeout", time.Minute, "Give up if the server does not respond for this long.")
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
	if err := requirePassword(who); err != nil {
		return a, err
	}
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
	singlePass     bool
	read           importexport.ReadOptions
	records        importexport.RecordOptions
	prefix         string
}

func newImportCommand() *cobra.Command {
	f := &importFlags{}
	cmd := &cobra.Command{
		Use:   "import [SOURCE...]",
		Short: "Import Redis data, CSV, JSON or documents into a running server or cluster",
		Long: `Import data into a running HyperKV or Redis.

SOURCE is one of:
  an RDB file         dump.rdb
  JSON lines          what "export --format jsonl" writes
  an AOF              appendonlydir or its manifest, or an appendonly.aof from before Redis 7
  a redis.conf        imports the data that Redis would load at startup, and prints the settings
                      as a HyperKV configuration. Without --to, it only prints the settings
  a data directory    of a stopped HyperKV, or a backup. A cluster node gives the keys of its own
                      replicas; if it lacks slots, they are listed and the exit code is 3
  CSV                 with a header: a hash for each row
  JSON objects        as lines or in an array: a JSON document for each
  a folder            of text, Markdown and JSON files: a key for each
  -                   CSV or JSON objects from standard input

CSV, JSON objects and documents may be gzipped. The key is the file's name and the column id, as in books:42;
without such a column, the records are numbered. Two records with one key are an error. --index makes a
search index that fits all records, and prints its FT.CREATE and a query.

--from imports from a running server. If --from or --to names a cluster node, the whole cluster is used.

The whole source is checked before anything is written. If it has arrays, vector sets, unknown commands or
module values other than JSON, they are listed and nothing is imported, unless you pass --skip-unsupported.

Keys keep their database numbers and TTLs. A key that already exists with another value or TTL is an
error, unless you pass --replace. --flush refuses an export that is empty or was cut short.

An AOF is replayed in this process, which needs memory for the keys that the AOF touches.`,
		Example: `  hyperkv import /var/lib/redis/dump.rdb --to 127.0.0.1:6379
  hyperkv import /var/lib/redis/appendonlydir --to 127.0.0.1:6379 --replace
  hyperkv import --from old-redis:6379 --to 127.0.0.1:6379
  hyperkv import /etc/redis/redis.conf > hyperkv.yaml
  hyperkv import books.csv --to 127.0.0.1:6379 --id isbn --index books`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 && f.from == "" {
				return usageError{cmd, errors.New("import what? Name a SOURCE or --from HOST:PORT")}
			}
			if f.flush && f.singlePass {
				return errors.New("--flush and --single-pass exclude each other: --flush deletes nothing before the source has been checked")
			}
			f.source.timeout = f.timeout
			from, err := f.source.server("--from", f.from, "REDISCLI_FROM_AUTH")
			if err != nil {
				return err
			}
			ctx, stop := untilInterrupted(cmd)
			defer stop()
			to, err := f.server("--to", f.to, authVariable)
			if err != nil && cmd.Flags().Changed("key") && !cmd.Flags().Changed("cert") {
				return fmt.Errorf("%w (--key is for TLS; --id names the column for the keys)", err)
			} else if err != nil {
				return err
			}
			if f.records.Stdin, f.records.Stdout = cmd.InOrStdin(), cmd.OutOrStdout(); cmd.Flags().Changed("prefix") {
				f.records.Prefix = &f.prefix
			}
			return interrupted(ctx, importexport.Import(ctx, importexport.ImportOptions{
				Paths: args, From: from, To: to, Replace: f.replace, Flush: f.flush, SinglePass: f.singlePass, ReadOptions: f.read,
				Records: f.records, Settings: cmd.OutOrStdout(), Messages: cmd.ErrOrStderr(),
			}))
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&f.to, "to", "", "Destination server: HOST:PORT, a URL or the path of a Unix socket. Or use -h and -p.")
	f.add(cmd)
	flags.BoolVar(&f.replace, "replace", false, "Overwrite existing keys.")
	flags.BoolVar(&f.flush, "flush", false, "Delete all keys and function libraries at the destination first, after the whole source has been read.")
	addReadFlags(flags, &f.read)
	flags.BoolVar(&f.singlePass, "single-pass", false, "Write while reading, without checking the source first. Faster, and --from needs no temporary file, but an error leaves a partial import.")
	f.addRecords(flags)
	f.addFrom(flags)
	return cmd
}

// addRecords adds the flags for CSV, JSON objects and folders of documents.
func (f *importFlags) addRecords(flags *pflag.FlagSet) {
	flags.StringVar(&f.records.Index, "index", "", "Make a search index of this `name` that fits the CSV, JSON objects or documents.")
	flags.StringArrayVar(&f.records.ID, "id", nil, "The `column` that names each key; repeat it to join columns. '#' is the record's number. Default: id, else '#'; in a folder, the path.")
	flags.StringVar(&f.prefix, "prefix", "", "Start of each key. Default: the file's name and a colon; for a pipe or several sources, the index's name.")
	flags.StringVar(&f.records.Type, "type", "", "Type of the keys: hash or json. Default: json if the source has JSON, else hash.")
	flags.StringVar(&f.records.Separator, "separator", "", "Separator of CSV: a character, or tab. Default: detected.")
	flags.StringVar(&f.records.Quoting, "quoting", "", "Quotes in CSV: csv if they enclose cells, none if they are plain text. Default: csv, unless in doubt.")
	flags.StringVar(&f.records.Encoding, "encoding", "", "Encoding of files without a byte order mark, such as windows-1252, shift_jis or utf-16le. Default: utf-8.")
}

// addFrom adds the flags of the server that has the data, which are named as those of the other with "from-".
func (f *importFlags) addFrom(flags *pflag.FlagSet) {
	flags.StringVar(&f.from, "from", "", "Running server to import from: HOST:PORT or a URL.")
	flags.Var(&f.source.user, "from-user", "Like --user, for the source server.")
	flags.Var(&f.source.password, "from-password", "Password of the source server. Set REDISCLI_FROM_AUTH instead to keep it off the command line.")
	markSecret(flags, "from-password")
	secure := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.source.tls.add(secure)
	secure.VisitAll(func(flag *pflag.Flag) {
		flag.Name, flag.Usage = "from-"+flag.Name, "Like --"+flag.Name+", for the source server."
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
