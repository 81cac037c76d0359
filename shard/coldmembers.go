package shard

import (
	"bytes"

	"hyperkv/shard/keyspace"
)

// A collection whose members expire is demoted like any other, however soon the first of them does: any number of
// collections may be about to. Its stub keeps that first deadline. When the deadline has passed:
//
//  1. The keeper meets the stub, and has it fetched on another goroutine, with the next few stubs that are due.
//  2. A value that is due is not demoted, so the next slice of expiry finds it in memory, and removes the members.
//  3. A value that cannot be read comes up again later, so that it holds up no other.

const (
	// memberRetryMillis is after how long a value that could not be read is tried again.
	memberRetryMillis = 10_000
	// dueBytesParts is the part of the limit that one fetch loads, unless its first value is larger.
	dueBytesParts = 64
)

// fetchDueMembers is step 1. A shard has one such fetch at a time.
func (s *Shard) fetchDueMembers(number int, db *keyspace.DB, now int64) {
	if s.disk.fetchesMembers {
		return
	}
	var due []Need
	limit := s.set.limit.Load().Bytes
	left := limit / dueBytesParts / int64(len(s.set.Shards))
	add := func(e keyspace.Entry) {
		due, left = append(due, Need{number, bytes.Clone(e.Key()), e.Hash()}), left-int64(e.ValueBytes())
	}
	first := db.NextMemberDue(now)
	add(first)
	db.EachMemberDue(now, func(e keyspace.Entry) {
		if e.IsStub() && e != first && (limit == 0 || int64(e.ValueBytes()) <= left) {
			add(e)
		}
	})
	s.disk.fetchesMembers = s.set.disk.Load().background.start(func() { s.loadDueMembers(due) })
}

// loadDueMembers holds no turn while it reads.
func (s *Shard) loadDueMembers(due []Need) {
	needs := make(Needs, len(s.set.Shards))
	needs[s.Index] = due
	s.set.AwaitRoom()
	lease, _ := s.set.Fetch(needs, false)
	s.Do(func() {
		now := s.set.Now()
		s.eachStub(due, func(_ int, e keyspace.Entry) {
			if at := e.MemberDeadline(); at != 0 && at <= now {
				e.DB().PostponeMembers(e, now+memberRetryMillis)
			}
		})
		s.disk.fetchesMembers = false
		s.expiry.arm(s, now)
	})
	lease.End()
}

// showIfReadable shows the collection of a stub, which is read while the shard waits. The Backend reports a failure.
func (s *Shard) showIfReadable(bench *Bench, stub keyspace.Entry, visit func(*Collection)) {
	s.disk.counts.readUnderTurn.Add(1)
	if value, err := s.set.disk.Load().ReadValue(tagOf(stub).address()); err == nil {
		_ = bench.Show(new(StubOf(stub)), value, func(_ keyspace.Entry, v *Collection) { visit(v) })
	}
}
