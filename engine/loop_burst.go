package engine

import (
	"hyperkv/internal/clock"
	"hyperkv/internal/longcopy"
	"hyperkv/resp"
	"hyperkv/shard"
)

// burstMax is how many commands of one client are taken together.
const burstMax = 128

// A burst is what one client has sent at once, as far as it can run together:
// commands on single shards, grouped by shard, and session commands that need
// not wait for them. One per loop. The burst of a round has the commands of several clients.
//
//	entries   0:GET a   1:SET b   2:PING   3:GET c   4:GET d
//	shard 0   0 ──────────────────────────► 3
//	shard 1             1 ─────────────────────────► 4
//	here                          2 (has run)
//
// Each group runs under one turn. The replies come out group by group and are
// put back into the order of the entries. Where pipeline_order forbids that, the entries run in
// request order instead, and the groups only serve prefetching (loop_order.go).
//
// Multi-shard commands are never in one burst with groups of single shards, because those
// have to run before or after. They run in their order, each with the turns of its own shards
// only: a command shares the turns of the command before it if it adds no shard.
type burst struct {
	args      [][]byte   // of all entries; slices of the input
	keys      []int      // positions of keys within the args of an entry
	hashes    []uint64   // of those keys
	entries   []entry    // at least burstMax
	sessions  []*Session // whose entries they are; each is appended behind its last entry
	count     int
	groups    []group  // by shard
	touched   []int    // shards with a group
	crossing  group    // the commands over several shards
	shardSets []uint64 // see shardsOf
	visits    []int    // a copy of touched, which shard.Set.VisitEach uses up
	// output is the loop's output while replies go straight there, and nil while they go to the scratch buffer.
	output   *[]byte
	posted   bool        // a group waits in a mailbox
	mixed    bool        // some reply was written while parsing, or is to be dropped
	hasPaths bool        // some command goes to an end or a member of a collection
	ranUntil clock.Stamp // when the last command that ran while parsing was over; 0 if none has
	// millis is the time of day for its groups, 0 before the first, and millisRead when that was read.
	millis     int64
	millisRead clock.Stamp
	// call runs the groups of single shards. Those of the shards would move from core to core.
	call   shard.Call
	writer resp.Writer // of the group that runs
}

// item is one command with what the router has found out about it.
type item struct {
	command *Command
	args    [][]byte
	db      int
	shard   *shard.Shard // of a single-shard command, else nil
	hash    uint64       // of the only key, if the command has a simple one
	// keys are the positions of its keys otherwise, hashes those of the keys.
	keys   []int
	hashes []uint64
}

// entry is one command of a burst. One that has run while parsing, or is forwarded, has neither command nor shard.
type entry struct {
	item
	next int // the next entry of the same group, -1 at the end
	// start and end are where its reply is in the loop's scratch buffer.
	start, end int
	remote     *pending // where it runs, if not here
	owner      int32    // its session in burst.sessions
	drop       bool     // the client wants no reply
}

type group struct {
	first, last, count int
	prefetched         bool // prefetchGroups has asked for its buckets and records
	visited            bool // runQueue has had the turn of its shard
}

var noGroup = group{first: -1}

func (b *burst) init(shards int) {
	b.entries = make([]entry, burstMax)
	b.groups = make([]group, shards)
	for i := range b.groups {
		b.groups[i] = noGroup
	}
	b.crossing = noGroup
	b.shardSets = make([]uint64, burstMax*shardSetWords(shards))
}

// shardsOf is the shards of an entry in the crossing group.
func (b *burst) shardsOf(entry int) shardSet {
	words := len(b.shardSets) / burstMax
	return b.shardSets[entry*words:][:words]
}

// reset forgets the entries. The arguments stay, since those of the command at hand are among them.
func (b *burst) reset() {
	for _, i := range b.touched {
		b.groups[i] = noGroup
	}
	b.crossing = noGroup
	b.keys, b.hashes = b.keys[:0], b.hashes[:0]
	clear(b.sessions)
	b.touched, b.sessions = b.touched[:0], b.sessions[:0]
	b.count = 0
	b.output, b.posted, b.mixed, b.hasPaths = nil, false, false, false
	b.ranUntil, b.millis = 0, 0
}

