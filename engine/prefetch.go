package engine

import (
	"hyperkv/resp"
	"hyperkv/shard"
)

// Commands that run together wait for memory once: first all their buckets are asked for, then all
// records, then what they need of collections, so that the misses overlap instead of adding up.

// prefetch brings near what a group needs, whose turns are held.
func (s *Session) prefetch(call *shard.Call, g *group) {
	b := &s.loop.burst
	if b.near || g.count == 1 && !b.entries[g.first].several() {
		return
	}
	b.touchBuckets(call, g)
	b.touchRecords(call, g)
	b.notePaths(call, g)
	call.FollowPaths()
}

// prefetchGroups brings near what all groups need at once, and says whether it has. Spread over many shards,
// the keys of one group are too few for their misses to overlap. It takes all their turns for that, so it is only
// done where no other loop could be using them (hyperkv bench --sections cluster-get).
func (l *Loop) prefetchGroups() bool {
	e, b := l.engine, &l.burst
	if e.foreignOnly || !e.OneProcessor.Load() {
		return false
	}
	b.shards = b.shards[:0]
	for _, i := range b.touched {
		b.shards = append(b.shards, e.Shards.Shards[i])
	}
	return shard.Glance(b.shards, func() {
		for _, sh := range b.shards {
			b.touchBuckets(b.call.BindTo(sh), &b.groups[sh.Index])
		}
		for _, sh := range b.shards {
			b.touchRecords(b.call.BindTo(sh), &b.groups[sh.Index])
		}
		for _, sh := range b.shards {
			b.notePaths(b.call.BindTo(sh), &b.groups[sh.Index])
		}
		b.call.FollowPaths()
	})
}

// spreadThinly says that the groups are too small for one of them to keep the memory busy.
func (b *burst) spreadThinly() bool {
	return len(b.touched) > 1 && b.count < len(b.touched)*overlappingKeys
}

// overlappingKeys is how many keys a group needs for more of them to gain nothing.
const overlappingKeys = 12

// Expect notes what a session is about to be fed, for PrefetchExpected, which has to follow before anything else is
// done on the loop. data is borrowed until then. So clients that send one command at a time wait for memory together.
func (l *Loop) Expect(s *Session, data []byte) {
	e, b := l.engine, &l.burst
	if b.count == shard.KeysNear || data[0] != '*' || len(s.input) > 0 || s.large != nil || s.visit != nil || !e.OneProcessor.Load() {
		return
	}
	var parser resp.Parser
	all, n, _ := parser.Next(data, s.limits(), b.args)
	args := all[len(b.args):]
	if n != len(data) || len(args) == 0 { // a pipeline sees to itself
		clear(args)
		return
	}
	b.args = all
	if c := e.Table.Lookup(args[0]); c != nil && c.simpleKey > 0 && fits(c, len(args)) {
		hash := shard.Hash(args[c.simpleKey])
		b.add(b.group(e.Shards.Router.IndexOf(args[c.simpleKey], hash)), c, args, s.db, false).hash = hash
	}
}

// PrefetchExpected brings near what the expected commands need. It runs none of them.
func (l *Loop) PrefetchExpected() {
	if l.burst.count > 1 {
		l.prefetchGroups()
	}
	l.burst.reset()
}

func (b *burst) touchBuckets(call *shard.Call, g *group) {
	for i := g.first; i >= 0; i = b.entries[i].next {
		if en := &b.entries[i]; !b.sameKeyFollows(en) {
			en.touchBuckets(call)
		}
	}
}

func (b *burst) touchRecords(call *shard.Call, g *group) {
	for i := g.first; i >= 0; i = b.entries[i].next {
		if en := &b.entries[i]; !b.sameKeyFollows(en) {
			en.touchRecords(call)
		}
	}
}

func (b *burst) notePaths(call *shard.Call, g *group) {
	for i := g.first; i >= 0; i = b.entries[i].next {
		b.entries[i].notePaths(call)
	}
}

// sameKeyFollows says that the next entry of the group has the same only key, as far as hashes tell.
func (b *burst) sameKeyFollows(en *entry) bool {
	return en.next >= 0 && en.hash != 0 && b.entries[en.next].hash == en.hash
}

// several says that the command has more than one place in memory to go to.
func (m *item) several() bool {
	c := m.command
	return len(m.keys) > 1 || c.MemberStep > 0 && len(m.args) > c.Member+c.MemberStep
}

// notePaths tells the call where in its collection the command is going.
func (m *item) notePaths(call *shard.Call) {
	switch c := m.command; {
	case c.simpleKey == 0:
	case c.End != shard.NoEnd:
		call.PathToEnd(m.db, m.args[c.simpleKey], m.hash, c.End)
	case c.Member > 0:
		for at := c.Member; at < len(m.args); at += c.MemberStep {
			if !call.PathToMember(m.db, m.args[c.simpleKey], m.hash, m.args[at]) || c.MemberStep == 0 {
				return
			}
		}
	}
}

func (m *item) touchBuckets(call *shard.Call) {
	if m.command.simpleKey > 0 {
		call.Prefetch(m.db, m.args[m.command.simpleKey], m.hash)
		return
	}
	for i, at := range m.keys[:min(len(m.keys), shard.KeysNear)] {
		call.Prefetch(m.db, m.args[at], m.hashes[i])
	}
}

func (m *item) touchRecords(call *shard.Call) {
	if m.command.simpleKey > 0 {
		call.PrefetchRecord(m.db, m.args[m.command.simpleKey], m.hash)
		return
	}
	for i, at := range m.keys[:min(len(m.keys), shard.KeysNear)] {
		call.PrefetchRecord(m.db, m.args[at], m.hashes[i])
	}
}
