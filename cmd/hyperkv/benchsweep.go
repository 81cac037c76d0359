package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"hyperkv/bench"
)

// sweepFlags are the flags that go with --sweep. The loads themselves say what the others would.
var sweepFlags = []string{"sweep", "loads", "subject", "peers", "no-peers", "previous", "rounds", "test-time", "clients", "keyspace", "dir", "out", "raw", "json"}

func (f *benchFlags) runSweep(ctx context.Context, cmd *cobra.Command) (err error) {
	cmd.Flags().Visit(func(flag *pflag.Flag) {
		if !slices.Contains(sweepFlags, flag.Name) {
			err = fmt.Errorf("--%s does not go with --sweep, which starts its own servers and takes its commands from --loads", flag.Name)
		}
	})
	if err != nil {
		return err
	}
	plan, err := f.plan(cmd)
	if err != nil {
		return err
	}
	if !cmd.Flags().Changed("rounds") {
		plan.Rounds = 0 // a sweep has its own default
	}
	sweep, err := bench.RunSweep(ctx, plan, f.loads)
	if sweep == nil {
		return err
	}
	err = errors.Join(err, bench.WriteSweep(cmd.OutOrStdout(), sweep), save(cmp.Or(f.raw, f.json), func(w io.Writer) error { return bench.WriteJSON(w, sweep) }))
	if f.out == "" {
		return err
	}
	if err = cmp.Or(err, sweep.Reliable()); err != nil {
		return fmt.Errorf("%s is not written: %w", f.out, err)
	}
	return save(f.out, func(w io.Writer) error { return bench.WriteSweepMarkdown(w, sweep) })
}
