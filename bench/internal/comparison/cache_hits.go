package comparison

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"hyperkv/bench/internal/numfmt"
)

// HitRow is one trace at one size of the cache. All servers hold the same number of keys,
// whatever bytes they need for it, so that policies are compared and not encodings.
type HitRow struct {
	Trace        string      `json:"trace"`
	Kind         TraceKind   `json:"kind"`
	Requests     int         `json:"requests"`
	Percent      int         `json:"percent_of_keys"`
	Capacity     int         `json:"wanted_keys"`
	MostProbable float64     `json:"most_probable_hit_rate,omitempty"`
	Belady       float64     `json:"belady_hit_rate"`
	Figures      []HitFigure `json:"figures"`
}

// HitFigure is what one policy of one server reached.
type HitFigure struct {
	Server  string  `json:"server"`
	Policy  string  `json:"policy"`
	HitRate float64 `json:"hit_rate"`
	// Resident is the mean DBSIZE of the full cache while requests counted.
	Resident    float64 `json:"resident_keys"`
	ResidentMin float64 `json:"resident_keys_min"`
	ResidentMax float64 `json:"resident_keys_max"`
	LimitBytes  int64   `json:"last_maxmemory"`
}

// cachePercents are the shares of a trace's keys that are in memory.
var cachePercents = []int{1, 5, 20}

const (
	// drawnKeysDivisor makes the keys of the drawn traces from Plan.Keys, up to drawnKeysMax.
	drawnKeysDivisor = 10
	drawnKeysMax     = traceLinesMax / drawnRequestsPerKey
	// capacityMin is the smallest cache that maxmemory can make; smaller ones are left out.
	capacityMin = 20
	// ResidentTolerance is how far from the wanted number of keys a figure is still judged.
	ResidentTolerance = 0.01
	// PeerSamples is the maxmemory-samples of all servers but HyperKV, which keeps its default.
	PeerSamples = "10"
	// zipfWayMin is the share of the way from the best peer to the most probable keys that is promised.
	zipfWayMin = 0.8
)

func compareHits(ctx context.Context, plan Plan, r *Comparison) error {
	keys := int(min(max(plan.Keys/drawnKeysDivisor, 1), drawnKeysMax))
	var tooSmall []string
	for _, t := range append(drawnTraces(keys), plan.Traces...) {
		for _, percent := range cachePercents {
			row := HitRow{Trace: t.name, Kind: t.kind, Requests: len(t.requests), Percent: percent, Capacity: t.keys * percent / 100}
			if row.Capacity < capacityMin {
				tooSmall = append(tooSmall, HitRowName(row))
				continue
			}
			if err := row.measure(ctx, plan, t, r); err != nil {
				return fmt.Errorf("%s: %w", HitRowName(row), err)
			}
			r.CacheHits = append(r.CacheHits, row)
		}
	}
	if len(tooSmall) > 0 {
		r.Notes = append(r.Notes, fmt.Sprintf("Caches of fewer than %d keys were left out: %s.", capacityMin, strings.Join(tooSmall, ", ")))
	}
	return nil
}

// HitRowName names a row by its trace and its cache size.
func HitRowName(row HitRow) string { return fmt.Sprintf("%s at %d %%", row.Trace, row.Percent) }

