package snapshot

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"hyperkv/engine"
	"hyperkv/internal/accounts"
	"hyperkv/internal/diskspace"
	"hyperkv/internal/spool"
)

// A spill keeps a snapshot within max_memory. What has to wait for the sink, and finds no room in memory, waits in a spool:
//
//  1. The parts of a large value wait until the value is complete.
//  2. Old values that queue behind a slow sink wait until the shard's cut has ended. A goroutine moves them to the spool.
//  3. Changes can outrun that goroutine: one pipeline of pops may copy a hundred lists. Their shard then writes to the spool itself.
//  4. The keys of a flushed database go there when new data needs their memory, and so do large values that were evicted or demoted: see Spill.
//  5. What only memory has of a paged value waits until the value is written: see Shelve.
//
// Without a spool, or with a full one, a large value goes to a PartSink as its parts come, a change copies only the leaves that it
// touches, and the snapshot fails before old values take more than all free memory. Safe for concurrent use.
type spill struct {
	engine *engine.Engine
	shards int64
	// gatheredBytes are those of the large values that are being put together in memory.
	gatheredBytes atomic.Int64
	// queuedBytes is the memory of the blocks that changes have made, until the sink or the spool has them.
	queuedBytes atomic.Int64
	// sinking is held for each call of the sink, and exclusively while a PartSink has an open block.
	sinking sync.RWMutex

	creating sync.Once
	file     *spool.File // nil if none can be made
}

// exceeds reports whether so many bytes are to be spilled. Large values and old values each get half of the room.
func (s *spill) exceeds(bytes int64) bool {
	limit := s.engine.MaxMemory()
	share := accounts.SnapshotQueues.Of(limit)
	if limit == 0 || 2*bytes <= share {
		return false
	}
	used := max(s.engine.Shards.Used(), s.engine.Shards.Bytes()) // on a node, Used may leave out the shards that it follows
	return 2*bytes > share+(limit-used-s.engine.Shards.FlushedBytes())/2
}

// overruns reports whether so many bytes of old values may not stay in memory. A server that evicts makes room for them, which
// Bytes shows and Used does not.
func (s *spill) overruns(bytes int64) bool {
	limit, shards := s.engine.MaxMemory(), s.engine.Shards
	return bytes > max(limit-shards.Bytes()-shards.FlushedBytes(), 0)+accounts.SnapshotQueues.Of(limit)
}

// hasFile makes the spool at the first call. It may take half of the free disk, since its bytes are a part of the snapshot, and
// give their space back when the sink gets them.
func (s *spill) hasFile() bool {
	s.creating.Do(func() {
		if dir := s.engine.SpoolDir.Load(); dir != nil {
			s.file, _ = spool.Create(*dir, diskspace.Free(*dir)/2) // memory has to do
		}
	})
	return s.file != nil
}

func (s *spill) close() {
	if s.file != nil {
		s.file.Close()
	}
}

// A piece is a spilled block, or a part of one.
type piece struct {
	extent  spool.Extent
	refused []byte // by the spool
	keys    int
}

// put returns a piece that refers to p only if the spool refuses.
func (s *spill) put(p []byte, keys int) piece {
	if s.hasFile() {
		if extent, err := s.file.Put(p); err == nil {
			return piece{extent: extent, keys: keys}
		}
	}
	return piece{refused: p, keys: keys}
}

// replay gives pieces to store, which may keep their bytes.
func (s *spill) replay(ctx context.Context, pieces []piece, store func(Block) error) (err error) {
	for i := 0; i < len(pieces) && err == nil; i++ {
		b := Block{Bytes: pieces[i].refused, Keys: pieces[i].keys}
		if pieces[i].refused = nil; b.Bytes == nil {
			b.Bytes, err = s.file.Take(pieces[i].extent)
		}
		if err = cmp.Or(err, ctx.Err()); err == nil {
			err = store(b)
		}
	}
	return err
}

