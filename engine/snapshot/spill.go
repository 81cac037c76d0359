package snapshot

import (
	"cmp"
	"context"
	"io"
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
//  4. The keys of a flushed database go there when new data needs their memory: see Spill.
//
// What the spool refuses stays in memory, as without a limit. Safe for concurrent use.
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

// spilledValueBytesMin is the size from which a value may be spilled.
const spilledValueBytesMin = 2 * partBytes

// exceeds reports whether so many bytes are to be spilled. Large values and old values each get half of the room.
func (s *spill) exceeds(bytes int64) bool {
	limit := s.engine.MaxMemory()
	share := accounts.SnapshotQueues.Of(limit)
	if limit == 0 || 2*bytes <= share || s.engine.SpoolDir.Load() == nil {
		return false
	}
	used := max(s.engine.Shards.Used(), s.engine.Shards.Bytes()) // on a node, Used may leave out the shards that it follows
	return 2*bytes > share+(limit-used-s.engine.Shards.FlushedBytes())/2
}

// hasFile makes the spool at the first call. The spool leaves the disk room for the snapshot itself, and most of the rest for the log.
func (s *spill) hasFile() bool {
	s.creating.Do(func() {
		dir := *s.engine.SpoolDir.Load()
		room := diskspace.Free(dir)
		for _, shard := range s.engine.Shards.Shards {
			room -= shard.DataBytes()
		}
		if room > 0 {
			s.file, _ = spool.Create(dir, room/4) // memory has to do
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

// put copies bytes. It needs the file.
func (s *spill) put(p []byte, keys int) piece {
	if extent, err := s.file.Put(p); err == nil {
		return piece{extent: extent, keys: keys}
	}
	return piece{refused: slices.Clone(p), keys: keys}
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

// place decides, at a large value's first part, whether the value is gathered or spilled.
func (o *outlet) place(l *large) {
	_, streams := o.sink.(StreamingSink)
	_, takesParts := o.sink.(PartSink)
	s, bytes := o.spill, int64(l.size)
	l.isPlaced = true
	if l.isSpilled = s.exceeds(s.gatheredBytes.Add(bytes)) && bytes >= spilledValueBytesMin && (streams || takesParts) && s.hasFile(); l.isSpilled {
		s.gatheredBytes.Add(-bytes)
	}
}

// keep keeps a part until its value is complete, and then gives the value to the sink. A spilled string is not compressed.
func (o *outlet) keep(ctx context.Context, t *taker, p part) error {
	l, s := p.of, o.spill
	if !l.isPlaced {
		if o.place(l); l.isSpilled && l.text != nil {
			l.pieces = append(l.pieces, s.put(t.textHead(l), 0))
		}
	}
	if !l.isSpilled {
		if t.gather(p); !p.last {
			return nil
		}
		defer s.gatheredBytes.Add(-int64(l.size))
		block := Block{Bytes: t.bytes(l), Keys: 1}
		if l.out = nil; !l.any { // all members have expired
			return nil
		}
		return o.write(block)
	}
	if len(p.bytes) > 0 {
		l.pieces = append(l.pieces, s.put(p.bytes, 0))
	}
	switch {
	case !p.last:
		return nil
	case !l.any: // all members have expired
		return s.replay(ctx, l.pieces, func(Block) error { return nil })
	}
	return o.writePieces(ctx, l.pieces)
}

// writePieces writes the block of one key.
func (o *outlet) writePieces(ctx context.Context, pieces []piece) error {
	var block io.WriteCloser
	if sink, streams := o.sink.(StreamingSink); streams {
		bytes := 0
		for _, p := range pieces {
			bytes += p.extent.Bytes + len(p.refused)
		}
		block = sink.Open(o.shard, bytes)
	} else {
		o.spill.sinking.Lock()
		defer o.spill.sinking.Unlock()
		block = o.sink.(PartSink).OpenParts(o.shard)
	}
	err := o.spill.replay(ctx, pieces, func(b Block) error {
		_, err := block.Write(b.Bytes)
		return err
	})
	return cmp.Or(err, block.Close())
}

// queuesTooMuch reports whether the blocks that wait for run exceed half of the shard's part of the room.
func (t *taker) queuesTooMuch() bool {
	return t.spill != nil && t.spill.exceeds(2*int64(t.behind)*t.spill.shards)
}

// overflow spills a block that a change has made if the room is taken, and reports whether it has. Otherwise the block takes room.
func (t *taker) overflow(b *Block) bool {
	s, bytes := t.spill, int64(cap(b.Bytes))
	if t.isShedding || s.exceeds(s.queuedBytes.Load()+bytes) && s.hasFile() {
		if extent, isSpilled := t.put(b.Bytes); isSpilled {
			t.overflowed = append(t.overflowed, piece{extent: extent, keys: b.Keys})
			return true
		}
	}
	b.queuedBytes = bytes
	s.queuedBytes.Add(bytes)
	return false
}

// put moves bytes to the spool, under the turn. It needs the file.
func (t *taker) put(p []byte) (_ spool.Extent, isSpilled bool) {
	extent, err := t.spill.file.Put(p)
	if t.spoolRefuses = err != nil; err == nil {
		t.shedBytes += int64(len(p))
		t.keepSpare(p, t.roomMax)
	}
	return extent, err == nil
}

// stubMemoryBytes is about the memory of a stub that waits for run.
const stubMemoryBytes = 256

// Spill implements shard.Taker. Stubs stay in memory, as far as there is room for them.
func (t *taker) Spill(slice func()) (bytes int64, can bool) {
	s := t.spill
	if t.spoolRefuses || s.engine.SpoolDir.Load() == nil || !s.hasFile() || s.exceeds(int64(len(t.stubs))*stubMemoryBytes*s.shards) {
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
		works = len(blocks) > 0 && t.spill.hasFile()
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
