package raftlog

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"hyperkv/persist/wal"
)

// A Summary is what a group has in a store.
type Summary struct {
	Group         uint16
	First, Last   uint64 // see Log.Bounds
	SnapshotBytes int64
}

// Check reads all entries and snapshots of a store that is not open, up to the first damage. It changes nothing.
func Check(o Options) (all []Summary, err error) {
	s := &Store{o: o, logs: map[uint16]*Log{}}
	left, err := s.readBoot()
	if err != nil {
		return nil, err
	}
	var at wal.Place
	groups := map[uint16]*replayed{}
	_, err = wal.Check(wal.Options{
		Disk: o.Disk, Dir: o.Dir, Identity: o.Identity, Begun: left.begun, Durable: left.durable, Found: func(p wal.Place) { at = p },
	}, func(r wal.Record) error {
		if groups[r.Group] == nil {
			groups[r.Group] = &replayed{log: s.Log(r.Group), places: map[uint64]wal.Place{}}
		}
		return groups[r.Group].take(r, at)
	}, nil)
	if err != nil {
		return nil, err
	}
	for _, number := range slices.Sorted(maps.Keys(groups)) {
		summary, err := groups[number].summary()
		if err != nil {
			return all, fmt.Errorf("group %d: %w", number, err)
		}
		all = append(all, summary)
	}
	return all, nil
}

func (r *replayed) summary() (s Summary, err error) {
	if err := r.finish(); err != nil {
		return s, err
	}
	s.Group = r.log.group
	s.First, s.Last = r.log.Bounds()
	_, body, err := r.log.OpenSnapshot()
	if body == nil {
		return s, err
	}
	s.SnapshotBytes, err = io.Copy(io.Discard, body)
	return s, errors.Join(err, body.Close())
}
