package journal

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"hyperkv/persist/disk"
)

// heads let a start tell a kill from a power loss, at no cost to Commit and with no memory that shards share. They lie
// in a mapped file that is never synced, which has a cache line for its header and one for each log:
//
//	random 32 │ state 8 │ …          (LSN of the log's last unit) << 1, plus 1 while the next unit is being appended │ …
//
// A head advances once its unit survives a kill, and before anybody sees the unit's change. So the heads are a moment
// whenever the process ends. If every log ends at its head, nothing was lost and all is replayed. A power loss leaves old
// heads, which are a moment too. If the logs do not match them, the replay goes by the synced moments.
//
// A mix of sectors is no moment, and the logs may match it all the same. So heads that span sectors are followed by one
// sector of tags, which has the lowest bits of every head: see tags.go.
//
// A unit that can be neither staged nor written freezes all heads, since later units of other logs may depend on that
// unit. While the heads are not live, Commit stores the moments. thawHeads makes the heads live again.
//
// Safe for concurrent use. Each head belongs to the turn of its shard.
type heads struct {
	state   atomic.Uint64 // a headsState
	mapping disk.Mapping  // set once, while the heads are frozen
	tags    tagLayout     // likewise

	changing sync.Mutex // held to change the state
}

type headsState = uint64

const (
	// The heads stand still, and the file does not say so yet. No unit may be appended. In a new file: they mean nothing.
	headsFreezing headsState = iota
	// The heads stand still. In the file: they are a moment, and the logs may go on behind it.
	headsFrozen
	// The heads advance, but some may lag behind units from before. In the file: they mean nothing.
	headsThawing
	// The heads advance, and Commit relies on them.
	headsLive
)

const (
	headsName     = "stage-heads"
	headsStateAt  = 32
	headBytes     = 64
	headAppending = 1
)

func headAt(log int) int64 { return int64(1+log) * headBytes }

func (h *heads) advancing() bool { return h.state.Load() >= headsThawing }

// storeAppending says in the file that the next unit of a log is being appended.
func (h *heads) storeAppending(l *shardLog) bool {
	if h.tags.bytes > 0 {
		return h.storeTag(l, l.storedUnit<<1|headAppending)
	}
	return h.storeWord(l, l.lastUnit<<1|headAppending, headAt(l.number), len(l.head))
}

// storeLast advances the head of a log to its last unit.
func (h *heads) storeLast(l *shardLog) bool {
	if h.tags.bytes > 0 && !h.storeTag(l, l.lastUnit<<1) {
		return false
	}
	if !h.storeWord(l, l.lastUnit<<1, headAt(l.number), len(l.head)) {
		_ = h.tags.bytes > 0 && h.storeAppending(l) // takes the tag back, if its page can still be written
		return false
	}
	l.storedUnit = l.lastUnit
	return true
}

// storeWord stores the lowest bytes of a word.
func (h *heads) storeWord(l *shardLog, word uint64, at int64, bytes int) bool {
	binary.LittleEndian.PutUint64(l.head[:], word)
	_, err := h.mapping.WriteAt(l.head[:bytes], at)
	return err == nil
}

func (h *heads) storeState(state headsState) bool {
	_, err := h.mapping.WriteAt(binary.LittleEndian.AppendUint64(nil, state), headsStateAt)
	return err == nil
}

// announce is called before a unit is appended to a log, and returns that log.
func (j *Journal) announce(log int) *shardLog {
	h, l := &j.heads, j.logs[log]
	if len(j.logs) > 1 && !(h.advancing() && h.storeAppending(l)) {
		l.unannounced.Store(true)
		j.freezeHeads()
	}
	return l
}

// advanceHead is called after a unit was appended, and is told whether the unit survives a kill. It reports whether a start
// after a kill would replay the unit.
func (j *Journal) advanceHead(l *shardLog, lsn uint64, kept bool) bool {
	if len(j.logs) == 1 {
		return kept
	}
	h := &j.heads
	l.lastUnit = lsn
	advanced := kept && h.advancing() && h.storeLast(l)
	if !advanced {
		j.freezeHeads()
	}
	if l.unannounced.Load() {
		l.unannounced.Store(false)
	}
	return advanced && h.state.Load() == headsLive
}

// freezeHeads returns once logs may go on behind their heads without putting the units before those heads at risk.
func (j *Journal) freezeHeads() {
	h := &j.heads
	if h.state.Load() == headsFrozen {
		return
	}
	h.changing.Lock()
	defer h.changing.Unlock()
	defer h.state.Store(headsFrozen)
	if h.state.Swap(headsFreezing) != headsLive || h.storeState(headsFrozen) {
		return
	}
	// The mapping has failed, so the heads move to the moments file.
	stored, err := j.readHeads(j.meta.Load().last())
	if last := stored.last(); err == nil && last.reachedBy(j.appended()) {
		err = j.moments.storeWritten(last)
	}
	if err != nil {
		_ = j.fail(err)
	}
}

