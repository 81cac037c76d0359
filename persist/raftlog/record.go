package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"

	"hyperkv/persist/wal"
)

// The payloads of records, little endian. The group has the indexes from first up to, and without, end.
//
//	entry   first 8 │ end 8 │ index 8 │ the entry
//	head    first 8 │ end 8 │ flags 8 │ the vote
//
// The kinds are not those of a journal. Another format takes other kinds.
const (
	kindEntry = wal.KindFirst + 16 + iota
	kindHead

	prefixBytes = 24
	flagLapsed  = 1
)

var errFormat = errors.New("not a record of a Raft log that this HyperKV knows: start the one that wrote it")

// record appends a record with the bounds as they are. The caller holds the store's lock.
func (l *Log) record(kind wal.Kind, word uint64, rest []byte) wal.Place {
	var prefix [prefixBytes]byte
	binary.LittleEndian.PutUint64(prefix[:], l.first)
	binary.LittleEndian.PutUint64(prefix[8:], l.end())
	binary.LittleEndian.PutUint64(prefix[16:], word)
	return l.store.wal.AppendPlaced(kind, l.group, prefix[:], rest)
}

func (l *Log) recordHead() {
	var flags uint64
	if l.lapsed {
		flags = flagLapsed
	}
	l.head = l.record(kindHead, flags, l.vote)
}

// replayed is a Log while its records are read.
type replayed struct {
	log    *Log
	end    uint64
	places map[uint64]wal.Place
}

func (r *replayed) take(record wal.Record, at wal.Place) error {
	p, l := record.Payload, r.log
	if len(p) < prefixBytes {
		return errFormat
	}
	l.first, r.end = binary.LittleEndian.Uint64(p), binary.LittleEndian.Uint64(p[8:])
	switch word := binary.LittleEndian.Uint64(p[16:]); {
	case record.Kind == kindEntry:
		r.places[word] = at
	case record.Kind == kindHead && word&^flagLapsed == 0:
		l.head, l.lapsed, l.vote = at, word == flagLapsed, append([]byte(nil), p[prefixBytes:]...)
	default:
		return errFormat
	}
	return nil
}

func (r *replayed) finish() error {
	l := r.log
	if l.head.LSN == 0 {
		return fmt.Errorf("the vote of group %d is missing: a segment has been removed", l.group)
	}
	for index := l.first; index < r.end; index++ {
		at, ok := r.places[index]
		if !ok {
			return fmt.Errorf("entry %d of group %d is missing: a segment has been removed", index, l.group)
		}
		l.places = append(l.places, at)
		l.countEntry(int64(at.Bytes))
	}
	return nil
}
