package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"hyperkv/internal/watchdog"
)

// A replica falls silent while a write takes longer than writeSlow, and stops when the process has run for writeHung.
const (
	writeSlow = 2 * time.Second
	writeHung = 10 * time.Second
)

var (
	errHungDisk = fmt.Errorf("a write to the log has not ended in %v", writeHung)
	errDiverged = errors.New("the group has lost entries that this replica has applied: remove the replica, and add a new one")
)

// storage is a Log as Raft wants it. An error of the log stops the replica, and is kept from Raft where that
// would panic. One goroutine at a time writes, any may read.
type storage struct {
	replica *Replica
	log     Log
	ballot  ballot
	recent  recent

	// writingSince is of Raft's writes, and droppingSince of the proposer's. Each is nil between two.
	writingSince, droppingSince atomic.Pointer[time.Time]
	lastRecord                  atomic.Pointer[byte] // the beginning of the last one that Raft has brought
}

func openStorage(r *Replica) (*storage, error) {
	s := &storage{replica: r, log: r.o.Log, recent: recent{nodeBytes: &r.node.recentBytes}}
	context.AfterFunc(r.ctx, s.recent.detach)
	if err := s.ballot.load(s); err != nil {
		return nil, err
	}
	if _, last := s.log.Bounds(); last > 0 || len(r.o.Founders) == 0 {
		return s, nil
	}
	members, err := foundingMembers(r.id, r.o.Founders)
	if err != nil {
		return nil, err
	}
	s.ballot.term = max(s.ballot.term, 1)
	s.ballot.save()
	return s, s.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(configurationOf(members))})
}

func (s *storage) write(change func() error) error { return s.watch(&s.writingSince, change) }

// dropBefore is Log.DropBefore. It is watched too, since the proposer gives Raft nothing to write meanwhile.
func (s *storage) dropBefore(index uint64, spareBytes int64) {
	_ = s.watch(&s.droppingSince, func() error { return s.log.DropBefore(index, spareBytes) }) // an error stops the replica
	first, _ := s.log.Bounds()
	s.recent.dropBefore(cmp.Or(first, index))
}

// watch watches over a change of the log.
func (s *storage) watch(since *atomic.Pointer[time.Time], change func() error) error {
	r := s.replica
	if r.ctx.Err() != nil {
		return r.Err()
	}
	began := time.Now()
	since.Store(&began)
	defer r.stalls.wrote(began, r.timeout)
	defer since.Store(nil)
	defer watchdog.Start(writeHung, func() { r.stop(errHungDisk) }).Stop()
	return r.stopFor(change())
}

// stopFor stops the replica if err is an error, and returns it.
func (r *Replica) stopFor(err error) error {
	if err != nil {
		r.stop(err)
	}
	return err
}

// busySince is when the oldest change of the log has begun that is under way, nil if there is none.
func (s *storage) busySince() *time.Time {
	writing, dropping := s.writingSince.Load(), s.droppingSince.Load()
	if writing == nil || dropping != nil && dropping.Before(*writing) {
		return dropping
	}
	return writing
}

func (s *storage) slow() bool {
	since := s.busySince()
	return since != nil && time.Since(*since) > writeSlow
}

// entry returns nil if the log does not have it, or if the replica has stopped for it. It is not to be changed.
func (s *storage) entry(index uint64) *raft.Log {
	if e := s.recent.get(index); e != nil {
		return e
	}
	e, err := readEntry(s.log, index)
	_ = s.replica.stopFor(err) // e is nil then
	return e
}

// readEntry returns nil if the log does not have the entry, and with an error.
func readEntry(log Log, index uint64) (*raft.Log, error) {
	p, err := log.Entry(index)
	if err != nil || p == nil {
		return nil, err
	}
	d := newDecoder(p)
	e := d.entry(index)
	if err := d.result("an entry of the log"); err != nil {
		return nil, err
	}
	return e, nil
}

func (s *storage) has(at mark) bool {
	e := s.entry(at.index)
	return e != nil && e.Term == at.term
}

// last is the mark of the last entry; zero if there is none, or if the replica has stopped.
func (s *storage) last() mark {
	for {
		_, index := s.log.Bounds()
		if index == 0 || s.replica.ctx.Err() != nil {
			return mark{}
		}
		if e := s.entry(index); e != nil { // or it has been cut meanwhile
			return mark{index, e.Term}
		}
	}
}

// reset leaves only an empty entry in the log, which stands for a snapshot. It is never sent, since the one
// before it is not there.
func (s *storage) reset(at mark) error {
	s.recent.put(0, nil)
	return s.write(func() error {
		return errors.Join(s.log.Reset(at.index, appendEntry(nil, &raft.Log{Term: at.term, Type: raft.LogNoop})), s.log.Sync())
	})
}

func (s *storage) FirstIndex() (uint64, error) {
	first, _ := s.log.Bounds()
	return first, nil
}

func (s *storage) LastIndex() (uint64, error) {
	_, last := s.log.Bounds()
	return last, nil
}

func (s *storage) GetLog(index uint64, to *raft.Log) error {
	switch e := s.entry(index); {
	case e != nil:
		*to = *e
	case s.replica.ctx.Err() != nil:
		*to = raft.Log{Index: index, Type: raft.LogNoop}
	default:
		return raft.ErrLogNotFound
	}
	return nil
}

func (s *storage) StoreLog(e *raft.Log) error { return s.StoreLogs([]*raft.Log{e}) }

func (s *storage) StoreLogs(entries []*raft.Log) error {
	encoded := make([][]byte, len(entries))
	for i, e := range entries {
		if e.Type == raft.LogCommand && len(e.Data) > 0 {
			s.lastRecord.Store(&e.Data[0])
		}
		encoded[i] = appendEntry(make([]byte, 0, headerBytesMax+len(e.Data)), e)
	}
	lax := s.replica.o.Lax != nil && s.replica.o.Lax()
	s.ballot.setLax(lax)
	// A replica that has forgotten entries must still know whom to ask for them.
	sync := !lax || slices.ContainsFunc(entries, func(e *raft.Log) bool { return e.Type == raft.LogConfiguration })
	s.recent.put(entries[0].Index, entries)
	if c := s.replica.leaderContacts(); c != nil {
		defer c.noteStored(entries)
	}
	return s.write(func() error {
		if err := s.log.Append(entries[0].Index, encoded...); err != nil || !sync {
			return err
		}
		return s.log.Sync()
	})
}

// DeleteRange is only called for the end of the log, since Raft takes no snapshots. StoreLogs follows at the
// same index, and cuts in one step with its first entry.
func (s *storage) DeleteRange(from, _ uint64) error {
	if from <= s.replica.committed.Load() {
		return s.replica.stopFor(errDiverged)
	}
	return nil
}
