package shard

import (
	"bytes"
	"math"
	"sync/atomic"
	"time"

	"hyperkv/internal/clock"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// expiry deletes the keys of one shard when their time has come: exactly then,
// not when somebody happens to pass by. The databases keep their deadlines in
// order; the keeper sleeps until the first of them and then runs slices, each
// short enough that no client notices. Owned by the turn but for its atomics.
type expiry struct {
	Node
	// databases are those that had deadlines when they were last published.
	databases databaseSet
	// lagMillis is that of SetExpiryLag.
	lagMillis int64
	// armed is the time the keeper will act at, in milliseconds since the
	// epoch. Written under the turn, read by the keeper.
	armed atomic.Int64
	// posted says that a slice is in the mailbox or running.
	posted atomic.Bool
	// deferred says that a slice has found expiry switched off or held, and that no slice has come to
	// its end since. Written under the turn, read by anyone.
	deferred atomic.Bool
	// longest is how long the longest slice held the turn, in nanoseconds. Written
	// under the turn, read by anyone.
	longest atomic.Int64
}

const (
	never = math.MaxInt64
	// expireSliceNanos is how long one slice may hold the turn.
	expireSliceNanos = 200_000
	// Defaults of Options.
	expiryIntervalDefault = time.Second
	expiryBatchDefault    = 100
	// expireRetryMillis is when to look again while expiry is switched off.
	expireRetryMillis = 100
	// expireCrowdedMillis is the same while expiry waits for a checkpoint.
	expireCrowdedMillis = 10
	// followerRetryMillis is the same for a shard that follows. With never, each new deadline would wake its keeper.
	followerRetryMillis = 10_000
)

func (x *expiry) init() { x.armed.Store(never) }

// arm makes sure that the keeper acts at the given time or earlier.
func (x *expiry) arm(s *Shard, at int64) {
	if at < x.armed.Load() {
		x.armed.Store(at)
		s.wakeKeeper()
	}
}

// SetExpiryLag keeps keys and members in place, absent to readers, for so long after their deadlines. Only writes remove them
// earlier. Owned by the turn.
func (s *Shard) SetExpiryLag(millis int64) {
	if millis < s.expiry.lagMillis {
		s.expiry.arm(s, s.set.Now())
	}
	s.expiry.lagMillis = millis
}

// ExpiryLag is that of SetExpiryLag. Owned by the turn.
func (s *Shard) ExpiryLag() (millis int64) { return s.expiry.lagMillis }

// dueMillis is the time up to which the keeper removes keys and members.
func (s *Shard) dueMillis() int64 { return s.set.Now() - s.expiry.lagMillis }

// RunOn implements Job: one slice.
func (x *expiry) RunOn(s *Shard) {
	start := clock.Monotonic()
	next := s.expireSlice()
	s.settleUnit()
	serveReady(s.set.Shards[s.Index : s.Index+1])
	if took := clock.Monotonic() - start; took > x.longest.Load() {
		x.longest.Store(took)
	}
	x.posted.Store(false)
	x.armed.Store(next)
	s.wakeKeeper()
}

// noteDeadlines records whether a database that has changed has keys or members that expire.
func (s *Shard) noteDeadlines(number int) {
	db := s.databases[number]
	s.expiry.databases.put(number, db != nil && (db.Volatile() != 0 || db.WithMembers() != 0))
}

// expireSlice removes keys and members whose time has come for about expireSliceNanos and
// returns when to go on.
func (s *Shard) expireSlice() int64 {
	if s.role.follows.Load() {
		return s.set.Now() + followerRetryMillis
	}
	now := s.set.Now()
	if !s.set.expiresActively() {
		s.expiry.deferred.Store(true)
		return now + expireRetryMillis
	}
	if s.set.CopiesTooManyPages() {
		return now + expireCrowdedMillis
	}
	next, due := int64(never), now-s.expiry.lagMillis
	start := clock.Monotonic()
	removed := 0
	for number := range s.stats.touched.all { // earlier in this turn, and not published yet
		s.noteDeadlines(number)
	}
	for number := range s.expiry.databases.all {
		s.steps.databases++
		db := s.databases[number]
		for db.Volatile() != 0 {
			e, more := db.NextDue(due)
			if !more {
				break
			}
			if e.Exists() {
				if s.spares(e.Key()) {
					return now + expireRetryMillis
				}
				s.expire(number, Hash(e.Key()), e, now, nil)
				removed++
			}
			if (!e.Exists() || removed%s.set.expiryBatch == 0) && clock.Monotonic()-start > expireSliceNanos {
				s.set.LongAhead()
				return now
			}
		}
		if at, ok := db.NextDeadline(); ok && at < next {
			next = at
		}
		if db.WithMembers() == 0 {
			continue
		}
		if more, spared := s.expireDueMembers(number, db, due, start); spared {
			return now + expireRetryMillis
		} else if more {
			s.set.LongAhead()
			return now
		}
		if at, ok := db.NextMemberDeadline(); ok && at < next {
			next = at
		}
	}
	s.expiry.deferred.Store(false)
	return min(next, never-s.expiry.lagMillis) + s.expiry.lagMillis
}

func (set *Set) expiresActively() bool { return set.ActiveExpiry.Load() && set.ExpiryHeld.Load() <= 0 }

// ExpireDue returns when everything is gone whose time has come, as far as it may go at
// present. It is for those who move the clock and then look; the keepers need nobody to
// call it. Nobody may call it who holds a turn.
func (set *Set) ExpireDue() {
	for _, s := range set.Shards {
		if s.expiry.armed.Load() > set.Now() && !s.mayResumeExpiry() {
			continue // who has the turn may keep it for long
		}
		s.enterAfterExpiry()
		if s.mayResumeExpiry() {
			s.expiry.arm(s, set.Now())
			s.Exit()
			s.enterAfterExpiry()
		}
		s.Exit()
	}
}

// mayResumeExpiry reports whether the keeper waits to repeat a deferred slice that could run now.
func (s *Shard) mayResumeExpiry() bool { return s.expiry.deferred.Load() && s.set.expiresActively() }

// enterAfterExpiry takes the turn once no slice is due. A slice that runs elsewhere is over, and counted, by then.
func (s *Shard) enterAfterExpiry() {
	for s.expiry.armed.Load() <= s.set.Now() || !s.Enter() {
		s.postExpiry()
		giveWay()
	}
}

// holdsExpiry says that what a call finds past its deadline stays in place. A write that runs though expiry is
// held removes it: nothing has expired for whoever repeats that write.
func (s *Shard) holdsExpiry(c *Call) bool {
	writes := s.set.hooks.Writes
	return s.role.follows.Load() || (s.set.ExpiryHeld.Load() > 0 || s.expiry.lagMillis > 0) && (writes == nil || !writes(c.Command))
}

// expireFound removes a key that a command has found past its deadline.
func (s *Shard) expireFound(c *Call, database int, hash uint64, e keyspace.Entry) {
	if s.holdsExpiry(c) || s.spares(e.Key()) {
		return
	}
	s.expire(database, hash, e, s.set.Now(), c)
}

// expire removes a key; c is the call that met it, nil for the keeper.
func (s *Shard) expire(database int, hash uint64, e keyspace.Entry, now int64, c *Call) {
	s.stats.expired(now - e.Deadline())
	if s.undoes() {
		s.apart(e.DB(), hash, e.Key(), func() bool { return s.removeExpired(database, hash, e, c) })
		return
	}
	s.removeExpired(database, hash, e, c)
}

func (s *Shard) removeExpired(database int, hash uint64, e keyspace.Entry, c *Call) (dropped bool) {
	key := e.Key()
	s.emitDelete(c, database, key)
	s.event(c, database, EventExpired, "expired", key)
	s.apply(database, hash, &mutation{op: opExpire, key: key, entry: e}, 0)
	return true
}

// LongestExpirySlice is how many nanoseconds expiry has held a shard at most. Safe
// for concurrent use.
func (set *Set) LongestExpirySlice() (nanos int64) {
	for _, s := range set.Shards {
		nanos = max(nanos, s.expiry.longest.Load())
	}
	return nanos
}

// Members of collections expire like keys: the databases keep the collections in
// the order in which their first member does, and the keeper removes members when
// their time has come, or a command that meets one before. What is left of it is
// an HDEL or SREM in the record, and an event.

// memberBatch is how many members of one collection the keeper removes before it
// looks at the clock; one takes about a microsecond.
const memberBatch = 64

// expireDueMembers removes members of a database's collections whose time has
// come; start is when the slice began. more is true when there was no time for all, and spared
// when the next has to stay for now.
func (s *Shard) expireDueMembers(number int, db *keyspace.DB, now, start int64) (more, spared bool) {
	for {
		e := db.NextMemberDue(now)
		if !e.Exists() || s.spares(e.Key()) {
			return false, e.Exists()
		}
		if g := pagingOf(e); g != nil && g.unreadable { // only a stub can be put off
			if !s.isStored(number, e) {
				return false, true
			}
			s.demote(number, e.Hash(), e)
			continue
		}
		if OnDisk(e) {
			s.fetchDueMembers(number, db, now)
			return false, true
		}
		key := bytes.Clone(e.Key())
		hash := Hash(key)
		v := Collection{Value: db.Value(hash, e), shard: s, database: number, hash: hash, key: key}
		s.expireMembers(nil, &v, now, memberBatch)
		if clock.Monotonic()-start > expireSliceNanos {
			return db.NextMemberDue(now).Exists(), false
		}
	}
}

// expireMembers removes up to budget members whose time has come; c is the call
// that met them, nil for the keeper. It tells whether the key went with the last.
func (s *Shard) expireMembers(c *Call, v *Collection, now int64, budget int) (dropped bool) {
	var gone [][]byte
	left := object.ExpireMembers(v, v.Type(), now, budget, func(member object.Element) {
		gone = append(gone, member.Append(nil))
	})
	return s.membersExpired(c, v, gone, left)
}

// membersExpired tells everybody that members of a collection have been removed
// because their time had come, and removes the key if none is left.
func (s *Shard) membersExpired(c *Call, v *Collection, gone [][]byte, left int) (dropped bool) {
	if len(gone) == 0 {
		return false
	}
	s.stats.membersExpired(len(gone))
	expiry := v.Type().Layout().Expiry
	if s.set.effects != nil {
		s.emit(c, v.database, append([][]byte{expiry.Command, v.key}, gone...))
	}
	if left == 0 {
		s.apply(v.database, v.hash, &mutation{op: opDelete, key: v.key, entry: v.Entry()}, 0)
	}
	s.memberEvent(c, v.database, EventClass(expiry.EventClass), expiry.Event, v.key, gone)
	if left == 0 {
		s.event(c, v.database, EventGeneric, "del", v.key)
	}
	return left == 0
}

// ExpireMembers removes members that a command has found past their deadline, as
// far as they are there, and tells whether the key went with the last of them. It
// is not the command that changes the collection by it. Views of the collection
// are no longer valid.
func (d DB) ExpireMembers(v *Collection, members ...[]byte) (dropped bool) {
	return d.asExpiry(v, func(s *object.Selector) { s.Change(members, 1) }, func(s *Shard) bool {
		var gone [][]byte
		left := 1
		for _, member := range members {
			there := false
			if there, left = object.RemoveMember(v, v.Type(), member); there {
				gone = append(gone, member)
			}
			if left == 0 {
				break
			}
		}
		return s.membersExpired(d.call, v, gone, left)
	})
}

// ExpireDueMembers is ExpireMembers for all members that are past their deadline.
func (d DB) ExpireDueMembers(v *Collection) (dropped bool) {
	if at := v.MemberDeadline(); at == 0 || at > d.call.Now {
		return false
	}
	return d.asExpiry(v, func(s *object.Selector) { s.Due(d.call.Now, 0) }, func(s *Shard) bool {
		for at := v.MemberDeadline(); at != 0 && at <= d.call.Now; at = v.MemberDeadline() {
			if s.expireMembers(d.call, v, d.call.Now, memberBatch) {
				return true
			}
		}
		return false
	})
}

// asExpiry lets remove change a collection though it is not the command's doing,
// unless expiry is held. choose names the members of a paged collection. A command that has changed
// the collection has selected them already.
func (d DB) asExpiry(v *Collection, choose func(*object.Selector), remove func(s *Shard) bool) (dropped bool) {
	if v.shard.holdsExpiry(d.call) || v.shard.spares(v.key) {
		return false
	}
	if v.IsPaged() && v.changes == 0 {
		v.Select(choose)
	}
	call, changed := v.call, v.changes
	v.call, v.changes = nil, 0
	if s := v.shard; s.undoes() {
		dropped = s.apart(v.Entry().DB(), v.hash, v.key, func() bool { return remove(s) })
	} else {
		dropped = remove(s)
	}
	v.call, v.changes = call, changed
	if changed == 0 {
		// Until the command changes something: reading is not to copy every leaf.
		v.Hold().Keep(nil)
		v.Hold().Follow(nil)
		v.Hold().Mark(nil)
		v.Hold().MayUndo(false)
	}
	return dropped
}
