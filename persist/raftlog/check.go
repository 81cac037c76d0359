package raftlog

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
)

// A Summary is what a group has in a store.
type Summary struct {
	Group         uint16
	First, Last   uint64 // see Log.Bounds
	SnapshotBytes int64
}

// Check reads all entries and snapshots of a store that is not open, up to the first damage, and changes nothing.
// Check calls visit for each group that is intact. The Log may only be read, and only until visit
// returns. An error of visit ends the check.
func Check(o Options, visit func(Summary, *Log) error) error {
	r, err := OpenReader(o)
	if err != nil {
		return err
	}
	defer r.Close()
	for _, number := range slices.Sorted(maps.Keys(r.groups)) {
		log, err := r.Log(number)
		var summary Summary
		if err == nil {
			summary, err = summarize(log)
		}
		if err == nil {
			err = visit(summary, log)
		}
		if err != nil {
			return fmt.Errorf("group %d: %w", number, err)
		}
	}
	return nil
}

func summarize(log *Log) (s Summary, err error) {
	s.Group = log.group
	s.First, s.Last = log.Bounds()
	_, body, err := log.OpenSnapshot()
	if body == nil {
		return s, err
	}
	s.SnapshotBytes, err = io.Copy(io.Discard, body)
	return s, errors.Join(err, body.Close())
}