// dropArgs forgets the arguments of a burst without entries.
func (b *burst) dropArgs() {
	if len(b.args) > 0 {
		clear(b.args)
		b.args = b.args[:0]
	}
}

// add appends a command to a group.
func (b *burst) add(g *group, c *Command, args [][]byte, db int, drop bool) *entry {
	i := b.count
	b.count++
	// Field by field: a whole one would be made elsewhere and copied (BenchmarkBursts).
	en := &b.entries[i]
	en.command, en.args, en.db, en.shard, en.hash, en.keys, en.hashes = c, args, db, nil, 0, nil, nil
	en.next, en.start, en.end, en.remote, en.owner, en.drop = -1, 0, 0, nil, int32(len(b.sessions)), drop
	if drop {
		b.mixed = true
	}
	if c.End != shard.NoEnd || c.Member > 0 {
		b.hasPaths = true
	}
	if g.first < 0 {
		g.first = i
	} else {
		b.entries[g.last].next = i
	}
	g.last = i
	g.count++
	return en
}

// group is the group of a shard.
func (b *burst) group(shardIndex int) *group {
	g := &b.groups[shardIndex]
	if g.first < 0 {
		b.touched = append(b.touched, shardIndex)
	}
	return g
}

// flush runs what has gathered in the loop's burst and orders the replies.
func (s *Session) flush() {
	l := s.loop
	b := &l.burst
	l.postParcels() // before anything else takes effect
	if b.count == 0 {
		return
	}
	s.info.commands.Add(uint64(b.count))
	ordered := l.needsOrder()
	if (ordered || len(b.touched) <= 1) && !b.mixed && s.pipeline.empty() {
		b.output = &l.output // the replies need no reordering
	}
	b.sessions = append(b.sessions, s)
	patience := shard.ShortPatience
	if l.waitsForMailbox(s) {
		patience = shard.NoPatience
	}
	switch {
	case b.crossing.count > 0:
		l.runCrossing(s)
	case ordered:
		l.runOrdered(patience)
	default:
		l.runGroups(patience)
	}
	if b.output == nil {
		l.assemble(s, 0, b.count)
	}
	l.endBurst()
	l.counter.Publish() // before a client has its reply
	s.cluster.startForward()
}

// endBurst forgets a burst whose replies have been assembled.
func (l *Loop) endBurst() {
	l.burst.reset()
	if cap(l.scratch) > outputRoundBytes {
		l.scratch = nil
	}
	l.scratch = l.scratch[:0]
}

// replies is the buffer to which the commands of the burst append their replies.
func (l *Loop) replies() *[]byte {
	if l.burst.output != nil {
		return l.burst.output
	}
	return &l.scratch
}

// notePosted is called before a group is posted. Later replies have to wait for those of that group.
func (b *burst) notePosted() {
	b.posted = true
	if b.output == nil {
		return
	}
	// The replies so far are in the output already, ahead of all others.
	for i := range b.count {
		b.entries[i].start, b.entries[i].end = 0, 0
	}
	b.output = nil
}

// waitsForMailbox reports whether an earlier command of the session has been posted and has not come back. Its next
// commands gain nothing by spinning for a turn, and may well be behind that command.
func (l *Loop) waitsForMailbox(s *Session) bool { return l.burst.posted || !s.pipeline.empty() }

// runGroups runs the groups of single shards, here or, where a shard stays busy, by its mailbox.
func (l *Loop) runGroups(patience shard.Patience) {
	e, b := l.engine, &l.burst
	if b.spreadThinly() {
		l.prefetchGroups()
	}
	busy := b.touched
	if !e.foreignOnly {
		b.visits = append(b.visits[:0], b.touched...)
		busy = e.Shards.VisitEach(b.visits, patience, l.runGroup)
	}
	for _, i := range busy {
		l.postGroup(i)
	}
}

