package replication

import (
	"sync"
	"time"

	"hyperkv/internal/clock"
)

// Writers share no lock. Each adds its entry to the buffer of its shard, and a merge makes one stream of all buffers.
// An entry that was complete before another began comes first in the stream:
//
//  1. Under the lock of its buffer, a writer reads the feed's epoch, appends to the segment of that epoch, and stamps
//     the entry with the monotonic clock, raised above the last stamp of each shard that takes part.
//  2. A merge holds Feed.mu. It begins a new epoch, and takes each dirty buffer's lock once. After that nobody writes
//     to the segments of the old epoch, and they have every entry that was complete when the merge began.
//  3. The merge appends these segments to the stream in the order of their stamps, and adds SELECT.
//
// Whoever needs a position merges first (lockMerged), so positions count every write that was acknowledged.
//
// While writes are rare, each writer merges its own entry, and no timer runs. When they come faster, the feed is paced:
// a timer merges after each mergePause, until a pause has brought nothing. The first reader of a paced feed merges too:
// it comes a moment after the writes that have woken it, so the rest of a short pipeline need not wait for the timer.

const (
	// mergePause is how long an entry waits for the timer of a paced feed.
	mergePause = time.Millisecond
	// writerMergesMax is how many merges by writers within one mergePause make the feed paced.
	writerMergesMax = 4
)

// merger is the state of merging. Guarded by Feed.mu.
type merger struct {
	heads   []mergeHead // a min-heap
	scratch []byte

	// entries is how many were ever merged. The others are its values at the last call of the timer, at the last call
	// of releaseIdleBuffers, and when that last freed the buffers.
	entries, entriesAtTimer, entriesAtLook, entriesAtRelease uint64

	// pause is mergePause, or 0 for a feed that is never paced.
	pause time.Duration
	timer *time.Timer
	// writerMerges is how many there were since writersSince, a monotonic time.
	writerMerges int
	writersSince int64
	// readerMerges says that no reader has come since the feed became paced.
	readerMerges bool
}

// A mergeHead is the next entry of a buffer's segment.
type mergeHead struct {
	stamp        int64
	buffer, next int32
}

func (h mergeHead) before(other mergeHead) bool {
	return h.stamp < other.stamp || h.stamp == other.stamp && h.buffer < other.buffer
}

// A countedMutex counts how often it was taken.
type countedMutex struct {
	sync.Mutex
	taken uint64
}

func (m *countedMutex) Lock() {
	m.Mutex.Lock()
	m.taken++
}

// Locks is how often the lock of the stream was taken, by writers, readers and merges.
func (f *Feed) Locks() uint64 {
	f.mu.Mutex.Lock()
	defer f.mu.Unlock()
	return f.mu.taken
}

// clockIsFine reports whether the monotonic clock tells two consecutive writes apart. A kernel without a usable
// counter only advances the clock by ticks. There each writer has to merge, which orders writes without stamps.
var clockIsFine = sync.OnceValue(func() bool {
	const readings, stepsMin = 256, 16
	steps := 0
	for i, last := 0, clock.Monotonic(); i < readings; i++ {
		if now := clock.Monotonic(); now != last {
			steps, last = steps+1, now
		}
	}
	return steps >= stepsMin
})

// lockMerged takes f.mu, and merges all entries that were complete before the call.
func (f *Feed) lockMerged() {
	f.mu.Lock()
	f.merge()
}

// Flush lets replicas have all that was added before the call, without a pause.
func (f *Feed) Flush() {
	f.lockMerged()
	f.mu.Unlock()
}

// mergeForWriter merges, and makes the feed paced if writers do that often.
func (f *Feed) mergeForWriter() {
	f.lockMerged()
	defer f.mu.Unlock()
	m := &f.merger
	if f.paced.Load() || m.pause == 0 {
		return
	}
	if now := clock.Monotonic(); time.Duration(now-m.writersSince) > m.pause {
		m.writerMerges, m.writersSince = 0, now
	}
	if m.writerMerges++; m.writerMerges >= writerMergesMax {
		f.paced.Store(true)
		m.readerMerges = true
		f.startPause()
	}
}