// thawHeads makes the heads live if all logs are staged, while writers go on:
//
//  1. A sync pass covers the frozen heads, which can then be declared meaningless. If they span sectors, that is synced.
//  2. The heads advance again. The head of an idle log still lags behind the units from the frozen time.
//  3. A second pass covers those units. Its moment and the heads together are a moment, and the heads are declared live.
//
// If anything comes between, the next call begins anew. One goroutine at a time may call thawHeads.
func (j *Journal) thawHeads() {
	h := &j.heads
	if len(j.logs) == 1 || len(j.logs) > taggedLogsMax || h.state.Load() == headsLive ||
		slices.ContainsFunc(j.logs, func(l *shardLog) bool { return !l.Staged() }) {
		return
	}
	j.freezeHeads()
	if h.mapping == nil && j.mapHeads() != nil || j.syncPass() != nil || !j.beginThawing() || j.syncPass() != nil {
		return
	}
	if !slices.ContainsFunc(j.logs, func(l *shardLog) bool { return l.unannounced.Load() }) {
		h.change(headsThawing, headsLive)
	}
}

// beginThawing ends step 1. The state lies in another sector than the tags, and must not be older than those after a power loss.
func (j *Journal) beginThawing() bool {
	h := &j.heads
	if h.tags.bytes > 0 && !(h.storeState(headsThawing) && disk.Secure(j.o.Disk, j.folder(j.meta.Load().last()), headsName) == nil) {
		return false
	}
	return h.change(headsFrozen, headsThawing)
}

// change changes the state, first in the file, and reports whether it has.
func (h *heads) change(from, to headsState) bool {
	h.changing.Lock()
	defer h.changing.Unlock()
	return h.state.Load() == from && h.storeState(to) && h.state.CompareAndSwap(from, to)
}

// mapHeads creates the heads file.
func (j *Journal) mapHeads() (err error) {
	tags := tagLayoutOf(len(j.logs))
	path, size := filepath.Join(j.folder(j.meta.Load().last()), headsName), max(headAt(len(j.logs)), tags.end())
	f, err := j.o.Disk.Create(path)
	if err != nil {
		return err
	}
	defer func() {
		if _ = f.Close(); err != nil {
			_ = j.o.Disk.Remove(path)
		}
	}()
	mappable, can := f.(disk.MappableFile)
	if !can {
		return errors.ErrUnsupported
	}
	if err := f.Reserve(size); err != nil {
		return err
	}
	header := make([]byte, headsStateAt) // tells the file from a copy of an earlier one
	_, _ = rand.Read(header)             // it never fails
	if _, err := f.WriteAt(header, 0); err != nil {
		return err
	}
	mapping, err := mappable.Map(int(size))
	if err == nil {
		j.heads.mapping, j.heads.tags = mapping, tags
	}
	return err
}

// close unmaps the file, and leaves it. Nothing is recorded any more.
func (h *heads) close() {
	if h.state.Store(headsFrozen); h.mapping != nil {
		_ = h.mapping.Close() // the kernel has the pages
		h.mapping = nil
	}
}

// storedHeads are the contents of a heads file; the zero value stands for none.
type storedHeads struct {
	bytes []byte
	// tags is their sector. A file of 0.6.0 or earlier has none.
	tags []byte
	// moving says that the file has changed while the logs were read: a server is using it.
	moving bool
}

func (j *Journal) readHeads(g generation) (storedHeads, error) {
	tags := tagLayoutOf(g.Shards)
	p, err := disk.ReadStart(j.o.Disk, filepath.Join(j.folder(g), headsName), max(headAt(g.Shards), tags.end()))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return storedHeads{}, fmt.Errorf("read the journal: %w", err)
	}
	if int64(len(p)) < headAt(g.Shards) {
		return storedHeads{}, nil
	}
	stored := storedHeads{bytes: p[:headAt(g.Shards)]}
	if tags.bytes > 0 && int64(len(p)) == tags.end() {
		stored.tags = p[tags.first:]
	}
	return stored, nil
}

// compare notes whether a later reading of the file differs.
func (s *storedHeads) compare(later storedHeads) {
	s.moving = !bytes.Equal(s.bytes, later.bytes) || !bytes.Equal(s.tags, later.tags)
}

func (s *storedHeads) word(at int64) uint64 { return binary.LittleEndian.Uint64(s.bytes[at:]) }

// last is the last unit of each log.
func (s *storedHeads) last() (last moment) {
	for at := headAt(0); at < int64(len(s.bytes)); at += headBytes {
		last = append(last, s.word(at)>>1)
	}
	return last
}

// moment is up to where the heads allow a replay of the logs, given the latest of the other moments; nil if they add nothing.
func (s *storedHeads) moment(latest moment, logs []logEnd) moment {
	if s.tags != nil && !s.moving && !s.applyTags(logs) {
		return nil
	}
	last, held := s.last(), heldBy(logs)
	if last == nil || !last.reachedBy(held) {
		return nil
	}
	switch state := s.word(headsStateAt); {
	case state == headsFrozen, state == headsLive && s.moving:
		return last
	case state != headsLive:
		return nil
	}
	for log, l := range logs {
		// Nothing depends on a unit that was being appended, so the unit may be there or not.
		wasAppending := s.word(headAt(log))&headAppending != 0 && l.unitBefore <= max(last[log], latest[log])
		if l.lastUnit > max(last[log], latest[log]) && !wasAppending {
			return nil
		}
	}
	return held
}
