package replication

import (
	"sync"
	"sync/atomic"

	"golang.org/x/sys/cpu"

	"hyperkv/internal/clock"
	"hyperkv/internal/effect"
	"hyperkv/resp"
)

// A buffer holds what one shard, or a group of publishers, has added to the stream and what is not merged yet. See
// merge.go for the protocol. Safe for concurrent use.
type buffer struct {
	mu sync.Mutex
	// dirty says that a segment has entries, or is about to. Written under mu.
	dirty atomic.Bool
	// segments are used by the parity of the epoch. That of the current epoch is guarded by mu, the other by Feed.mu.
	segments [2]segment
	// lastStamp is that of the last entry in which the shard took part, in whichever buffer. Owned by the shard's turn;
	// in a buffer of publishers it is guarded by mu.
	lastStamp int64
	_         cpu.CacheLinePad
}

// A segment is the entries of one buffer in one epoch, in the order of their stamps.
type segment struct {
	bytes   []byte
	entries []entry
}

// An entry is a unit or a message, encoded as commands. It lacks the SELECT before its first command, which depends on
// the entry before it in the stream.
type entry struct {
	stamp int64
	end   int // in segment.bytes
	// firstDatabase and lastDatabase are those of a unit's first and last effect.
	firstDatabase, lastDatabase int32
	kind                        entryKind
	// discardedBy are the dialects whose replicas may discard a transactionEntry.
	discardedBy Dialects
}

type entryKind uint8

const (
	plainEntry       entryKind = iota
	transactionEntry           // lacks MULTI too, which comes before the SELECT
	jsonEntry                  // a transaction that a replica may discard, and with it the SELECT
	messageEntry               // changes nothing, and needs no database
)

const (
	// publisherBuffers is over how many buffers the clients that publish are spread.
	publisherBuffers = 32
	// bufferBytesMax bounds a buffer: a writer that finds more there merges at once.
	bufferBytesMax = 64 << 10
)

func (f *Feed) publisherBuffer(client int64) *buffer {
	return &f.buffers[len(f.buffers)-1-int(uint64(client)%publisherBuffers)]
}

// RecordOn adds what happened at once on some shards, if anybody listens. The caller holds the turns of these shards,
// whose numbers are below Options.Shards. The effects are borrowed.
func (f *Feed) RecordOn(shards []int, effects []effect.Effect) {
	if !f.on.Load() || len(effects) == 0 {
		return
	}
	b := &f.buffers[shards[0]]
	s := f.beginEntry(b)
	e := s.appendUnit(effects, f.framing(effects))
	for _, i := range shards[1:] {
		b.lastStamp = max(b.lastStamp, f.buffers[i].lastStamp)
	}
	f.endEntry(b, s, e)
	for _, i := range shards[1:] {
		f.buffers[i].lastStamp = b.lastStamp
	}
}

// Tell adds a command that has changed nothing, and that replicas are to do all the same.
func (f *Feed) Tell(args [][]byte) { f.TellFrom(0, args) }

// TellFrom is Tell for the command of a client. Most clients do not share a lock.
func (f *Feed) TellFrom(client int64, args [][]byte) {
	if !f.on.Load() {
		return
	}
	b := f.publisherBuffer(client)
	s := f.beginEntry(b)
	s.bytes = resp.AppendCommand(s.bytes, args...)
	f.endEntry(b, s, entry{kind: messageEntry})
}

// beginEntry locks a buffer, and returns the segment that takes the entry.
func (f *Feed) beginEntry(b *buffer) *segment {
	b.mu.Lock()
	if !b.dirty.Load() {
		b.dirty.Store(true) // before the epoch is read: a merge passes over a buffer that is not dirty
	}
	return &b.segments[f.epoch.Load()%2]
}

// endEntry stamps the entry whose bytes were appended, unlocks the buffer, and sees to it that the entry is merged.
func (f *Feed) endEntry(b *buffer, s *segment, e entry) {
	b.lastStamp = max(clock.Monotonic(), b.lastStamp+1)
	e.stamp, e.end = b.lastStamp, len(s.bytes)
	s.entries = append(s.entries, e)
	b.mu.Unlock()
	if e.end > bufferBytesMax || !f.paced.Load() {
		f.mergeForWriter()
	}
}

// appendUnit encodes effects as commands, and completes the entry that Feed.framing has begun.
func (s *segment) appendUnit(effects []effect.Effect, e entry) entry {
	b := s.bytes
	for i := range effects {
		database, args := effects[i].Database, effects[i].Args
		if i == 0 {
			e.firstDatabase = int32(database)
		} else if int32(database) != e.lastDatabase {
			b = appendSelect(b, database)
		}
		e.lastDatabase = int32(database)
		first, second := inOldWords(args)
		if b = resp.AppendCommand(b, first...); second != nil {
			b = resp.AppendCommand(b, second...)
		}
	}
	if e.kind != plainEntry {
		b = append(b, endUnit...)
	}
	s.bytes = b
	return e
}

// releaseIdleBuffers frees the memory of the buffers if nothing was added since the last call.
func (f *Feed) releaseIdleBuffers() {
	f.lockMerged()
	defer f.mu.Unlock()
	m := &f.merger
	idle := m.entries == m.entriesAtLook
	if m.entriesAtLook = m.entries; !idle || m.entries == m.entriesAtRelease {
		return
	}
	m.entriesAtRelease = m.entries
	for i := range f.buffers {
		b := &f.buffers[i]
		b.mu.Lock()
		if !b.dirty.Load() {
			b.segments = [2]segment{}
		}
		b.mu.Unlock()
	}
}