// startPause sets the timer. f.mu is held.
func (f *Feed) startPause() {
	m := &f.merger
	if m.entriesAtTimer = m.entries; m.timer == nil {
		m.timer = time.AfterFunc(m.pause, f.endPause)
	} else {
		m.timer.Reset(m.pause)
	}
}

// endPause is the call of the timer.
func (f *Feed) endPause() {
	f.lockMerged()
	defer f.mu.Unlock()
	if f.merger.entries != f.merger.entriesAtTimer {
		f.startPause()
		return
	}
	f.paced.Store(false)
	f.merge() // the entry of a writer that has still found the feed paced
}

// merge appends all complete entries to the stream. f.mu is held.
func (f *Feed) merge() {
	first := 0
	for first < len(f.buffers) && !f.buffers[first].dirty.Load() {
		first++
	}
	if first == len(f.buffers) {
		return
	}
	old := (f.epoch.Add(1) - 1) % 2
	heads := f.merger.heads[:0]
	for i := range f.buffers { // also those before first, which may have become dirty in the old epoch
		b := &f.buffers[i]
		if !b.dirty.Load() {
			continue
		}
		b.mu.Lock()
		b.dirty.Store(len(b.segments[1-old].entries) > 0)
		b.mu.Unlock()
		if entries := b.segments[old].entries; len(entries) > 0 {
			heads = append(heads, mergeHead{stamp: entries[0].stamp, buffer: int32(i)})
		}
	}
	f.merger.heads = heads
	for i := len(heads)/2 - 1; i >= 0; i-- {
		siftDown(heads, i)
	}
	for len(heads) > 0 {
		h := &heads[0]
		s := &f.buffers[h.buffer].segments[old]
		f.appendEntry(s, int(h.next))
		if h.next++; int(h.next) < len(s.entries) {
			h.stamp = s.entries[h.next].stamp
		} else {
			f.merger.entries += uint64(len(s.entries))
			if s.bytes, s.entries = s.bytes[:0], s.entries[:0]; cap(s.bytes) > 2*bufferBytesMax {
				s.bytes = nil
			}
			*h, heads = heads[len(heads)-1], heads[:len(heads)-1]
		}
		siftDown(heads, 0)
	}
	f.wakeReaders()
}

// siftDown moves heads[i] down to its place in the heap.
func siftDown(heads []mergeHead, i int) {
	for child := 2*i + 1; child < len(heads); i, child = child, 2*child+1 {
		if child+1 < len(heads) && heads[child+1].before(heads[child]) {
			child++
		}
		if !heads[child].before(heads[i]) {
			return
		}
		heads[i], heads[child] = heads[child], heads[i]
	}
}

// appendEntry appends entry i of a segment to the stream. f.mu is held.
func (f *Feed) appendEntry(s *segment, i int) {
	e, start := &s.entries[i], 0
	if i > 0 {
		start = s.entries[i-1].end
	}
	if e.kind == messageEntry {
		if f.last != nil && !f.relayed { // publishers hold no turn, so the feed may have changed since
			f.appendBytes(s.bytes[start:e.end])
		}
		return
	}
	prefix := f.merger.scratch[:0]
	if e.kind != plainEntry {
		prefix = append(prefix, beginUnit...)
	}
	if int(e.firstDatabase) != f.database {
		prefix = appendSelect(prefix, int(e.firstDatabase))
	}
	if len(prefix) > 0 {
		f.merger.scratch = prefix
		f.appendBytes(prefix)
	}
	f.appendBytes(s.bytes[start:e.end])
	f.database, f.changed = int(e.lastDatabase), f.position
	if e.kind == jsonEntry {
		f.database = -1
	}
	for d := Plain; e.discardedBy>>d != 0; d++ {
		if e.discardedBy&(1<<d) != 0 {
			f.discardedEnd[d] = f.position
		}
	}
}
