package raftlog

import (
	"fmt"
	"syscall"
)

// Only a snapshot shortens the log. So the store claims SnapshotRoom in the account of its volume, and a snapshot that does not fit
// fails before it has taken the log's last room.
//
// A change that finds no room fails, but the store goes on: the record stays in memory, and is written with the next change or sync that
// finds room. Whoever has made that change must not rely on its group's log before a Sync has succeeded.

// roomCheckBytes is how much of a snapshot is written between two looks at the free space.
const roomCheckBytes = 1 << 20

var errNoRoom = fmt.Errorf("%w, except for the Raft log", syscall.ENOSPC)

// SnapshotRoom estimates the free space that any group needs to complete its next snapshot beside its last. That includes
// what all snapshots will grow by, because the log's files shrink only later.
func (s *Store) SnapshotRoom() (bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var growth, unfinished int64
	for _, l := range s.logs {
		bytes, unfinished = max(bytes, l.snapshotBytes.Load()+l.entryBytes), unfinished+l.unfinishedBytes.Load()
		growth += l.entryBytes
	}
	return max(bytes+growth-unfinished, 0)
}

// logRoom returns the free space that a snapshot which begins now leaves to the log. It is at most half of what is free, so
// that a small snapshot can replace a large one on a nearly full disk.
func (s *Store) logRoom() int64 {
	return min(2*int64(s.o.SegmentBytes)+roomCheckBytes, s.o.FreeBytes()/2)
}

// FileBytes returns what the records in the log's segments take, superfluous or not, and what the snapshots take.
func (s *Store) FileBytes() (logBytes, snapshotBytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.logs {
		snapshotBytes += l.snapshotBytes.Load()
	}
	return s.wal.Bytes(), snapshotBytes
}

// SegmentBytes is how much disk space the log takes at a time, at most.
func (s *Store) SegmentBytes() int64 { return int64(s.o.SegmentBytes) }

// WritableBytes is how much more the log can record, given so much free space.
func (s *Store) WritableBytes(freeBytes int64) int64 {
	return s.wal.UnusedBytes() + max(freeBytes, 0)/s.SegmentBytes()*s.SegmentBytes()
}