func (row *HitRow) measure(ctx context.Context, plan Plan, t Trace, r *Comparison) error {
	row.Belady = t.hitRate(beladyHits(t.requests, row.Capacity, t.countedFrom()))
	if t.kind == TraceZipf {
		row.MostProbable = t.hitRate(t.mostProbableHits(row.Capacity))
	}
	for _, s := range plan.servers() {
		policies := hyperKVPolicies
		if s.Brand != HyperKV {
			policies = commonPolicies
			s.Args = append(slices.Clone(s.Args), "--maxmemory-samples", PeerSamples)
		}
		for _, policy := range policies {
			err := r.withCache(ctx, s, policy, func(p *process) error {
				c, err := p.control(ctx)
				if err != nil {
					return err
				}
				defer c.Close()
				f, err := playTrace(c, t, row.Capacity)
				if err != nil {
					return err
				}
				f.Server, f.Policy = s.Name, policy
				plan.Progress("hit rate  %-28s %-14s %6s %% with %.1f keys of %d", HitRowName(*row), HitColumn(f), numfmt.HitPercent(f.HitRate), f.Resident, row.Capacity)
				row.Figures = append(row.Figures, f)
				return nil
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// Calibrated says whether a figure was reached with the wanted number of keys.
func Calibrated(row HitRow, f HitFigure) bool {
	return math.Abs(f.Resident-float64(row.Capacity)) <= max(1, ResidentTolerance*float64(row.Capacity))
}

// best is a server's highest calibrated figure among some policies, or all if none is named.
// It is nil if there is none, or if one that is named is missing.
func (row HitRow) best(server string, policies ...string) (best *HitFigure) {
	found := 0
	for _, f := range row.Figures {
		if f.Server != server || !Calibrated(row, f) || len(policies) > 0 && !slices.Contains(policies, f.Policy) {
			continue
		}
		if found++; best == nil || f.HitRate > best.HitRate {
			best = &f
		}
	}
	if found < len(policies) {
		return nil
	}
	return best
}

// bestOf is the highest of what best returns for the servers of a baseline.
func (row HitRow) bestOf(base Baseline, policies []string) (best *HitFigure) {
	for _, f := range row.Figures {
		if candidate := row.best(f.Server, policies...); base.Includes(f.Server) && candidate != nil && (best == nil || candidate.HitRate > best.HitRate) {
			best = candidate
		}
	}
	return best
}

// A hitBar holds the subject's best of some policies against the peers' best of some.
type hitBar struct {
	name, target string
	kind         TraceKind // empty is every kind
	own, peer    []string
	reached      func(row HitRow, own, peer *HitFigure) (measured string, ok bool)
}

var hitBars = []hitBar{{
	name: "LRU", target: "≥ the best peer's LRU with " + PeerSamples + " samples",
	own: []string{PolicyLRU}, peer: []string{PolicyLRU}, reached: reachesPeer,
}, {
	name: "LFU", target: "≥ the best peer's LFU with " + PeerSamples + " samples",
	own: []string{policyLFU}, peer: []string{policyLFU}, reached: reachesPeer,
}, {
	name: "the best policy", target: "≥ " + numfmt.Percent(zipfWayMin) + " of the way from the best peer's better policy to the most probable keys",
	kind: TraceZipf, peer: commonPolicies, reached: nearsMostProbable,
}, {
	name: "the best policy", target: "≥ the best peer's better policy",
	kind: TraceFile, peer: commonPolicies, reached: reachesPeerBelowBelady,
}}

func reachesPeer(_ HitRow, own, peer *HitFigure) (string, bool) {
	return fmt.Sprintf("%+.2f points", (own.HitRate-peer.HitRate)*100), own.HitRate >= peer.HitRate
}

func nearsMostProbable(row HitRow, own, peer *HitFigure) (string, bool) {
	if peer.HitRate >= row.MostProbable { // by chance, in a short trace: there is no way left
		return reachesPeer(row, own, peer)
	}
	way := (own.HitRate - peer.HitRate) / (row.MostProbable - peer.HitRate)
	return fmt.Sprintf("%s %.1f %%", policyName(own.Policy), way*100), way >= zipfWayMin
}

func reachesPeerBelowBelady(row HitRow, own, peer *HitFigure) (string, bool) {
	lead, ok := reachesPeer(row, own, peer)
	return fmt.Sprintf("%s %s (%s below Belady)", policyName(own.Policy), lead, numfmt.HitPercent(row.Belady-own.HitRate)), ok
}

// judgeHits gives each trace its bars, which have to be reached at every size.
func judgeHits(rows []HitRow, subject string) (bars []Bar) {
	for i, row := range rows {
		if slices.ContainsFunc(rows[:i], func(r HitRow) bool { return r.Trace == row.Trace }) {
			continue
		}
		sizes := slices.DeleteFunc(slices.Clone(rows), func(r HitRow) bool { return r.Trace != row.Trace })
		for _, h := range hitBars {
			if h.kind == "" || h.kind == row.Kind {
				bars = append(bars, h.judge(sizes, subject))
			}
		}
	}
	return bars
}

func (h hitBar) judge(sizes []HitRow, subject string) Bar {
	b := Bar{Target: h.target, Verdict: Pass}
	var percents, measured []string
	for _, row := range sizes {
		text, ok := "–", false
		own, peer := row.best(subject, h.own...), row.bestOf(PeersOf(subject), h.peer)
		if own != nil && peer != nil {
			if text, ok = h.reached(row, own, peer); !ok {
				b.Verdict = Fail
			}
		} else if b.Verdict == Pass {
			b.Verdict = NotMeasured
		}
		percents, measured = append(percents, fmt.Sprint(row.Percent)), append(measured, text)
	}
	b.Measure = fmt.Sprintf("%s at %s %%: hit rate of %s", sizes[0].Trace, strings.Join(percents, ", "), h.name)
	b.Measured = strings.Join(measured, ", ")
	return b
}

func policyName(policy string) string { return strings.ToUpper(strings.TrimPrefix(policy, "allkeys-")) }

// HitColumn names a figure by its server and its eviction policy.
func HitColumn(f HitFigure) string { return f.Server + " " + policyName(f.Policy) }
