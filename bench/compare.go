package bench

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"hyperkv/bench/internal/comparison"
	"hyperkv/bench/internal/generator"
	"hyperkv/bench/internal/report"
)

// cacheProfile is the name of a profile.
const cacheProfile = "cache"

// sectionGroups are the words that stand for several sections in --sections.
var sectionGroups = map[string][]comparison.Section{cacheProfile: comparison.CacheSections, "cluster": comparison.ClusterSections}

func (f *Flags) measuresHitRates() bool {
	asked := len(f.sections) == 0 || slices.Contains(f.sections, cacheProfile) || slices.Contains(f.sections, string(comparison.SectionCacheHits))
	return asked && (f.compare || f.profile == cacheProfile)
}

// snapshotKeys is how many keys the comparison keeps and loads, unless it is told.
const snapshotKeys = 5_000_000

// plan returns the comparison that the flags ask for.
func (f *Flags) plan(cmd Command) (comparison.Plan, error) {
	subject := f.subject
	if subject == "" {
		own, err := os.Executable()
		if err != nil {
			return comparison.Plan{}, err
		}
		subject = own
	} else if path, err := comparison.Executable(subject); err == nil { // a missing subject is reported by its start
		subject = path
	}
	p := comparison.Plan{
		Subject: comparison.ServerAt(subject), Rounds: f.rounds, Duration: f.testTime, Warmup: f.warmup,
		Connections: f.connections, Threads: f.threads, Keys: f.keyspace, BigKeys: f.bigKeys, Tool: comparison.ToolOnPath(),
		SnapshotKeys: snapshotKeys, Kills: f.kills, IOThreads: cmp.Or(f.ioThreads, comparison.DefaultIOThreads()),
		Progress: func(format string, args ...any) { fmt.Fprintf(cmd.ErrOrStderr(), format+"\n", args...) },
	}
	if f.dir != "" { // the servers work elsewhere
		dir, err := filepath.Abs(f.dir)
		if err != nil {
			return comparison.Plan{}, err
		}
		p.Dir = dir
	}
	if cmd.Flags().Changed("big-keys") {
		p.SnapshotKeys = f.bigKeys
	}
	if f.subject == "" { // this executable, whatever its file is called
		p.Subject.Name, p.Subject.Brand = "HyperKV", comparison.HyperKV
	}
	for _, name := range f.sections {
		if group, ok := sectionGroups[name]; ok {
			p.Sections = append(p.Sections, group...)
			continue
		}
		section := comparison.Section(name)
		if !slices.Contains(comparison.Sections, section) {
			return comparison.Plan{}, fmt.Errorf("unknown section %q: %s", name, joinSections())
		}
		p.Sections = append(p.Sections, section)
	}
	if !f.noPeers {
		p.Etcd = comparison.EtcdOnPath()
	}
	var err error
	if f.previous != "" {
		if p.Previous, err = comparison.Executable(f.previous); err != nil {
			return comparison.Plan{}, fmt.Errorf("--previous: %w", err)
		}
	}
	switch {
	case f.noPeers:
	case len(f.peers) > 0:
		for _, peer := range f.peers {
			path, err := comparison.Executable(peer)
			if err != nil {
				return comparison.Plan{}, err
			}
			p.Peers = append(p.Peers, comparison.ServerAt(path))
		}
	default:
		p.Peers, err = comparison.FindPeers()
	}
	return p, err
}

// comparison measures one, or reads what an earlier one has measured.
func (f *Flags) comparison(ctx context.Context, cmd Command) (*comparison.Comparison, error) {
	if len(f.from) > 0 {
		return readComparisons(f.from)
	}
	plan, err := f.plan(cmd)
	if err != nil {
		return nil, err
	}
	if plan.Traces, err = comparison.ReadTraces(f.traces); err != nil {
		return nil, err
	}
	if f.profile == cacheProfile {
		return comparison.ProfileCache(ctx, plan)
	}
	if f.memory {
		return comparison.MemoryOnly(ctx, plan)
	}
	return comparison.Compare(ctx, plan)
}