// queuesTooMuch reports whether the blocks that wait for run exceed half of the shard's part of the room.
func (t *taker) queuesTooMuch() bool {
	return t.spill != nil && t.spill.exceeds(2*int64(t.behind)*t.spill.shards) && t.canSpill()
}

func (t *taker) canSpill() bool { return !t.spoolRefuses && t.spill.hasFile() }

// lacksRoomFor reports whether neither memory nor the spool has room for a change to copy so many bytes.
func (t *taker) lacksRoomFor(bytes int) bool {
	return t.spill != nil && !t.isScanning && t.spill.exceeds(t.spill.queuedBytes.Load()+int64(bytes)) && !t.canSpill()
}

// makeRoom is for a copy that takes so much memory while it waits. If the room is taken, it spills the bytes or fails the snapshot.
func (t *taker) makeRoom(p []byte, memoryBytes int64) (_ spool.Extent, isGone bool) {
	queued := t.spill.queuedBytes.Load() + memoryBytes
	if t.failed != nil || !t.isShedding && !t.spill.exceeds(queued) {
		return spool.Extent{}, t.failed != nil
	}
	extent, isSpilled := t.put(p)
	if !isSpilled && !t.isShedding && t.spill.overruns(queued) { // the shard sees to what it sheds
		t.Overrun()
	}
	return extent, isSpilled || t.failed != nil
}

// overflow reports whether makeRoom has seen to a block that a change has made. Otherwise the block takes room.
func (t *taker) overflow(b *Block) bool {
	extent, isGone := t.makeRoom(b.Bytes, int64(cap(b.Bytes)))
	if isGone || t.spoolRefuses {
		t.keepSpare(b.Bytes, t.roomMax)
	}
	if isGone {
		t.overflowed = append(t.overflowed, piece{extent: extent, keys: b.Keys})
		return true
	}
	if t.spoolRefuses {
		b.Bytes = slices.Clone(b.Bytes) // no larger than what a deletion has freed
	}
	b.queuedBytes = int64(cap(b.Bytes))
	t.spill.queuedBytes.Add(b.queuedBytes)
	return false
}

// put moves bytes to the spool, under the turn.
func (t *taker) put(p []byte) (_ spool.Extent, isSpilled bool) {
	put := t.spill.put(p, 0)
	if t.spoolRefuses = put.refused != nil; !t.spoolRefuses {
		t.shedBytes += int64(len(p))
	}
	return put.extent, !t.spoolRefuses
}

// stubMemoryBytes is about the memory of a stub that waits for run.
const stubMemoryBytes = 256

// Spill implements shard.Taker. Stubs stay in memory, as far as there is room for them.
func (t *taker) Spill(slice func()) (bytes int64, can bool) {
	s := t.spill
	if !t.canSpill() || s.exceeds(int64(len(t.stubs))*stubMemoryBytes*s.shards) {
		return 0, false
	}
	t.isShedding, t.shedBytes = true, 0
	slice()
	t.endPart()
	t.isShedding = false
	return t.shedBytes, true
}

// Overrun implements shard.Taker.
func (t *taker) Overrun() { t.fail(ErrTooFar) }

// spillQueue moves blocks to the spool while run is held up. It has a goroutine of its own. If the spool fails, isSpilling stays set, so that
// no other goroutine is started.
func (t *taker) spillQueue() {
	for works := true; works; {
		var blocks []Block
		t.shard.Do(func() {
			if t.isSpilling = t.queuesTooMuch(); t.isSpilling {
				blocks, t.ready, t.behind = t.ready, nil, 0
			}
		})
		works = len(blocks) > 0
		for i, b := range blocks {
			p := piece{refused: b.Bytes, keys: b.Keys}
			if works {
				p = t.spill.put(b.Bytes, b.Keys)
			}
			if p.refused == nil {
				t.spill.queuedBytes.Add(-b.queuedBytes)
			}
			t.spilled, blocks[i], works = append(t.spilled, p), Block{}, p.refused == nil
		}
	}
}
