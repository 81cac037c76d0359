package main

import (
	"strings"

	"github.com/spf13/cobra"

	"hyperkv/cmd/hyperkv/importexport"
)

func newConvertCommand() *cobra.Command {
	var to string
	cmd := &cobra.Command{
		Use: "convert DIR --to BACKEND", Args: cobra.ExactArgs(1),
		Short: "Move the data of a stopped server to another storage backend",
		Long: `Move the data in a data directory that no server uses to another storage_backend: memory, lmdb
or rocksdb. It goes by way of a snapshot, which stays and for which the disk needs room. Of
memory it needs what the keys take, and up to a gigabyte for values. If it is stopped, run it
again: nothing is lost.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			meter, out := showProgress(cmd)
			defer meter.Stop()
			return importexport.Convert(cmd.Context(), out, meter, args[0], strings.ToLower(to))
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "The storage_backend that is to have the data.")
	_ = cmd.MarkFlagRequired("to") // it is there
	return cmd
}
