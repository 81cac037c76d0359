package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"hyperkv/bench/internal/comparison"
	"hyperkv/bench/internal/report"
)

// The flags that go with --sweep. The loads themselves say what the others would.
var (
	sweepReportFlags  = []string{"sweep", "from", "out", "raw", "json"}
	sweepMeasureFlags = []string{"disk", "loads", "subject", "peers", "no-peers", "previous", "rounds", "test-time", "clients", "keyspace", "dir"}
)

func (f *Flags) runSweep(ctx context.Context, cmd Command) error {
	chart, raw := "", cmp.Or(f.raw, f.json)
	if f.out != "" && !f.disk {
		chart = strings.TrimSuffix(f.out, ".md") + ".svg"
	}
	if err := cmp.Or(f.checkSweepFlags(cmd), writable(chart)); err != nil {
		return err
	}
	sweep, err := f.measureOrReadSweep(ctx, cmd)
	if sweep == nil {
		return err
	}
	err = errors.Join(err, save(raw, func(w io.Writer) error { return report.WriteSweepJSON(w, sweep) })) // first: a closed pipe ends the process
	err = errors.Join(err, report.WriteSweep(cmd.OutOrStdout(), sweep))
	if f.out == "" {
		return err
	}
	if err = cmp.Or(err, sweep.Reliable()); err != nil {
		return fmt.Errorf("%s is not written: %w", f.out, err)
	}
	if raw == "" && len(f.from) > 0 {
		raw = f.from[0]
	}
	if sweep.MemoryBytes > 0 { // a disk sweep has no chart
		chart = ""
	}
	return errors.Join(save(chart, func(w io.Writer) error { return report.WriteSweepChart(w, sweep) }),
		save(f.out, func(w io.Writer) error {
			return report.WriteSweepMarkdown(w, sweep, filepath.Base(chart), f.besideOut(raw))
		}))
}

func (f *Flags) checkSweepFlags(cmd Command) (err error) {
	if len(f.from) > 1 {
		return errors.New("--sweep reports on one run, so it takes one --from")
	}
	cmd.Flags().Visit(func(flag *pflag.Flag) {
		switch {
		case slices.Contains(sweepReportFlags, flag.Name):
		case len(f.from) > 0:
			err = fmt.Errorf("--%s does not go with --from, which measures nothing", flag.Name)
		case !slices.Contains(sweepMeasureFlags, flag.Name):
			err = fmt.Errorf("--%s does not go with --sweep, which starts its own servers and takes its commands from --loads", flag.Name)
		}
	})
	return err
}

func (f *Flags) measureOrReadSweep(ctx context.Context, cmd Command) (*comparison.Sweep, error) {
	if len(f.from) > 0 {
		return readSweep(f.from[0])
	}
	plan, err := f.plan(cmd)
	if err != nil {
		return nil, err
	}
	if !cmd.Flags().Changed("rounds") {
		plan.Rounds = 0 // a sweep has its own default
	}
	if !f.disk {
		return comparison.RunSweep(ctx, plan, f.loads)
	}
	if !f.noPeers && len(f.peers) == 0 {
		if plan.Peers, err = comparison.FindDiskPeers(); err != nil {
			return nil, err
		}
	}
	return comparison.RunDiskSweep(ctx, plan, f.loads)
}

func readSweep(path string) (*comparison.Sweep, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	sweep, err := report.ReadSweep(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return sweep, nil
}
