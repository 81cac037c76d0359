package snapshot

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/internal/keyless"
	"hyperkv/engine/internal/values"
	"hyperkv/internal/accounts"
	"hyperkv/internal/rdb"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A Block is a piece of a snapshot.
type Block struct {
	Bytes []byte
	Keys  int
	// AnnexesLeftOut marks the last block of a snapshot in which streams have lost their annexes. It has no keys.
	AnnexesLeftOut bool

	// queuedBytes is the block's part of spill.queuedBytes.
	queuedBytes int64
}

// A Sink stores the blocks of a snapshot. Each shard's come from one goroutine, in an
// order that means nothing; it may block.
type Sink interface {
	Write(shard int, b Block) error
}

// Options say how a snapshot is taken.
type Options struct {
	// Native keeps what only HyperKV understands; without it the blocks are of the RDB
	// version that Redis 7.0 reads, and what has expired is left out.
	Native bool
	// StreamAnnexes keeps the idempotent IDs and released entries of streams, which Redis 8.8 reads, without Native.
	StreamAnnexes bool
	// Ledger takes that of a site too, for what the site itself is to load.
	Ledger bool
	// Fields is the form of hashes whose fields expire (rdb.Writer.Fields); 0 for the default.
	Fields rdb.Type
	// Compress compresses texts, which costs time under the turns.
	Compress bool
	// AtCut is called at the moment of the cut, under the turns of all shards. Waits says that it may take long.
	AtCut func(c *shard.Call)
	Waits bool
	// Shards, if set, are the only ones that are taken, and libraries and indexes are not.
	Shards []*shard.Shard
	// Slice is how long a slice may hold a shard's turn; 0 for the default. Pause is called
	// between two slices of a shard; nil for one that gives way to clients.
	Slice time.Duration
	Pause func()
	// Reuse says that the Sink is done with a block when its Write returns, so that the
	// memory of it is used again.
	Reuse bool
	// Large is from how many elements on a collection is taken over several slices; 0 for
	// the default.
	Large int
	// Unreadable, if set, is told of each key whose value the storage backend cannot give, and the snapshot goes on without
	// that key. It is called from several goroutines.
	Unreadable func(err error)
}

// ErrUnreadable says that the storage backend cannot give a value.
var ErrUnreadable = errors.New("read the value")

// ErrTooFar says that more has changed before it could be stored than memory may be used
// for.
var ErrTooFar = errors.New("the snapshot fell too far behind what changed")

// ErrNoMemory says that the system has refused memory for a value.
var ErrNoMemory = errors.New("the system refuses the memory that the snapshot of a large value needs")

// The sizes of a snapshot's work.
const (
	// blockBytes is how long a block becomes before it is handed on; a single key may
	// make it longer.
	blockBytes = 64 << 10
	// Blocks shrink to blockBytesMin where those of all shards would exceed accounts.SnapshotBlocks.
	blockBytesMin = 8 << 10
	// spareMax bounds how many blocks' memory a shard keeps for the next ones.
	spareMax = 4
	// behindBytesMax bounds what a shard has taken and the Sink has not.
	behindBytesMax = 256 << 20
	// sliceDefault is how long one slice may hold a shard's turn.
	sliceDefault = 100 * time.Microsecond
	// nativeVersion is the RDB version of native blocks, portableVersion that of others.
	nativeVersion   = rdb.Version
	portableVersion = 10
	// timeless is a time before all deadlines: nothing has expired.
	timeless = 1
)

// Take takes a snapshot and returns when the Sink has all of it. Several wait for each
// other. It is not called by a goroutine that holds a turn.
func Take(ctx context.Context, e *engine.Engine, o Options, sink Sink) (keys uint64, err error) {
	e.Cutting.Lock()
	defer e.Cutting.Unlock()
	return Begin(e, o).Store(ctx, sink)
}

// A Cut is a snapshot whose moment has passed.
type Cut struct {
	takers  []*taker
	pace    *pace
	spill   *spill
	keyless Block
	view    shard.View // nil without a backend
	failed  error      // why there is none
	log     *slog.Logger
}

