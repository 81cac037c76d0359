package main

import (
	"io"

	"github.com/spf13/cobra"

	"hyperkv/internal/progress"
)

// showProgress shows how far a command is on its standard error, until the meter is stopped. out is
// its standard output meanwhile.
func showProgress(cmd *cobra.Command) (meter *progress.Meter, out io.Writer) {
	meter = progress.Start(cmd.ErrOrStderr())
	return meter, meter.Beside(cmd.OutOrStdout())
}