// readComparisons reads raw data and puts it together.
func readComparisons(paths []string) (all *comparison.Comparison, err error) {
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		if _, err := report.ReadSweep(bytes.NewReader(text)); err == nil {
			return nil, fmt.Errorf("%s is the raw data of a sweep: add --sweep", path)
		}
		c, err := report.ReadComparison(bytes.NewReader(text))
		if err == nil && all != nil {
			c, err = comparison.Merge(all, c)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		all = c
	}
	return all, nil
}

// besideOut returns the name of a file if it lies in the folder of --out, so that the report can refer to it.
func (f *Flags) besideOut(path string) string {
	if path == "" || filepath.Dir(path) != filepath.Dir(f.out) {
		return ""
	}
	return filepath.Base(path)
}

func (f *Flags) runComparison(ctx context.Context, cmd Command) error {
	c, err := f.comparison(ctx, cmd)
	if c == nil {
		return err
	}
	raw := f.raw
	if raw == "" {
		raw = f.json
	}
	data := raw
	if data == "" && len(f.from) == 1 {
		data = f.from[0]
	}
	err = errors.Join(err, // of the sections that have failed
		report.WriteComparison(cmd.OutOrStdout(), c),
		save(f.out, func(w io.Writer) error { return report.WriteMarkdown(w, c, f.besideOut(data), f.besideOut(f.html)) }),
		save(raw, func(w io.Writer) error { return report.WriteJSON(w, c) }),
		save(f.html, func(w io.Writer) error { return report.WriteComparisonHTML(w, c) }))
	if err != nil {
		return err
	}
	verdicts := map[comparison.Verdict]int{}
	for _, bar := range c.Bars {
		verdicts[bar.Verdict]++
	}
	missed := verdicts[comparison.Fail]
	if f.profile != "" && len(c.Bars) == 0 {
		return errors.New("nothing was measured")
	}
	if f.profile != "" && verdicts[comparison.Pass] < len(c.Bars) {
		return fmt.Errorf("%d of %d bars missed, %d not measured", missed, len(c.Bars), verdicts[comparison.NotMeasured])
	}
	if f.strict && missed > 0 {
		return fmt.Errorf("%d bars missed", missed)
	}
	return nil
}

func (f *Flags) runProfile(ctx context.Context, cmd Command) error {
	if f.profile != "standard" {
		return fmt.Errorf("unknown profile %q: standard or cache", f.profile)
	}
	plan, err := f.plan(cmd)
	if err != nil {
		return err
	}
	var results []comparison.ProfileResult
	if !f.server.Named() {
		results, err = comparison.ProfileOwn(ctx, plan)
	} else {
		var target generator.Target
		if target, err = f.target(); err == nil {
			results, err = comparison.Profile(ctx, target, plan)
		}
	}
	if err != nil {
		return err
	}
	environment := comparison.ReadEnvironment()
	var runs []generator.Result
	missed := 0
	for _, r := range results {
		if r.Verdict != comparison.NotMeasured {
			runs = append(runs, r.Offered)
		}
		if r.Verdict == comparison.Fail {
			missed++
		}
	}
	err = errors.Join(
		report.WriteProfile(cmd.OutOrStdout(), environment, results),
		save(f.json, func(w io.Writer) error { return report.WriteJSON(w, results) }),
		save(f.html, func(w io.Writer) error { return report.WriteHTML(w, environment, runs) }))
	if err != nil {
		return err
	}
	if missed > 0 {
		return fmt.Errorf("%d of %d promises missed", missed, len(results))
	}
	return nil
}

func joinSections() string {
	names := make([]string, len(comparison.Sections))
	for i, s := range comparison.Sections {
		names[i] = string(s)
	}
	return strings.Join(names, ", ") + ", or cache or cluster for all that begin so"
}