// Begin is the first half of Take, and Store has to follow. The caller holds the engine's Cutting for both.
func Begin(e *engine.Engine, o Options) *Cut {
	if o.Slice == 0 {
		o.Slice = sliceDefault
	}
	if o.Large == 0 {
		o.Large = largeDefault
	}
	cut := &Cut{log: e.Log, spill: &spill{engine: e}}
	e.Shards.NewExclusive(o.Shards...).Run(o.Waits, func(c *shard.Call) {
		now := int64(timeless)
		if !o.Native {
			now = e.NowMillis()
		}
		begin := c.BeginCut
		if o.Ledger {
			begin = c.BeginCutWithLedger
		}
		cut.spill.shards = int64(len(c.Shards()))
		begin(func(i int) shard.Taker {
			t := newTaker(e.Shards.Shards[i], c.Limits(), now, &o)
			t.blockBytes = int64(accounts.SnapshotBlocks.Each(e.MaxMemory(), len(c.Shards()), blockBytesMin, blockBytes))
			t.roomMax = accounts.SnapshotQueues.Each(e.MaxMemory(), len(c.Shards()), blockBytes, rdb.RoomMax)
			t.spill, cut.takers = cut.spill, append(cut.takers, t)
			return t
		})
		if b := e.Shards.Backend(); b != nil {
			cut.view, cut.failed = b.View()
		}
		if o.AtCut != nil {
			o.AtCut(c)
		}
		if o.Shards == nil {
			beside := keyless.Of(e)
			beside.IsSiteCopy = beside.IsSiteCopy || e.Shards.Router.ByPartition() && !o.Ledger
			cut.keyless.Bytes = beside.Block(o.Native)
		}
	})
	cut.pace = newPace(len(cut.takers), e.Activity)
	return cut
}

// Store returns when the Sink has all of the snapshot.
func (c *Cut) Store(ctx context.Context, sink Sink) (keys uint64, err error) {
	takers, pace := c.takers, c.pace
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	defer c.spill.close()
	if c.failed != nil {
		stop()
	} else if c.view != nil {
		defer c.view.Close()
	}
	errs := make([]error, len(takers))
	var wg sync.WaitGroup
	for i, t := range takers {
		wg.Add(1)
		go func() {
			defer wg.Done()
			var failed error
			out := &outlet{sink: sink, shard: t.shard.Index, spill: c.spill}
			if i == 0 && len(c.keyless.Bytes) > 0 {
				if failed = out.write(c.keyless); failed != nil {
					stop()
				}
			}
			if errs[i] = t.run(ctx, pace, c.view, out); errs[i] != nil {
				stop()
			}
			if failed != nil {
				errs[i] = failed
			}
		}()
	}
	wg.Wait()
	for i := range takers {
		if errs[i] != nil && (err == nil || errors.Is(err, context.Canceled)) {
			err = errs[i]
		}
	}
	if err = cmp.Or(c.failed, err); err == nil {
		err = c.writePaged(ctx, sink)
	}
	for _, t := range takers {
		keys += t.total
	}
	if err == nil {
		err = c.tellAnnexesLeftOut(sink)
	}
	return keys, err
}

