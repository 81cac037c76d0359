package raftlog

import "hyperkv/persist/wal"

// A Reader reads the logs of a store that is not open, and changes nothing. It belongs to one goroutine.
type Reader struct {
	store  *Store
	groups map[uint16]*replayed
	damage map[uint16]error
}

// OpenReader reads all records of a store, and fails at the first damaged one. The caller closes the Reader.
func OpenReader(o Options) (*Reader, error) {
	s := &Store{o: o, logs: map[uint16]*Log{}}
	left, err := s.readBoot()
	if err != nil {
		return nil, err
	}
	var at wal.Place
	r := &Reader{store: s, groups: map[uint16]*replayed{}, damage: map[uint16]error{}}
	options := wal.Options{
		Disk: o.Disk, Dir: o.Dir, Identity: o.Identity, Begun: left.begun, Durable: left.durable, Found: func(p wal.Place) { at = p },
	}
	if !left.unstaged {
		options.StagingName = StagingFile
	}
	_, err = wal.Check(options, func(record wal.Record) error {
		if r.groups[record.Group] == nil {
			r.groups[record.Group] = &replayed{log: s.Log(record.Group), places: map[uint64]wal.Place{}}
		}
		return r.groups[record.Group].take(record, at)
	}, nil)
	if err == nil {
		s.checked, err = wal.OpenReader(options)
	}
	if err != nil {
		return nil, err
	}
	for number, g := range r.groups {
		r.damage[number] = g.finish()
	}
	return r, nil
}

// Log returns the log of a group, which may only be read, or what the log lacks. An unknown group has an empty log.
func (r *Reader) Log(group uint16) (*Log, error) { return r.store.Log(group), r.damage[group] }

// Close ends the use of the Reader and its logs.
func (r *Reader) Close() { r.store.checked.Close() }
