package replicated

import (
	"cmp"
	"context"
	"errors"
	"io"
	"runtime"
	"sync"

	"hyperkv/cluster/group"
	"hyperkv/engine"
	"hyperkv/engine/snapshot"
	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
	"hyperkv/shard"
)

// A groupCopy is the keys of one group as a single replica has them, with no leader to confirm them. It belongs to one
// goroutine.
type groupCopy struct {
	engine *engine.Engine
	shards []*shard.Shard
	fence  fence
	// loaded is nil for a scratch engine. For a node's own shards it reports whether they are whole.
	loaded func() bool
}

// A copySummary is what is needed of a groupCopy to choose the slots that are taken from it.
type copySummary struct {
	Holdings topology.Holdings `json:"holdings"`
	Fields   bool              `json:"fields"` // there are hashes whose fields expire
}

var (
	errCopyLoading  = errors.New("the replica is being loaded")
	errCopyTooLarge = errors.New("a second copy of the group needs too much memory")
)

// replay loads a log's snapshot and applies all its entries. The copy lasts until the trial's next Load. With a bytesMax
// above 0, replay fails with errCopyTooLarge when the keys take more memory than that.
func (t *trial) replay(ctx context.Context, log group.Log, bytesMax int64) (*groupCopy, error) {
	bounded := boundedTrial{trial: t, ctx: ctx, bytesMax: bytesMax}
	if err := group.Salvage(log, bounded); err != nil {
		return nil, cmp.Or(bounded.exceeded(), err)
	}
	return &groupCopy{engine: t.engine, shards: t.engine.Shards.Shards, fence: t.fence}, nil
}

// A boundedTrial is the group.Replayer of replay.
type boundedTrial struct {
	trial    *trial
	ctx      context.Context
	bytesMax int64
}

func (b boundedTrial) exceeded() error {
	if b.bytesMax > 0 && b.trial.engine.Shards.Bytes() > b.bytesMax {
		return errCopyTooLarge
	}
	return b.ctx.Err()
}

func (b boundedTrial) Load(from io.Reader) error {
	if from != nil {
		from = io.TeeReader(from, b)
	}
	return b.trial.Load(from)
}

// Write sees each part of the snapshot as it is read.
func (b boundedTrial) Write(p []byte) (int, error) {
	if err := b.exceeded(); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (b boundedTrial) Apply(batch group.Batch) error {
	return cmp.Or(b.trial.Apply(batch), b.exceeded())
}

// summarize walks all keys, a few at a time.
func (c *groupCopy) summarize() (*copySummary, error) {
	s := &copySummary{Holdings: topology.Holdings{FenceEpoch: c.fence.Epoch, Sealed: c.fence.Sealed, Keys: map[int]int{}}}
	for _, sh := range c.shards {
		var databases []int
		sh.Do(func() {
			for number, db := range sh.AllDatabases {
				databases = append(databases, number)
				s.Fields = s.Fields || number < shard.LedgerFirst && db.WithFields() > 0
			}
		})
		for _, database := range databases {
			for cursor, more := uint64(0), true; more; more = cursor != 0 {
				sh.Do(func() {
					cursor = sh.ScanSlots(database, cursor, AllSlots[0], func(key []byte) { s.Holdings.Keys[slot.Of(key)]++ })
				})
				runtime.Gosched()
			}
		}
	}
	if c.loaded != nil && !c.loaded() {
		return nil, errCopyLoading
	}
	return s, nil
}

// write gives the keys of some slots to a function, as native blocks and one block at a time. A site's CRDT metadata is
// left out.
func (c *groupCopy) write(ctx context.Context, slots slotSet, write func(block []byte) error) error {
	ctx, abandon := context.WithCancelCause(ctx)
	defer abandon(nil)
	o := snapshot.Options{Native: true, Reuse: true, Shards: c.shards, AtCut: func(*shard.Call) {
		if c.loaded != nil && !c.loaded() {
			abandon(errCopyLoading)
		}
	}}
	_, err := snapshot.Take(ctx, c.engine, o, &slotFilter{slots: slots, write: write})
	return cmp.Or(context.Cause(ctx), err)
}

// A slotFilter is the snapshot.Sink of a groupCopy. Safe for concurrent use.
type slotFilter struct {
	slots slotSet
	mu    sync.Mutex // held during write
	write func(block []byte) error
}

func (f *slotFilter) Write(_ int, b snapshot.Block) error {
	block, err := keysIn(f.slots, b.Bytes)
	if err != nil || len(block) == 0 {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.write(block)
}