// runGroup runs the entries of a shard whose turn is held. It posts those that have to come behind a blocked client.
func (l *Loop) runGroup(sh *shard.Shard) {
	b := &l.burst
	g, call := &b.groups[sh.Index], b.call.BindTo(sh)
	b.prefetch(call, g)
	if l.runEntries(call, g) {
		l.postGroup(sh.Index)
	}
}

// runCrossing runs the multi-shard commands.
func (l *Loop) runCrossing(s *Session) {
	b := &l.burst
	for next := b.crossing.first; next >= 0 && b.entries[next].remote == nil; { // see addLaterSteps
		if l.readsValidated(s, b.entries[next].command) {
			next = l.runReads(s, next)
		} else {
			next = l.runExclusively(s, next)
		}
	}
}

// cut makes a group of an entry and of the following entries that join it. It returns the first entry that is left, -1
// for none.
func (b *burst) cut(first int, joins func(entry int) bool) (g group, next int) {
	g = group{first: first, last: first, count: 1}
	for next = b.entries[first].next; next >= 0 && joins(next); next = b.entries[next].next {
		g.last = next
		g.count++
	}
	b.entries[g.last].next = -1
	return g, next
}

// regroup makes one group of the commands on keys among the entries from first up to end. The first entry is such a command.
func (b *burst) regroup(first, end int) group {
	g := group{first: first, last: first, count: 1}
	for i := first + 1; i < end; i++ {
		if b.entries[i].command != nil {
			b.entries[g.last].next, g.last = i, i
			g.count++
		}
	}
	b.entries[g.last].next = -1
	return g
}

// runExclusively runs an entry, and the following entries that add no shard, with the turns of its shards: here or, if
// a shard stays busy, as a transaction. It returns the first entry that is left.
func (l *Loop) runExclusively(s *Session, first int) (next int) {
	e, b, x := s.engine, &l.burst, &l.crossing
	shards := b.shardsOf(first)
	g, next := b.cut(first, func(i int) bool { return shards.covers(b.shardsOf(i)) })
	x.shards = shards.appendTo(x.shards[:0], e.Shards)
	entered := false
	switch {
	case e.foreignOnly:
	case l.waitsForMailbox(s):
		entered = e.Shards.EnterAll(x.shards)
	default:
		entered = e.Shards.EnterSoon(x.shards)
	}
	if entered {
		b.millis = 0 // since the last reading, one of the shards may have expired keys that the others still have
		x.call.Bind(e.Shards, x.shards...)
		b.prefetch(&x.call, &g)
		rest := l.runEntries(&x.call, &g)
		if e.Shards.ExitAll(x.shards); !rest {
			return next
		}
	}
	if l.addLaterSteps(&g, shards) {
		next = -1
	}
	l.postCrossing(s, &g, shards)
	return next
}

// runEntries runs a group with a call that is bound to its shards, whose turns
// are held. rest says that the group is now what must come behind somebody who
// waits and is to be served first, or behind the copy of a large collection.
func (l *Loop) runEntries(call *shard.Call, g *group) (rest bool) {
	b, out := &l.burst, l.replies()
	w := &b.writer
	*w = resp.Writer{Buf: *out}
	at := clock.TakeStamp()
	now, owner := l.timeOfBurst(at), int32(-1)
	for i := g.first; i >= 0; i = b.entries[i].next {
		en := &b.entries[i]
		if en.command.Is(travels) && en.needsCopyAhead(l.engine) {
			g.first, rest = i, true
			break
		}
		if en.owner != owner {
			owner = en.owner
			l.beginSession(call, en, now)
		}
		at = l.runEntry(call, en, at)
		if call.Overtaken() && en.next >= 0 {
			g.first, rest = en.next, true
			break
		}
	}
	call.Counter = nil
	call.RegainRoom()
	call.EndClient()
	*out, w.Buf = w.Buf, nil
	return rest
}

