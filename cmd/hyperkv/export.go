package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"hyperkv/cmd/hyperkv/importexport"
)

// exportFlags are the flags of "hyperkv export".
type exportFlags struct {
	serverFlags
	from, format, out string
}

func newExportCommand() *cobra.Command {
	f := &exportFlags{}
	cmd := &cobra.Command{
		Use: "export [SOURCE]", Args: cobra.MaximumNArgs(1),
		Short: "Write data as an RDB file, as commands or as JSON",
		Long: `Write the dataset of an RDB file, of an append-only file (see "hyperkv import --help"), of a
data directory of HyperKV that no server uses, or a backup of one, or of a running Redis or
HyperKV, which is asked for it as replicas ask (SYNC).

The formats are
  rdb    an RDB file: of a running server as it is sent, of a file in the oldest version
         that has room for all of it, so that older servers can load it
  resp   the commands that make the data, for "redis-cli --pipe"
  jsonl  a JSON object per key and line, described in docs/migration.md`,
		Example: `  hyperkv export --from 127.0.0.1:6379 -o dump.rdb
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
	flags.StringVar(&f.from, "from", "", "a running server: HOST:PORT, a URL, or the path of its Unix socket; or use -h and -p")
	f.add(cmd)
	flags.StringVar(&f.format, "format", "rdb", "rdb, resp or jsonl")
	flags.StringVarP(&f.out, "output", "o", "", "file to write, once all of it is there; default: standard output")
	return cmd
}

func (f *exportFlags) run(ctx context.Context, cmd *cobra.Command, args []string) error {
	o := importexport.ExportOptions{Format: f.format, Output: f.out, Stdout: cmd.OutOrStdout(), Messages: cmd.ErrOrStderr()}
	switch server := f.from != "" || f.named() || f.check() != nil; {
	case len(args) == 0 && !server:
		return errors.New("export what? Name a SOURCE or --from HOST:PORT")
	case len(args) > 0 && server:
		return errors.New("a SOURCE and --from exclude each other, as do a SOURCE and -h, -p, -s or -u")
	case f.format != "rdb" && f.format != "resp" && f.format != "jsonl":
		return fmt.Errorf("the format %q is none of rdb, resp, jsonl", f.format)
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
