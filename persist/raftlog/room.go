package raftlog

import (
	"fmt"
	"syscall"

	"hyperkv/internal/diskspace"
)

// Only a snapshot shortens the log, and a log without room ends the node. So other users of the disk leave SnapshotRoom,
// and a snapshot that does not fit fails before it has taken the log's last room.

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
	return min(2*int64(s.o.SegmentBytes)+roomCheckBytes, diskspace.Free(s.o.Dir)/2)
}