// taker takes the part of one shard. Owned by the shard's turn but for run.
type taker struct {
	shard      *shard.Shard
	limits     *object.Limits
	now        int64
	began      int64 // the time of day, also where now is timeless
	o          *Options
	blockBytes int64
	// roomMax is the largest buffer that waits for the next block.
	roomMax int

	w         *rdb.Writer
	database  int // that the writer is in, -1 at the beginning of a block
	keys      int // in the writer
	ready     []Block
	changed   int      // blocks of ready that changes had made before this slice; they must not starve the scan
	spare     [][]byte // memory for blocks
	behind    int      // bytes of ready
	held      int      // bytes of strings that no key has any more
	failed    error    // why what was taken is of no use
	total     uint64   // keys; of run
	large     []*large // that have been begun; the first is being written
	parts     []part   // of them, that were written
	stubs     []stub
	stubBytes int     // of their values
	paged     []stub  // that are written last; see paged.go
	shelved   []piece // for the next stub
	// unbounded says that all of it is to stay in memory.
	unbounded bool
	// annexesLeftOut counts streams. It is atomic because run writes values outside the turn.
	annexesLeftOut atomic.Int64

	spill *spill // nil if the taker is unbounded
	// isSpilling says that spillQueue runs, which owns spilled until spiller is done.
	isSpilling bool
	spiller    sync.WaitGroup
	spilled    []piece
	// overflowed are the blocks that were spilled under the turn.
	overflowed []piece
	// isScanning says that blocks come from TakeSlice, and not from changes.
	isScanning bool
	// isShedding says that they come from Spill, which has written shedBytes. spoolRefuses ends that.
	isShedding, spoolRefuses bool
	shedBytes                int64
}

func newTaker(s *shard.Shard, limits *object.Limits, now int64, o *Options) *taker {
	t := &taker{shard: s, limits: limits, now: now, began: s.Set().Now(), o: o, blockBytes: blockBytes, roomMax: rdb.RoomMax, database: -1}
	t.w = t.writer()
	return t
}

// writer makes a writer for what is taken.
func (t *taker) writer() *rdb.Writer {
	w := rdb.NewWriter(nil, t.version())
	if !t.o.Compress {
		w = rdb.NewPlainWriter(t.version())
	}
	if t.o.Fields != 0 {
		w.Fields(t.o.Fields)
	}
	if t.o.StreamAnnexes {
		w.KeepAnnexes()
	}
	w.OnAnnexLeftOut(func() { t.annexesLeftOut.Add(1) })
	return w
}

// version is the RDB version of what is written.
func (t *taker) version() int {
	if t.o.Native {
		return nativeVersion
	}
	return portableVersion
}

// Take implements shard.Taker.
func (t *taker) Take(database int, e keyspace.Entry, v *shard.Collection) {
	start := t.w.Len()
	if database != t.database {
		t.w.SelectDB(database)
	}
	t.w.Key(e.Key(), e.Deadline())
	t.w.Usage(t.usage(e.Access()))
	if v != nil && !t.o.Compress { // a buffer that grew by appending would leave four times the value as garbage
		t.w.Expect(min(e.ValueBytes(), largeBytes))
	}
	if !values.Write(t.w, e, v, t.limits, t.now, t.o.Native) {
		t.w.Undo(start)
		return
	}
	t.database = database
	t.keys++
	if t.w.Len() >= t.blockBytes {
		t.end()
	}
}

// usage is what eviction knows of a key, as far as its policy needs it.
func (t *taker) usage(access uint32) (idle int64, frequency int) {
	u := t.shard.Set().Rules().Usage(access, t.began)
	return u.Idle, u.Frequency
}

// Full implements shard.Taker.
func (t *taker) Full() bool {
	if t.isShedding {
		return t.spoolRefuses
	}
	return len(t.ready) > t.changed || len(t.parts) > 0 || len(t.stubs) >= stubsMax || t.stubBytes >= stubBytesMax
}

// end ends a block.
func (t *taker) end() {
	if t.keys == 0 {
		return
	}
	var next []byte
	if n := len(t.spare); n > 0 {
		next, t.spare = t.spare[n-1], t.spare[:n-1]
	} else { // blocks may queue, and must not each take the room that one long value has needed
		next = make([]byte, 0, min(t.w.Len()+t.w.Len()/4, int64(t.roomMax)))
	}
	b := Block{Bytes: t.w.Take(next), Keys: t.keys}
	t.database, t.keys = -1, 0
	t.add(b)
}

// add hands a block on.
func (t *taker) add(b Block) {
	if t.spill != nil && !t.isScanning && t.overflow(&b) {
		return
	}
	t.behind += len(b.Bytes)
	if t.behind > behindBytesMax && len(t.ready) > 0 && !t.unbounded {
		t.fail(ErrTooFar)
		return
	}
	if t.ready = append(t.ready, b); !t.isSpilling && t.queuesTooMuch() {
		t.isSpilling = true
		t.spiller.Go(t.spillQueue)
	}
}

