package comparison

import (
	"fmt"
	"slices"

	"hyperkv/bench/internal/numfmt"
)

// scalingBars are the least shares of the independent servers' speed, for the scalingJudged cases.
var scalingBars = []struct {
	cores    int
	ratioMin float64
}{{16, 0.7}, {64, 0.5}}

var scalingJudged = []string{"GET, pipeline 16", "SET, pipeline 16", "MGET of 10 keys, pipeline 16"}

// ArrangementRate is the speed of an arrangement, or 0 if its figure is void.
func ArrangementRate(r ScalingRow, arrangement string) float64 {
	for _, f := range r.Figures {
		if f.Server == arrangement && f.Void == "" {
			return f.Rate
		}
	}
	return 0
}

// judge holds the faster of the pinned and the unpinned server against the scalingBars.
func (s *Scaling) judge() (bars []Bar) {
	if s == nil {
		return nil
	}
	for _, bar := range scalingBars {
		for _, name := range scalingJudged {
			b := Bar{
				Measure: fmt.Sprintf("%s on %d cores%s", name, bar.cores, SpeedMeasure),
				Target:  fmt.Sprintf("≥ %.1f × as many independent servers", bar.ratioMin), Measured: "–", Verdict: NotMeasured,
			}
			for _, row := range s.Rows {
				own, base := max(ArrangementRate(row, pinned), ArrangementRate(row, unpinned)), ArrangementRate(row, Independent)
				if row.Name == name && row.Cores == bar.cores && own > 0 && base > 0 {
					b.Measured = fmt.Sprintf("pinned %s, unpinned %s", numfmt.Ratio(ArrangementRate(row, pinned), base), numfmt.Ratio(ArrangementRate(row, unpinned), base))
					b.Verdict = verdict(own/base >= bar.ratioMin)
				}
			}
			bars = append(bars, b)
		}
	}
	return bars
}

// ScalingCurves returns the rows of each case, from few cores to many.
func ScalingCurves(s *Scaling) (curves [][]ScalingRow) {
	if s == nil {
		return nil
	}
	for _, row := range s.Rows {
		at := slices.IndexFunc(curves, func(c []ScalingRow) bool { return c[0].Name == row.Name })
		if at < 0 {
			at, curves = len(curves), append(curves, nil)
		}
		curves[at] = append(curves[at], row)
	}
	return curves
}

// OnlyScaling reports whether the comparison has measured scaling and nothing else. A row of a cache or
// a cluster that no server has a figure in is no measurement.
func OnlyScaling(c *Comparison) bool {
	rows := len(c.Speed) + len(c.Workloads) + len(c.Tool) + len(c.Shards) + len(c.Collections) + len(c.Deletion) + len(c.Messages) +
		len(c.Redis8) + len(c.Scripts) + len(c.TLS) + len(c.Connections) + len(c.Idle) + len(c.Memory) + len(c.Startup) + len(c.Fill) + len(c.CacheHits) +
		len(c.FullSync) + len(c.Cluster.Idle) + len(c.Cluster.Killed) + len(c.Cluster.Planned)
	if d := c.Durability; d != nil {
		rows += len(d.Log) + len(d.Snapshots) + len(d.Recovery)
	}
	hasFigures := func(row SpeedCase) bool { return len(row.Figures) > 0 }
	return c.Scaling != nil && rows == 0 &&
		!slices.ContainsFunc(slices.Concat(c.CacheWrites, c.Cluster.Set, c.Cluster.Get, c.Cluster.Sync), hasFigures) &&
		!slices.ContainsFunc(c.CacheLatency, func(f EvictionLatency) bool { return len(f.Evicting) > 0 }) &&
		!slices.ContainsFunc(c.CacheMemory, func(f PeakFigure) bool { return f.PeakBytes > 0 })
}
