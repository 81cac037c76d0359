package shard

import (
	"bytes"
	"math"

	"hyperkv/internal/accounts"
	"hyperkv/internal/clock"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A collection whose members expire is demoted like any other, however soon the first of them does: any number of
// collections may be about to. Its stub keeps that first deadline. When the deadline has passed:
//
//  1. The keeper meets the stub, or a paged value, and has it fetched on another goroutine, with the next few stubs that are due.
//     Of a value that can be paged, one fetch brings only the leaves of the first fetchedMembersMax members.
//  2. That goroutine removes the members while its lease keeps the values in memory. The keeper could not be left to do so:
//     among equal deadlines a loaded value may come behind all stubs. The next fetch waits for room, like any writer.
//  3. A value that cannot be read comes up again later, so that it holds up no other.
//  4. Once a checkpoint has the changed values, a later fetch demotes them. No client has asked for them, so they are to
//     displace no hot values.

const (
	// memberRetryMillis is after how long a value that could not be read is tried again.
	memberRetryMillis = 10_000
	fetchedMembersMax = 16 * memberBatch
)

// fetchDueMembers is step 1. A shard has one such fetch at a time.
func (s *Shard) fetchDueMembers(number int, db *keyspace.DB, now int64) {
	if s.disk.fetchesMembers {
		return
	}
	var due []Need
	limit := s.set.limit.Load().Bytes
	left := accounts.ExpiringLoad.Of(limit) / int64(len(s.set.Shards)) // unless the first value is larger
	add := func(e keyspace.Entry) {
		members := &Portion{Of: e.Type(), Select: func(s *object.Selector, _ [][]byte) { s.Due(now, fetchedMembersMax) }}
		due, left = append(due, Need{Database: number, Key: bytes.Clone(e.Key()), Hash: e.Hash(), portion: members}), left-wholeBytes(e)
	}
	first := db.NextMemberDue(now)
	add(first)
	db.EachMemberDue(now, func(e keyspace.Entry) {
		if OnDisk(e) && e != first && (limit == 0 || wholeBytes(e) <= left) {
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
	for progress := (expiryProgress{left: due}); len(progress.left) > 0; {
		s.Do(func() {
			s.expireFetched(&progress)
			s.settleUnit()
			serveReady(s.set.Shards[s.Index : s.Index+1])
		})
	}
	s.Do(func() {
		now := s.dueMillis()
		s.eachNeeded(due, func(_ int, e keyspace.Entry) {
			if at := e.MemberDeadline(); at != 0 && at <= now && e.IsStub() {
				e.DB().PostponeMembers(e, now+memberRetryMillis)
			}
		})
		s.demoteExpired(due)
		s.disk.fetchesMembers = false
		s.expiry.arm(s, now)
	})
	lease.End()
}

// An expiryProgress is how far step 2 has come.
type expiryProgress struct {
	left []Need
	// pagedMembers is how many members the first of those has lost, if it is paged.
	pagedMembers int
}

// expireFetched is one slice of step 2.
func (s *Shard) expireFetched(p *expiryProgress) {
	if s.role.follows.Load() || !s.set.expiresActively() {
		p.left = nil
	}
	now, start := s.dueMillis(), clock.Monotonic()
	for len(p.left) > 0 && clock.Monotonic()-start <= expireSliceNanos {
		if !s.expireBatchOf(p, now) {
			p.left, p.pagedMembers = p.left[1:], 0
		}
	}
}

// expireBatchOf removes some members of the first collection that is left, and reports whether that may have more for this fetch.
func (s *Shard) expireBatchOf(p *expiryProgress, now int64) (more bool) {
	n := p.left[0]
	e := s.dueInMemory(n, now)
	if !e.Exists() || p.pagedMembers >= fetchedMembersMax {
		return false
	}
	v := Collection{Value: e.DB().Value(n.Hash, e), shard: s, database: n.Database, hash: n.Hash, key: n.Key}
	if v.attachPaging(); v.IsPaged() {
		defer s.disk.leaves.endCommand()
		p.pagedMembers += memberBatch
		if g := v.paging; CatchReadFailure(func() error { v.Select(func(s *object.Selector) { s.Due(now, memberBatch) }); return nil }) != nil {
			g.unreadable = true
			return false
		}
	}
	s.expireMembers(nil, &v, now, memberBatch)
	return true
}

// An expiredBatch is the collections of one fetch, whose members were removed while setDisk.lastNumber was number.
type expiredBatch struct {
	needs  []Need
	number uint64
}

// demoteExpired is step 4 for the earlier fetches, and notes the collections of this one.
func (s *Shard) demoteExpired(due []Need) {
	d, shared := s.disk, s.set.disk.Load()
	for ; len(d.expired) > 0 && d.expired[0].number < shared.written.Load(); d.expired = d.expired[1:] {
		for _, n := range d.expired[0].needs {
			if db := s.database(n.Database); db != nil {
				if e := db.Find(n.Hash, n.Key); e.Exists() && s.mayDemote(n.Database, e) {
					s.demote(n.Database, n.Hash, e)
				}
			}
		}
		d.expired[0] = expiredBatch{}
	}
	if s.set.Evicts() && d.changedBytes > 0 { // without a change, no checkpoint may come to end the batch
		d.expired = append(d.expired, expiredBatch{due, shared.lastNumber})
	}
}

// dueInMemory returns a collection that is loaded and has members to be removed now, or else the zero Entry.
func (s *Shard) dueInMemory(n Need, now int64) keyspace.Entry {
	if db := s.database(n.Database); db != nil {
		e := db.Find(n.Hash, n.Key)
		if e.Exists() && !e.IsStub() && e.MemberDeadline() != 0 && e.MemberDeadline() <= now && !s.spares(n.Key) {
			return e
		}
	}
	return keyspace.Entry{}
}

// showIfReadable shows a collection that is OnDisk, which is read while the shard waits. The Backend reports a failure.
func (s *Shard) showIfReadable(bench *Bench, e keyspace.Entry, visit func(*Collection)) {
	d := s.set.disk.Load()
	s.disk.counts.readUnderTurn.Add(1)
	stub := s.set.stubOf(e, d.written.Load(), math.MaxInt64, shelveInMemory)
	if value, err := d.ReadValue(stub.Address); err == nil {
		_ = bench.Show(&stub, value, func(_ keyspace.Entry, v *Collection) { visit(v) })
	}
}
