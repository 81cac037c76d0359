package group

import (
	"errors"

	"github.com/hashicorp/raft"
)

// A group that has lost its majority for good goes on from one replica, which is forced to be the only voter:
//
//  1. The replica raises its term above all that it has seen, and saves its ballot.
//  2. It appends and syncs a configuration with itself alone, and so will elect itself and commit its whole log.
//  3. It saves the epoch of the recovery in its ballot.
//
// After a crash before step 3 all is done again. After step 3 it never is: by then the group may have other voters, and a
// second forcing would split it. The state stays loaded throughout.
//
// All later members have incarnations from that epoch on, so the replica refuses requests of lower ones (Node.Handle).

var errNothingToForce = errors.New("the replica that is to recover the group has an empty log")

// Force makes the replica the only voter of its group, unless that was done for this epoch before, or the epoch is 0.
// Writes that only other replicas had are lost.
func (r *Replica) Force(epoch uint64) {
	if was := r.forced.Load(); was < epoch && r.forced.CompareAndSwap(was, epoch) {
		r.reopen.ring()
	}
}

// forceIfDue is called while no instance runs.
func (r *Replica) forceIfDue() error {
	b, epoch := &r.storage.ballot, r.forced.Load()
	if b.forced >= epoch {
		return nil
	}
	last := r.storage.last()
	if last.index == 0 {
		return errors.Join(r.Err(), errNothingToForce)
	}
	b.term = max(b.term, last.term) + 1
	b.save()
	alone := raft.EncodeConfiguration(configurationOf([]Member{{r.id, true}}))
	if err := r.storage.StoreLog(&raft.Log{Index: last.index + 1, Term: b.term, Type: raft.LogConfiguration, Data: alone}); err != nil {
		return err
	}
	b.forced = epoch
	b.save()
	r.Admit()
	r.logger.Warn("the replica recovers its group, as the only voter", "last_entry", last.index, "term", b.term)
	return r.Err()
}

// A Tail is how a log ends, and whose it is.
type Tail struct{ Incarnation, Term, Index uint64 }

// TailOf reads a log, whose replica may be running. Index is 0 for an empty one.
func TailOf(log Log) (Tail, error) {
	b, err := decodeBallot(log.Vote())
	for err == nil {
		_, index := log.Bounds()
		if index == 0 {
			break
		}
		var e *raft.Log
		if e, err = readEntry(log, index); e != nil { // or it has been cut meanwhile
			return Tail{b.incarnation, e.Term, index}, nil
		}
	}
	return Tail{}, err
}