// fail ends the snapshot.
func (t *taker) fail(err error) {
	t.failed = err
	t.shard.AbandonCut()
}

// recycle takes back blocks that were stored, and parts that were moved.
func (t *taker) recycle(blocks []Block, parts []part) {
	for i := range parts {
		t.keepSpare(parts[i].bytes, rdb.RoomMax)
		parts[i] = part{}
	}
	for i := range blocks {
		if t.o.Reuse {
			t.keepSpare(blocks[i].Bytes, t.roomMax)
		}
		blocks[i] = Block{}
	}
}

func (t *taker) keepSpare(p []byte, bytesMax int) {
	if cap(p) > 0 && cap(p) <= bytesMax && len(t.spare) < spareMax {
		t.spare = append(t.spare, p)
	}
}

// run takes slice after slice, and stores what was taken in between.
func (t *taker) run(ctx context.Context, p *pace, view shard.ValueReader, out *outlet) (err error) {
	store := func(b Block) error {
		defer t.spill.queuedBytes.Add(-b.queuedBytes)
		t.total += uint64(b.Keys)
		return out.write(b)
	}
	fromDisk := stubWriter{view: view, spill: t.spill, taker: newTaker(t.shard, t.limits, t.now, t.o)}
	fromDisk.taker.unbounded, fromDisk.taker.roomMax = true, t.roomMax
	defer fromDisk.bench.Close()
	var stubs []stub
	var blocks []Block
	var parts []part
	writeParts := func(parts []part) {
		for i := 0; i < len(parts) && err == nil; i++ {
			err = out.writePart(ctx, t, parts[i])
		}
	}
	for more := true; more; {
		start, turn, isOpen := int64(0), false, out.open != nil
		if !isOpen { // otherwise a shard that waits for the sink may have the pace's turn
			start, turn = p.begin()
		}
		closing := 0 // so many parts end the open block
		t.shard.Do(func() {
			t.recycle(blocks, parts)
			if err != nil || ctx.Err() != nil {
				t.shard.AbandonCut()
			}
			t.changed, t.isScanning = len(t.ready), true
			if more = t.shard.TakeSlice(int64(t.o.Slice)); !more {
				t.end()
			}
			t.isScanning = false
			t.endPart()
			blocks, parts, t.parts = blocks[:0], t.parts, parts[:0]
			if isOpen {
				closing = slices.IndexFunc(parts, func(p part) bool { return p.last }) + 1
			}
			if !isOpen || closing > 0 { // otherwise blocks wait where they can spill
				blocks, t.ready, t.behind = t.ready, blocks, 0
				stubs = append(stubs, t.stubs...)
				t.stubs, t.stubBytes = slices.Delete(t.stubs, 0, len(t.stubs)), 0
			}
			if t.failed != nil {
				err = t.failed
			}
		})
		writeParts(parts[:closing])
		for i := 0; i < len(blocks) && err == nil; i++ {
			err = store(blocks[i])
			if cap(blocks[i].Bytes) > t.roomMax { // it must not wait with the shard for the pace's turn
				blocks[i] = Block{}
			}
		}
		writeParts(parts[closing:])
		if err = cmp.Or(err, ctx.Err()); err != nil || !more {
			err = cmp.Or(err, out.abandon())
		}
		if isOpen {
			runtime.Gosched()
		} else {
			p.end(start, turn)
		}
		if err == nil && out.open == nil {
			err, stubs = fromDisk.write(stubs, store), stubs[:0]
		}
		if more && t.o.Pause != nil {
			t.o.Pause()
		}
	}
	err = cmp.Or(err, ctx.Err())
	if t.spiller.Wait(); err == nil {
		err = t.spill.replay(ctx, append(t.spilled, t.overflowed...), store)
	}
	return err
}
