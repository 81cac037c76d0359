package raftlog

import (
	"maps"
	"slices"

	"hyperkv/persist/wal"
)

// preparingSyncs is from how many syncs a second on it pays to write each segment twice, which makes them quicker.
const preparingSyncs = 20

// preparingSegments is for how many segments the disk must have room, so that one is taken before it is needed.
const preparingSegments = 8

// The files may hold so many times what the groups still have, and so many segments more.
const (
	wasteFactor   = 2
	wasteSegments = 2
)

// tidy reclaims, and prepares the next segment.
func (s *Store) tidy() error {
	err := s.reclaim()
	if err == nil && s.awaitedSyncs.Swap(0) >= preparingSyncs && s.o.FreeBytes() >= preparingSegments*s.SegmentBytes() {
		_ = s.wal.Prepare() // a full disk is an error when the room is needed
	}
	return err
}

// reclaimSoon asks for reclaim ahead of the next tidy, since a second of writes can fill a small disk.
func (s *Store) reclaimSoon() {
	select {
	case s.dropped <- struct{}{}:
	default:
	}
}

// reclaim removes old segments while the files hold too much.
func (s *Store) reclaim() error {
	for began := s.wal.Appended(); ; {
		end := s.wal.SecondSegment()
		s.mu.Lock()
		most, logs := wasteFactor*s.Bytes()+wasteSegments*int64(s.o.SegmentBytes), slices.Collect(maps.Values(s.logs))
		s.mu.Unlock()
		if end == 0 || end > began || s.wal.Bytes() <= most {
			return nil
		}
		for _, l := range logs {
			if err := l.moveBehind(end); err != nil {
				return err
			}
		}
		if err := s.dropBefore(end); err != nil {
			return err
		}
	}
}

func (s *Store) dropBefore(lsn uint64) error {
	if err := s.sync(); err != nil {
		return err
	}
	s.reading.Lock()
	err := s.wal.DropBefore(lsn)
	s.reading.Unlock()
	if err != nil {
		return err
	}
	s.o.Log.Debug("removed segments of the Raft log whose entries are replaced or were moved", "folder", s.o.Dir, "before_record", lsn)
	return nil
}

// movesAtOnce bounds how many entries are looked at under the lock, and movesBytes how much is moved there.
const (
	movesAtOnce = 4096
	movesBytes  = 1 << 20
)

// A move is an entry on its way to the end of the files.
type move struct {
	index uint64
	from  wal.Place
	entry []byte
}

// moveBehind writes the records again that lie before an LSN and still count.
func (l *Log) moveBehind(lsn uint64) (err error) {
	for index, last := l.Bounds(); index <= last && err == nil; {
		var moves []move
		moves, index = l.movesBefore(lsn, index, min(last, index+movesAtOnce))
		for i := range moves {
			if moves[i].entry, err = l.store.read(moves[i].from); err != nil {
				return err
			}
		}
		err = l.store.change(func() {
			if l.head.LSN != 0 && l.head.LSN < lsn {
				l.recordHead()
			}
			for _, m := range moves {
				if l.place(m.index) == m.from {
					l.places[m.index-l.first] = l.record(kindEntry, m.index, m.entry)
				}
			}
		})
	}
	return err
}

// movesBefore finds entries from index to last that lie before an LSN, and says where to go on.
func (l *Log) movesBefore(lsn, index, last uint64) (moves []move, next uint64) {
	l.store.mu.Lock()
	defer l.store.mu.Unlock()
	for bytes := 0; index <= last && bytes < movesBytes; index++ {
		if at := l.place(index); at.LSN != 0 && at.LSN < lsn {
			moves = append(moves, move{index: index, from: at})
			bytes += int(at.Bytes)
		}
	}
	return moves, index
}
