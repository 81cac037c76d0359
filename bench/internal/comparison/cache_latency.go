package comparison

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"hyperkv/bench/internal/generator"
	"hyperkv/bench/internal/numfmt"
)

// EvictionLatency is what readers notice of eviction: the same reader and writer in a full
// cache, and in one whose limit was raised. It has no rounds if the server refused one.
type EvictionLatency struct {
	Server   string         `json:"server"`
	Evicting []BesideWriter `json:"evicting"`
	Without  []BesideWriter `json:"without"`
}

// BesideWriter is one round of a reader and a writer at fixed rates.
type BesideWriter struct {
	Reader generator.Result `json:"reader"`
	Writer generator.Result `json:"writer"`
}

// ReaderP999 is the reader's p99.9 latency in a round, in microseconds.
func ReaderP999(b BesideWriter) float64 { return b.Reader.Latency.P999 }

// WriterRate is the writes per second that the writer reached in a round.
func WriterRate(b BesideWriter) float64 { return b.Writer.Rate }

// EvictedPerWrite is how many keys the server evicted for each write of a round.
func EvictedPerWrite(b BesideWriter) float64 { return EvictedPerRequest(b.Writer) }

const (
	// CacheReadRate is the GETs per second that the reader offers.
	CacheReadRate = 10_000
	// CacheWriteRate is the SETs per second that the writer offers.
	CacheWriteRate = 20_000
	// cacheWriteRateMin is the least that counts as keeping up with the writer.
	cacheWriteRateMin = 0.95 * CacheWriteRate
	// cacheReadKeys are so few that reading keeps them in the cache.
	cacheReadKeys = 1000
	// unreachedLimitBytes keeps a policy at its bookkeeping, with nothing to evict.
	unreachedLimitBytes = 1 << 40
	evictingP999Max     = 2.0 // times that without
)

func compareEvictionLatency(ctx context.Context, plan Plan, r *Comparison) error {
	figures := make([]EvictionLatency, len(plan.servers()))
	err := plan.visit(func(round, i int, s Server) error {
		return r.withCache(ctx, s, PolicyLRU, func(p *process) error {
			writer := cacheWriter{plan: plan, p: p}
			if err := writer.overfill(ctx); err != nil {
				return err
			}
			evicting, err := writer.besideReader(ctx)
			if err != nil {
				return err
			}
			if err := p.limitMemory(ctx, unreachedLimitBytes); err != nil {
				return err
			}
			without, err := writer.besideReader(ctx)
			if err != nil {
				return err
			}
			plan.Progress("round %d/%d  GET while evicting  %-10s p99.9 %s ms (%s ms without)",
				round+1, plan.Rounds, s.Name, numfmt.Millis(ReaderP999(evicting)), numfmt.Millis(ReaderP999(without)))
			f := &figures[i]
			f.Evicting, f.Without = append(f.Evicting, evicting), append(f.Without, without)
			return nil
		})
	})
	for i, s := range plan.servers() {
		if len(figures[i].Evicting) < plan.Rounds {
			figures[i] = EvictionLatency{}
		}
		figures[i].Server = s.Name
	}
	r.CacheLatency = figures
	return err
}

// besideReader writes while other connections read.
func (c *cacheWriter) besideReader(ctx context.Context) (b BesideWriter, err error) {
	reads := c.plan.workload("GET beside a writer", generator.MustOp("get", 1), 1)
	reads.Rate, reads.Connections, reads.Threads, reads.Keys.Count = CacheReadRate, 10, 1, cacheReadKeys
	if err := generator.Fill(ctx, c.p.target, reads); err != nil {
		return b, err
	}
	// The buffers of closed connections have left room, which is used up first.
	warmup, writes := c.newKeys(), c.newKeys()
	warmup.Connections, warmup.Duration = 4, reads.Warmup
	writes.Rate, writes.Connections, writes.Threads, writes.Duration = CacheWriteRate, 4, 1, reads.Warmup+reads.Duration
	if _, err := measure(ctx, c.p, warmup); err != nil {
		return b, err
	}
	var writing sync.WaitGroup
	var writeErr error
	writing.Go(func() { b.Writer, writeErr = measureEvictions(ctx, c.p, writes) })
	b.Reader, err = measure(ctx, c.p, reads)
	writing.Wait()
	b.Reader.Series = nil
	return b, errors.Join(err, writeErr)
}

func judgeEvictionLatency(figures []EvictionLatency, subject string) (bars []Bar) {
	for _, f := range figures {
		if f.Server == subject {
			bars = append(bars, f.judge())
		}
	}
	return bars
}

func (f EvictionLatency) judge() Bar {
	b := Bar{Measure: "p99.9 of GET while evicting", Target: fmt.Sprintf("≤ %.0f × that without", evictingP999Max), Measured: "–", Verdict: NotMeasured}
	if len(f.Evicting) == 0 {
		return b
	}
	evicting, without := MedianOf(f.Evicting, ReaderP999), MedianOf(f.Without, ReaderP999)
	b.Measured = fmt.Sprintf("%s, %s ms (without: %s ms)", numfmt.Ratio(evicting, without), numfmt.Millis(evicting), numfmt.Millis(without))
	b.Verdict = verdict(evicting <= evictingP999Max*without)
	if rate := MedianOf(f.Evicting, WriterRate); rate < cacheWriteRateMin {
		b.Measured += fmt.Sprintf("; the writer reached only %s/s", numfmt.Thousands(rate))
		b.Verdict = Fail
	}
	b.requireEvictions(f.Server, MedianOf(f.Evicting, EvictedPerWrite))
	if slices.ContainsFunc(f.Without, func(r BesideWriter) bool { return r.Writer.Evicted > 0 }) {
		b.Measured += "; keys were evicted in both runs"
		b.Verdict = NotMeasured
	}
	return b
}
