package main

import (
	"strings"

	"github.com/spf13/cobra"

	"hyperkv/internal/tools/importexport"
)

func newConvertCommand() *cobra.Command {
	var to string
	cmd := &cobra.Command{
		Use: "convert DIR --to BACKEND", Args: cobra.ExactArgs(1),
		Short: "Convert a stopped server's data to another storage backend",
		Long: `Convert the data directory of a stopped server to another storage_backend: memory, lmdb, rocksdb or external.

The conversion writes a snapshot and keeps it, so the disk needs room for one. It needs memory for
all keys, plus up to 1 GB for values. If it is interrupted, run it again: no data is lost.`,
		Example: `  hyperkv convert /var/lib/hyperkv --to rocksdb`,
		RunE: func(cmd *cobra.Command, args []string) error {
			meter, out := showProgress(cmd)
			defer meter.Stop()
			return importexport.Convert(cmd.Context(), out, meter, args[0], strings.ToLower(to))
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "Destination storage_backend.")
	_ = cmd.MarkFlagRequired("to") // it is there
	return cmd
}
