package engine

import "hyperkv/shard"

// Commands that run together wait for memory once: first all their buckets are asked for, then all
// records, then what they need of collections, so that the misses overlap instead of adding up.

// prefetch prefetches what a group needs, whose turns are held.
func (b *burst) prefetch(call *shard.Call, g *group) {
	if g.count == 1 && !b.entries[g.first].several() {
		return
	}
	if !g.prefetched {
		b.touchBuckets(call, g)
		b.touchRecords(call, g)
	}
	if b.hasPaths {
		b.notePaths(call, g)
		call.FollowPaths()
	}
}

// prefetchGroups prefetches the buckets of all groups, and then their records. Spread over many shards, the keys of
// one group are too few for their cache misses to overlap. It holds one turn at a time and skips busy shards. Paths
// into collections are valid for one turn only, so each group follows its own when it runs.
func (l *Loop) prefetchGroups() {
	b, shards := &l.burst, l.engine.Shards.Shards
	if l.engine.foreignOnly {
		return
	}
	for _, i := range b.touched {
		g := &b.groups[i]
		g.prefetched = shard.Glance(shards[i:i+1], func() { b.touchBuckets(b.call.BindTo(shards[i]), g) })
	}
	for _, i := range b.touched {
		g := &b.groups[i]
		g.prefetched = g.prefetched && shard.Glance(shards[i:i+1], func() { b.touchRecords(b.call.BindTo(shards[i]), g) })
	}
}

// prefetchEntries prefetches for consecutive entries, whose turns are all held.
func (b *burst) prefetchEntries(entries []entry) {
	for i := range entries {
		switch en := &entries[i]; {
		case en.shard == nil:
		case en.hash == 0:
			en.touchBuckets(b.call.BindTo(en.shard))
		default:
			en.shard.PrefetchBucket(en.db, en.hash)
		}
	}
	for i := range entries {
		switch en := &entries[i]; {
		case en.shard == nil:
		case en.hash == 0:
			en.touchRecords(b.call.BindTo(en.shard))
		default:
			en.shard.PrefetchRecord(en.db, en.hash)
		}
	}
	if !b.hasPaths {
		return
	}
	for i := range entries {
		if en := &entries[i]; en.shard != nil {
			en.notePaths(b.call.BindTo(en.shard))
		}
	}
	b.call.FollowPaths()
}

// prefetchQueued prefetches for commands of a transaction, whose turns are all held.
func prefetchQueued(call *shard.Call, db int, commands []queued) {
	var shards [bundleWindow]*shard.Shard
	for i, q := range commands {
		if q.hash != 0 && len(commands) > 1 {
			shards[i] = call.Set().Of(q.args[q.command.simpleKey], q.hash)
			shards[i].PrefetchBucket(db, q.hash)
		}
	}
	for i, sh := range shards[:len(commands)] {
		if sh != nil {
			sh.PrefetchRecord(db, commands[i].hash)
		}
	}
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
	if b.count == shard.KeysNear || data[0] != '*' || !s.input.empty() || !e.routesByKey() {
		return
	}
	l.requests.begin(s, data)
	all, _ := l.requests.parse(b.args)
	args, alone := all[len(b.args):], l.requests.exhausted()
	l.requests.abandon()
	if !alone || len(args) == 0 { // a pipeline sees to itself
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
	l.burst.dropArgs()
}

// touchBuckets and touchRecords go straight to the shard for a single key of a single shard (BenchmarkBursts).
func (b *burst) touchBuckets(call *shard.Call, g *group) {
	held := call.Shards()
	for i := g.first; i >= 0; i = b.entries[i].next {
		switch en := &b.entries[i]; {
		case en.hash == 0 || len(held) != 1:
			en.touchBuckets(call)
		case !b.sameKeyFollows(en):
			held[0].PrefetchBucket(en.db, en.hash)
		}
	}
}

func (b *burst) touchRecords(call *shard.Call, g *group) {
	held := call.Shards()
	for i := g.first; i >= 0; i = b.entries[i].next {
		switch en := &b.entries[i]; {
		case en.hash == 0 || len(held) != 1:
			en.touchRecords(call)
		case !b.sameKeyFollows(en):
			held[0].PrefetchRecord(en.db, en.hash)
		}
	}
}

func (b *burst) notePaths(call *shard.Call, g *group) {
	for i := g.first; i >= 0; i = b.entries[i].next {
		b.entries[i].notePaths(call)
	}
}

// sameKeyFollows says that the next entry of the group has the same only key, as far as hashes tell. en has one key.
func (b *burst) sameKeyFollows(en *entry) bool {
	return en.next >= 0 && b.entries[en.next].hash == en.hash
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
