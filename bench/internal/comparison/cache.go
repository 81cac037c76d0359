package comparison

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"hyperkv/bench/internal/generator"
	"hyperkv/resp"
)

// CacheSections measure servers that evict: which keys they keep, what that costs writers
// and readers, and whether they stay within their limit. Each has a file of its own.
var CacheSections = []Section{SectionCacheHits, SectionCacheWrites, SectionCacheLatency, SectionCacheMemory}

const (
	// PolicyLRU is the eviction policy under which latency and peak memory are measured.
	PolicyLRU = "allkeys-lru"
	policyLFU = "allkeys-lfu"
)

var (
	// commonPolicies are those that all servers have.
	commonPolicies = []string{PolicyLRU, policyLFU}
	// hyperKVPolicies are HyperKV's columns in the table of hit rates.
	hyperKVPolicies = []string{PolicyLRU, policyLFU, "allkeys-arc"}
)

// ProfileCache is a comparison of the CacheSections, or those that the plan names, with
// their bars alone.
func ProfileCache(ctx context.Context, plan Plan) (*Comparison, error) {
	if len(plan.Sections) == 0 {
		plan.Sections = CacheSections
	}
	for _, section := range plan.Sections {
		if !slices.Contains(CacheSections, section) {
			return nil, fmt.Errorf("section %s is no part of the profile cache, which has %v", section, CacheSections)
		}
	}
	c, err := Compare(ctx, plan)
	if c != nil {
		c.Bars = judgeCache(c, c.Servers[0].Name)
	}
	return c, err
}

func judgeCache(c *Comparison, subject string) []Bar {
	return slices.Concat(judgeHits(c.CacheHits, subject), judgeEvictingWrites(c.CacheWrites, subject),
		judgeEvictionLatency(c.CacheLatency, subject), judgePeaks(c.CacheMemory, subject))
}

// withCache starts a server with a policy for one measurement. If it refuses the policy or a
// command, that becomes a note and the comparison goes on without this figure.
func (c *Comparison) withCache(ctx context.Context, s Server, policy string, use func(*process) error) error {
	p, err := start(ctx, s)
	if err != nil {
		return err
	}
	defer p.stop()
	err = p.configure(ctx, "maxmemory-policy", policy)
	if err == nil && s.Brand == HyperKV { // it evicts at the limit then, as the others do
		err = p.configure(ctx, "memory-usage-threshold", "1")
	}
	if err == nil {
		err = use(p)
	}
	var refused resp.Error
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.As(err, &refused):
		if note := fmt.Sprintf("Figures of %s with %s are missing: %v", s.Name, policy, err); !slices.Contains(c.Notes, note) {
			c.Notes = append(c.Notes, note)
		}
	case err != nil:
		return fmt.Errorf("%s with %s: %w", s.Name, policy, err)
	}
	return nil
}

// A cacheWriter writes keys that its server has never seen.
type cacheWriter struct {
	plan Plan
	p    *process
	runs int // each has a prefix of its own
}

// newKeys is a workload for one run of the plan's duration, without a warm-up.
func (c *cacheWriter) newKeys() generator.Workload {
	c.runs++
	w := c.plan.workload("SET of new keys", generator.MustOp("set", 1), evictingPipeline)
	w.Keys.Pattern, w.Keys.Prefix, w.Keys.Count = generator.Sequential, fmt.Sprintf("%03d:", c.runs), 1e12
	w.Warmup = 0
	return w
}

// write writes so many new keys.
func (c *cacheWriter) write(ctx context.Context, keys int64, valueBytes int) error {
	w := c.newKeys()
	w.Requests, w.Duration, w.DataMin, w.DataMax = keys, 0, valueBytes, valueBytes
	_, err := measure(ctx, c.p, w)
	return err
}

// cacheBytesPerKey makes the limit of a full cache from Plan.Keys.
const cacheBytesPerKey = 100

func (p Plan) cacheBytes() int64 { return max(int64(p.Keys)*cacheBytesPerKey, p.cacheBytesMin) }

// overfill limits the server's memory and sends it as many bytes of keys and values, which
// is more than any server can hold in it.
func (c *cacheWriter) overfill(ctx context.Context) error {
	if err := c.p.limitMemory(ctx, c.plan.cacheBytes()); err != nil {
		return err
	}
	return c.write(ctx, c.plan.cacheBytes()/(KeyBytes+ValueBytes), ValueBytes)
}

// measureEvictions is measure, and says how many keys were evicted. The workload has no warm-up.
func measureEvictions(ctx context.Context, p *process, w generator.Workload) (generator.Result, error) {
	before, err := p.evictedKeys(ctx)
	if err != nil {
		return generator.Result{}, err
	}
	result, err := measure(ctx, p, w)
	if err != nil {
		return generator.Result{}, err
	}
	after, err := p.evictedKeys(ctx)
	result.Evicted, result.Series = after-before, nil
	return result, err
}

// EvictedPerRequest is how many keys the server evicted for each request of a run.
func EvictedPerRequest(r generator.Result) float64 {
	return float64(r.Evicted) / float64(max(r.Requests, 1))
}

func (p *process) limitMemory(ctx context.Context, bytes int64) error {
	return p.configure(ctx, "maxmemory", strconv.FormatInt(bytes, 10))
}

func (p *process) evictedKeys(ctx context.Context) (int64, error) {
	c, err := p.control(ctx)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	return infoNumber(c, "stats", "evicted_keys")
}
