package durable

import (
	"cmp"
	"sync"

	"hyperkv/shard"
)

// A loadBudget bounds the memory that all players of a replay add at a time, before they have looked for room again.
// A player who needs more than the whole budget goes alone. Safe for concurrent use.
type loadBudget struct {
	bytes int64

	queue     sync.Mutex // held by the first player that waits, so that small needs do not starve a large one
	mu        sync.Mutex // guards usedBytes
	released  sync.Cond
	usedBytes int64
}

const (
	// runParts is the part of the budget that one run takes, so that some players read while others apply.
	runParts = 4
	// unlimitedBudgetBytes is the budget without a memory limit, as in the offline tools.
	unlimitedBudgetBytes = 64 << 20
)

// newLoadBudget gives all players together what one writer may store before it looks for room.
func newLoadBudget(set *shard.Set) *loadBudget {
	b := &loadBudget{bytes: cmp.Or(set.UncheckedBytesMax(), unlimitedBudgetBytes)}
	b.released.L = &b.mu
	return b
}

// runBytes is the bound for engine.Engine.SplitIntoRuns.
func (b *loadBudget) runBytes() int64 { return b.bytes / runParts }

// gatherBytes is how many bytes of effects each of so many players may put off.
func (b *loadBudget) gatherBytes(players int) int {
	return int(min(b.bytes/int64(players), gatheredBytesMax))
}

// acquire waits for so many bytes of the budget, and returns the argument of release.
func (b *loadBudget) acquire(bytes int64) (granted int64) {
	granted = min(bytes, b.bytes)
	b.queue.Lock()
	defer b.queue.Unlock()
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.usedBytes+granted > b.bytes {
		b.released.Wait()
	}
	b.usedBytes += granted
	return granted
}

func (b *loadBudget) release(granted int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.usedBytes -= granted
	b.released.Signal()
}
