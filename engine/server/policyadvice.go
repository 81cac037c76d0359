package server

import (
	"fmt"
	"slices"

	"hyperkv/shard"
	"hyperkv/shard/evict"
)

// A policy is recommended if it saves at least this share of the misses of a trial, and so many.
const (
	adviceShareMin  = 0.05
	adviceMissesMin = 50
)

// policyAdvice says which policy would have missed less of the recent traffic, if one clearly would.
// Nothing is known of what deadlines mean, so volatile-ttl gets no advice. Neither does LRM: the trace does not tell
// writes from reads.
func policyAdvice(set *shard.Set) []string {
	rules, trace := set.Rules(), set.Trace()
	if !set.Evicts() || rules.Order == evict.TTL || rules.Order == evict.LRM || trace == nil {
		return nil
	}
	orders := []evict.Order{evict.LRU, evict.LFU, evict.ARC}
	if !slices.Contains(orders, rules.Order) {
		orders = append(orders, rules.Order)
	}
	misses := trace.Trial(rules.Settings, orders...)
	best := slices.MinFunc(orders, func(a, b evict.Order) int { return misses[a] - misses[b] })
	saved := misses[rules.Order] - misses[best]
	share := ratio(int64(saved), int64(misses[rules.Order]))
	if saved < adviceMissesMin || share < adviceShareMin {
		return nil
	}
	better := evict.Policy{Order: best, Volatile: rules.Volatile}
	return []string{fmt.Sprintf("Policy: on a sample of the recent traffic, %s has %.0f%% fewer misses than %s. Try CONFIG SET maxmemory-policy %[1]s.",
		better, 100*share, rules.Policy)}
}
