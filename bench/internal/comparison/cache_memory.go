package comparison

import (
	"context"
	"fmt"
	"slices"
	"time"

	"hyperkv/bench/internal/numfmt"
)

// PeakFigure is the most resident anonymous memory that a server had while more keys passed
// through it than its limit holds.
type PeakFigure struct {
	Server     string `json:"server"`
	Values     string `json:"values"`
	Keys       int64  `json:"keys"`
	LimitBytes int64  `json:"maxmemory"`
	PeakBytes  int64  `json:"peak_bytes"` // 0 if the server refused, or it cannot be read
	Evicted    int64  `json:"evicted_keys"`
}

// peakCases give an equal share of the keys each size of value, one after the other. Growing
// values do not fit into the room that evicted ones leave.
var peakCases = []struct {
	name       string
	valueBytes []int
}{
	{"values of 100 bytes", []int{100}},
	{"values growing from 32 to 1,000 bytes", []int{32, 64, 100, 160, 250, 400, 640, 1000}},
}

const (
	// peakKeysFactor is how many keys pass, in terms of Plan.BigKeys; the limit follows from them.
	peakKeysFactor = 2
	peakKeysPerGiB = 20_000_000
	// PeakPoll is the interval at which a server's resident memory is read.
	PeakPoll      = 5 * time.Millisecond
	peakExcessMax = 0.03
	// peakRoomFactor is the free memory that the section asks for, in terms of the limit.
	peakRoomFactor = 3
)

func comparePeaks(ctx context.Context, plan Plan, r *Comparison) error {
	if plan.BigKeys == 0 {
		return nil
	}
	gib := max(float64(plan.BigKeys)*peakKeysFactor/peakKeysPerGiB, float64(plan.cacheBytesMin)/(1<<30))
	if free, known := memoryAvailable(); known && float64(free)/(1<<30) < gib*peakRoomFactor {
		r.Notes = append(r.Notes, fmt.Sprintf("The peak memory of a cache was left out: it needs %.1f GiB of free memory.", gib*peakRoomFactor))
		return nil
	}
	for _, c := range peakCases {
		for _, s := range plan.servers() {
			f := PeakFigure{Server: s.Name, Values: c.name, Keys: int64(gib * peakKeysPerGiB), LimitBytes: int64(gib * (1 << 30))}
			if err := r.withCache(ctx, s, PolicyLRU, func(p *process) error { return f.measure(ctx, plan, p, c.valueBytes) }); err != nil {
				return err
			}
			plan.Progress("peak memory  %-10s %s: %s", s.Name, PeakName(f), PeakExcess(f))
			r.CacheMemory = append(r.CacheMemory, f)
		}
	}
	return nil
}

func (f *PeakFigure) measure(ctx context.Context, plan Plan, p *process, valueBytes []int) (err error) {
	if err := p.limitMemory(ctx, f.LimitBytes); err != nil {
		return err
	}
	writer := cacheWriter{plan: plan, p: p}
	peak, _ := watchPeak(p.pid, processAnonymous, PeakPoll, func() {
		for _, size := range valueBytes {
			if err = writer.write(ctx, f.Keys/int64(len(valueBytes)), size); err != nil {
				return
			}
		}
	})
	if err != nil {
		return err
	}
	f.PeakBytes = peak
	f.Evicted, err = p.evictedKeys(ctx)
	return err
}

// PeakName names a figure by its keys, its memory limit and its values.
func PeakName(f PeakFigure) string {
	return fmt.Sprintf("%s keys through %s MiB, %s", numfmt.Count(float64(f.Keys)), numfmt.Thousands(float64(f.LimitBytes)/(1<<20)), f.Values)
}

// PeakExcess says how far the peak lies above the limit.
func PeakExcess(f PeakFigure) string {
	if f.PeakBytes == 0 {
		return "–"
	}
	return numfmt.SignedPercent(float64(f.PeakBytes)/float64(f.LimitBytes) - 1)
}

func judgePeaks(figures []PeakFigure, subject string) (bars []Bar) {
	for _, f := range figures {
		if f.Server != subject {
			continue
		}
		b := Bar{Measure: PeakName(f) + ": peak memory", Target: "≤ " + numfmt.Percent(peakExcessMax) + " over the limit", Measured: PeakExcess(f), Verdict: NotMeasured}
		if f.PeakBytes > 0 {
			b.Verdict = verdict(float64(f.PeakBytes) <= (1+peakExcessMax)*float64(f.LimitBytes))
		}
		alike := slices.DeleteFunc(slices.Clone(figures), func(other PeakFigure) bool { return other.Values != f.Values })
		if peer := Least(alike, PeersOf(subject), func(f PeakFigure) (string, float64) { return f.Server, float64(f.PeakBytes) }); peer.Server != "" {
			b.Measured += fmt.Sprintf(" (%s %s)", peer.Server, PeakExcess(peer))
		}
		bars = append(bars, b)
	}
	return bars
}
