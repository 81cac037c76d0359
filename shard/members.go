package shard

import (
	"bytes"

	"hyperkv/internal/clock"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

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
