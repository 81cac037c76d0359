package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"hyperkv/internal/tools/importexport"
)

// exportFlags are the flags of "hyperkv export".
type exportFlags struct {
	serverFlags
	from, format, out string
	withoutJSON       bool
	withoutModules    bool
	read              importexport.ReadOptions
}

func newExportCommand() *cobra.Command {
	f := &exportFlags{}
	cmd := &cobra.Command{
		Use: "export [SOURCE]", Args: cobra.MaximumNArgs(1),
		Short: "Export data as an RDB file, as commands or as JSON",
		Long: `Export a dataset. SOURCE is an RDB file, an AOF (see "hyperkv import --help"), a HyperKV backup,
or the data directory of a stopped HyperKV. With --from, the data comes from a running Redis or
HyperKV, which sends it as it would to a replica (SYNC).

The directory of a stopped cluster node gives the keys of that node's replicas. If the node has no
replica of some slots, they are listed and the exit code is 3.

Formats:
  rdb     an RDB file. A running server's file is written as received. Otherwise the oldest RDB
          version that can hold the data is used, so that older servers can load it
  valkey  an RDB file for Valkey 9 and later, which cannot load Redis' format for hash field TTLs
  resp    commands that recreate the data, for "redis-cli --pipe"
  jsonl   one JSON object per key and line, described in docs/reference/migration.md`,
		Example: `  hyperkv export --from 127.0.0.1:6379 -o dump.rdb
  hyperkv export --from 127.0.0.1:6379 --format valkey -o dump.rdb
  hyperkv export dump.rdb --format resp | redis-cli --pipe
  hyperkv export dump.rdb --format jsonl | jq .key`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, stop := untilInterrupted(cmd)
			defer stop()
			return interrupted(ctx, f.run(ctx, cmd, args))
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&f.from, "from", "", "Running server to export: HOST:PORT, a URL or the path of a Unix socket. Or use -h and -p.")
	f.add(cmd)
	flags.StringVar(&f.format, "format", "rdb", "Output format: rdb, valkey, resp or jsonl.")
	flags.StringVarP(&f.out, "output", "o", "", "Output file. It appears only when it is complete. Default: standard output.")
	flags.BoolVar(&f.withoutJSON, "without-json", false, "Leave out JSON documents, which a server without the JSON module cannot load.")
	flags.BoolVar(&f.withoutModules, "without-modules", false, "Leave out JSON documents and suggestion dictionaries, which a server without modules cannot load.")
	addReadFlags(flags, &f.read)
	return cmd
}

func (f *exportFlags) run(ctx context.Context, cmd *cobra.Command, args []string) error {
	o := importexport.ExportOptions{ReadOptions: f.read, Format: f.format, Output: f.out, WithoutJSON: f.withoutJSON, WithoutModules: f.withoutModules,
		Stdout: cmd.OutOrStdout(), Messages: cmd.ErrOrStderr()}
	switch server := f.from != "" || f.named() || f.check() != nil; {
	case len(args) == 0 && !server:
		return usageError{cmd, errors.New("export what? Name a SOURCE or --from HOST:PORT")}
	case len(args) > 0 && server:
		return errors.New("a SOURCE and --from exclude each other, as do a SOURCE and -h, -p, -s or -u")
	case f.format != "rdb" && f.format != "valkey" && f.format != "resp" && f.format != "jsonl":
		return fmt.Errorf("the format %q is none of rdb, resp, jsonl, valkey", f.format)
	case server:
		var err error
		if o.From, err = f.server("--from", f.from, authVariable); err != nil {
			return err
		}
	default:
		o.Path = args[0]
	}
	return importexport.Export(ctx, o)
}
