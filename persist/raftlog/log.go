package raftlog

import (
	"bytes"
	"errors"
	"io/fs"
	"sync/atomic"

	"hyperkv/persist/wal"
)

// A Log is one group's part of a Store. Safe for concurrent use.
type Log struct {
	store *Store
	group uint16

	// snapshotBytes is the size of the snapshot, once that was opened or saved. unfinishedBytes is that of one being written.
	snapshotBytes, unfinishedBytes atomic.Int64

	// Guarded by the store's lock.
	entryBytes int64
	first      uint64      // the index of places[0]
	places     []wal.Place // of the entries
	head       wal.Place   // of the record that has the vote; zero until the group has any record
	vote       []byte
	lapsed     bool
}

func (l *Log) end() uint64 { return l.first + uint64(len(l.places)) }

// Bounds are the indexes of the first and the last entry, both 0 if there is none.
func (l *Log) Bounds() (first, last uint64) {
	l.store.mu.Lock()
	defer l.store.mu.Unlock()
	if len(l.places) == 0 {
		return 0, 0
	}
	return l.first, l.end() - 1
}

// Entry returns an entry, which is the caller's; nil if the log does not have it.
func (l *Log) Entry(index uint64) ([]byte, error) {
	s := l.store
	s.reading.RLock()
	defer s.reading.RUnlock()
	s.mu.Lock()
	at := l.place(index)
	s.mu.Unlock()
	if at.LSN == 0 {
		return nil, nil
	}
	return s.read(at)
}

func (l *Log) place(index uint64) wal.Place {
	if index < l.first || index >= l.end() {
		return wal.Place{}
	}
	return l.places[index-l.first]
}

// Append puts entries at an index and behind it, in place of all from there on; without entries it only
// cuts. Where it would leave a gap, all before goes as well. When it returns, that survives the process.
func (l *Log) Append(index uint64, entries ...[]byte) error {
	return l.store.change(func() { l.append(index, entries) })
}

// Reset makes an entry the only one, in one step, as durably as Append.
func (l *Log) Reset(index uint64, entry []byte) error {
	return l.store.change(func() {
		l.keep(0, 0)
		l.append(index, [][]byte{entry})
	})
}

func (l *Log) append(index uint64, entries [][]byte) {
	if index < l.first || index > l.end() {
		l.keep(0, 0)
		l.first = index
	}
	l.keep(0, int(index-l.first))
	if len(entries) == 0 || l.head.LSN == 0 {
		l.recordHead()
	}
	for _, entry := range entries {
		l.places = append(l.places, wal.Place{})
		at := l.record(kindEntry, l.end()-1, entry)
		l.places[len(l.places)-1] = at
		l.countEntry(int64(at.Bytes))
	}
}

func (l *Log) countEntry(bytes int64) {
	l.entryBytes += bytes
	l.store.liveBytes.Add(bytes)
}

// keep forgets all places but those from one up to another.
func (l *Log) keep(from, to int) {
	for _, gone := range [][]wal.Place{l.places[:from], l.places[to:]} {
		for _, at := range gone {
			l.countEntry(-int64(at.Bytes))
		}
	}
	l.first, l.places = l.first+uint64(from), l.places[from:to]
}

// DropBefore forgets the entries before an index, but for the last of them that fit into spareBytes.
func (l *Log) DropBefore(index uint64, spareBytes int64) error {
	defer l.store.reclaimSoon()
	return l.store.change(func() {
		n := int(min(max(index, l.first), l.end()) - l.first)
		for ; n > 0 && spareBytes >= int64(l.places[n-1].Bytes); n-- {
			spareBytes -= int64(l.places[n-1].Bytes)
		}
		l.keep(n, len(l.places))
		l.recordHead()
	})
}

// Sync returns when all that was done before it survives a loss of power.
func (l *Log) Sync() error {
	l.store.awaitedSyncs.Add(1)
	return l.store.sync()
}

// Vote is what SetVote was given last.
func (l *Log) Vote() []byte {
	l.store.mu.Lock()
	defer l.store.mu.Unlock()
	return bytes.Clone(l.vote)
}

// SetVote replaces the vote, and syncs.
func (l *Log) SetVote(vote []byte) error {
	return l.changeHead(func() { l.vote = bytes.Clone(vote) })
}

// Lapsed says that entries may be lost which were appended and not synced. It stays so, over any number
// of starts, until ClearLapse.
func (l *Log) Lapsed() bool {
	l.store.mu.Lock()
	defer l.store.mu.Unlock()
	return l.lapsed
}

// ClearLapse says that nothing is missing any more, and syncs.
func (l *Log) ClearLapse() error { return l.changeHead(func() { l.lapsed = false }) }

func (l *Log) changeHead(change func()) error {
	err := l.store.change(func() {
		change()
		l.recordHead()
	})
	if err != nil {
		return err
	}
	return l.Sync()
}

// Erase forgets all but the vote of a group that the node has left, durably.
func (l *Log) Erase() error {
	o := &l.store.o
	if err := o.Disk.Remove(l.snapshotPath()); err == nil {
		o.Log.Info("removed the Raft snapshot of a former replica", "group", l.group, "file", l.snapshotPath())
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	l.snapshotBytes.Store(0)
	if err := o.Disk.SyncDir(o.Dir); err != nil {
		return err
	}
	first, last := l.Bounds()
	err := l.changeHead(func() {
		l.keep(0, 0)
		l.lapsed = false
	})
	if err == nil && last > 0 {
		o.Log.Info("removed the Raft log of a former replica", "group", l.group, "first_entry", first, "last_entry", last)
	}
	return err
}