// beginSession prepares a call, and the burst's writer, for the session of an entry.
func (l *Loop) beginSession(call *shard.Call, en *entry, nowMillis int64) {
	b := &l.burst
	s := b.sessions[en.owner]
	b.writer.Proto = s.proto
	call.BeginClientAt(&s.client, &b.writer, nowMillis)
}

// runEntry runs an entry with a call that is bound to its shards and prepared for its session.
func (l *Loop) runEntry(call *shard.Call, en *entry, start clock.Stamp) (end clock.Stamp) {
	// The loop's counter stays on its core, unlike the shard's. A command without a key may read or reset both.
	if call.Counter = l.counter; en.command.simpleKey == 0 && len(en.keys) == 0 {
		call.Counter = nil
		l.counter.Publish()
	}
	en.start = len(l.burst.writer.Buf)
	end = en.run(call, start)
	en.end = len(l.burst.writer.Buf)
	return end
}

// timeOfBurst is the time of day for a group that begins now: that of the group before, unless it has taken long.
func (l *Loop) timeOfBurst(now clock.Stamp) (millis int64) {
	b := &l.burst
	if b.millis != 0 && now.Since(b.millisRead) < sameTimeNanos {
		return b.millis
	}
	if now < l.nowRead || now.Since(l.nowRead) >= sameTimeNanos {
		l.now, l.nowRead = quietMillis(), now
	}
	b.millis, b.millisRead = l.engine.Shards.Now(), now
	return b.millis
}

// sameTimeNanos is for how long groups share a reading of a clock.
const sameTimeNanos = 100_000

// run executes the command with a call that is bound to its shards.
func (m *item) run(call *shard.Call, start clock.Stamp) (end clock.Stamp) {
	call.Begin(m.db, m.args)
	call.Command = m.command.id
	call.FirstKey, call.FirstHash = m.command.simpleKey, m.hash
	call.Keys, call.Hashes, call.Near = m.keys, m.hashes, shard.KeysNear
	return call.Execute(m.command.body(call), start)
}

// assemble appends the replies of the session's entries, from first up to end, in the order of the requests to the
// loop's output, or to the session's pipeline when some of them are not there yet.
func (l *Loop) assemble(s *Session, first, end int) {
	b := &l.burst
	// All replies are there, wanted and short (BenchmarkBursts).
	if !b.posted && !b.mixed && s.pipeline.empty() && len(l.scratch) <= outputRoundBytes {
		output, scratch, entries := l.output, l.scratch, b.entries[first:end]
		for i := range entries {
			output = append(output, scratch[entries[i].start:entries[i].end]...)
		}
		l.output = output
		return
	}
	for i := first; i < end; i++ {
		en := &b.entries[i]
		switch {
		case en.remote != nil:
			s.pipeline.wait(en.remote, i, en.drop)
		case en.drop:
		case s.pipeline.empty() && len(l.output) == 0 && en.end-en.start > outputRoundBytes:
			l.output = l.scratch[en.start:en.end:en.end] // no copy: neither buffer is used again at this size
		case s.pipeline.empty():
			l.output = longcopy.Append(l.output, l.scratch[en.start:en.end])
		default:
			s.pipeline.ready(l.scratch[en.start:en.end])
		}
		en.remote = nil
	}
}

// here returns a writer for the reply of a command that runs while the burst is
// gathered, and keepHere puts that reply into the burst's order.
func (s *Session) here() resp.Writer {
	return resp.Writer{Buf: s.loop.scratch, Proto: s.proto}
}

func (s *Session) keepHere(w *resp.Writer, drop bool) {
	l := s.loop
	b := &l.burst
	en := &b.entries[b.count]
	en.command, en.shard = nil, nil
	en.next, en.start, en.end, en.drop = -1, len(l.scratch), len(w.Buf), drop
	b.count++
	b.mixed = true
	l.scratch = w.Buf
}
