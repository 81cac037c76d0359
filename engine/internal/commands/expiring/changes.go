package expiring

import "hyperkv/shard"

// A Collection is one whose members expire, in the hands of a command. There may be no such key.
type Collection interface {
	// Deadline is when a member expires, in Unix milliseconds, 0 for never; ok says whether it
	// is there.
	Deadline(member []byte) (at int64, ok bool)
	// Expire gives a member that is there another deadline, or none.
	Expire(member []byte, at int64)
	// Remove takes a member out, and says whether it was there.
	Remove(member []byte) bool
	// DropIfEmpty removes the key if no member is left, and tells of it.
	DropIfEmpty()
}

// Changes are what one command does to members. Whoever makes them ends with Tell.
type Changes struct {
	c       *shard.Call
	dialect *Dialect
	of      Collection
	at      int64

	removed, persisted [][]byte
	expiring           [][]byte // at the time at
}

// Change begins the changes of a collection. at is when its members expire that are to, in Unix
// milliseconds.
func (d *Dialect) Change(c *shard.Call, of Collection, at int64) Changes {
	return Changes{c: c, dialect: d, of: of, at: at}
}

// CheckQuota refuses to give members their first deadline in a database that is well above a quota. It is called before any change.
func (x *Changes) CheckQuota(members [][]byte) error {
	if !x.c.Set().HasQuotas() || x.at <= x.c.Now {
		return nil
	}
	first := 0
	for _, member := range members {
		if deadline, ok := x.of.Deadline(member); ok && deadline == 0 {
			first++
		}
	}
	if first == 0 {
		return nil
	}
	return x.c.CheckNewDeadlines(first)
}

// Remove takes a member out, if it is there.
func (x *Changes) Remove(member []byte) {
	if x.of.Remove(member) {
		x.removed = append(x.removed, member)
	}
}

// Expire lets a member expire that is there. It goes at once if its time has come.
func (x *Changes) Expire(member []byte) (removed bool) {
	if x.at <= x.c.Now {
		x.Remove(member)
		return true
	}
	x.of.Expire(member, x.at)
	x.expiring = append(x.expiring, member)
	return false
}

// Persist lets a member stay for good that was to expire.
func (x *Changes) Persist(member []byte) {
	x.of.Expire(member, 0)
	x.persisted = append(x.persisted, member)
}

// What is answered for each member.
const (
	notThere        = -2
	withoutDeadline = -1
	conditionFailed = 0
	deadlineChanged = 1
	expiredAtOnce   = 2
)

// ReplyExpire lets members expire, as in HEXPIRE and SEXPIRE, where the condition allows it.
func (x *Changes) ReplyExpire(members [][]byte, when shard.DeadlineCondition) {
	w := x.c.Reply
	w.Array(len(members))
	for _, member := range members {
		deadline, ok := x.of.Deadline(member)
		switch {
		case !ok:
			w.Int(notThere)
		case !when.Allow(deadline, x.at):
			w.Int(conditionFailed)
		case x.Expire(member):
			w.Int(expiredAtOnce)
		default:
			w.Int(deadlineChanged)
		}
	}
}

// ReplyPersist lets members stay for good, as in HPERSIST and SPERSIST.
func (x *Changes) ReplyPersist(members [][]byte) {
	w := x.c.Reply
	w.Array(len(members))
	for _, member := range members {
		deadline, ok := x.of.Deadline(member)
		switch {
		case !ok:
			w.Int(notThere)
		case deadline == 0:
			w.Int(withoutDeadline)
		default:
			x.Persist(member)
			w.Int(deadlineChanged)
		}
	}
}

// ReplyDeadlines answers when members expire, as times of the given form, rounded up, as in HTTL
// and STTL. deadlineOf is that of Collection.
func ReplyDeadlines(c *shard.Call, members [][]byte, form shard.DeadlineOption, deadlineOf func(member []byte) (at int64, ok bool)) error {
	base, unit := form.Scale(c.Clock)
	c.Reply.Array(len(members))
	for _, member := range members {
		at, ok := deadlineOf(member)
		switch {
		case !ok:
			c.Reply.Int(notThere)
		case at == 0:
			c.Reply.Int(withoutDeadline)
		default:
			c.Reply.Int((max(at-base, 0) + unit - 1) / unit) // an import source sees members past their deadline
		}
	}
	return nil
}

// Tell records the changes, tells of them, counts them, and removes the key if no member is left.
func (x *Changes) Tell() {
	c, d := x.c, x.dialect
	if len(x.removed) > 0 {
		c.EffectOf([][]byte{d.Remove.Effect, c.Key()}, x.removed)
		d.event(c, d.Remove.Event, x.removed)
	}
	if len(x.expiring) > 0 {
		d.record(c, d.Expire.Effect, [][]byte{c.Int(x.at)}, x.expiring, len(x.expiring))
		d.event(c, d.Expire.Event, x.expiring)
	}
	if len(x.persisted) > 0 {
		d.record(c, d.Persist.Effect, nil, x.persisted, len(x.persisted))
		d.event(c, d.Persist.Event, x.persisted)
	}
	if len(x.removed) > 0 {
		x.of.DropIfEmpty()
	}
	c.CountChanges(len(x.removed) + len(x.expiring) + len(x.persisted))
}

// event reports a keyspace event about members. Only the events of hashes name their members.
func (d *Dialect) event(c *shard.Call, name string, members [][]byte) {
	if d.Class == shard.EventHash {
		c.FieldEvent(name, c.Key(), members, 1)
	} else {
		c.Event(d.Class, name, c.Key())
	}
}

// RecordAdded records that members were set, or added, that expire at a time, 0 for never. They
// may have their values between them, so count says how many they are.
func (d *Dialect) RecordAdded(c *shard.Call, at int64, members [][]byte, count int) {
	var deadline [][]byte
	if at != 0 {
		deadline = [][]byte{wordPXAT, c.Int(at)}
	}
	d.record(c, d.Add, deadline, members, count)
}

var wordPXAT = []byte("PXAT")

// record says that the effect is a command with a list of members behind its options.
func (d *Dialect) record(c *shard.Call, command []byte, options, members [][]byte, count int) {
	c.EffectOf([][]byte{command, c.Key()}, options, [][]byte{d.Members, c.Int(int64(count))}, members)
}
