package engine

import (
	"hyperkv/internal/clock"
	"hyperkv/resp"
	"hyperkv/shard"
)

// burstMax is how many commands of one client are taken together.
const burstMax = 128

// A burst is what one client has sent at once, as far as it can run together:
// commands on single shards, grouped by shard, and session commands that need
// not wait for them. One per loop.
//
//	entries   0:GET a   1:SET b   2:PING   3:GET c   4:GET d
//	shard 0   0 ──────────────────────────► 3
//	shard 1             1 ─────────────────────────► 4
//	here                          2 (has run)
//
// Each group runs under one turn. The replies come out group by group and are
// put back into the order of the entries. Commands over several shards form a
// group as well, which runs under the turns of all of them; it is never in one
// burst with groups of single shards, because those have to run before or after.
type burst struct {
	args     [][]byte // of all entries; slices of the input
	keys     []int    // positions of keys within the args of an entry
	hashes   []uint64 // of those keys
	entries  [burstMax]entry
	count    int
	groups   []group        // by shard
	touched  []int          // shards with a group
	shards   []*shard.Shard // the same, for prefetchGroups
	crossing group          // the commands over several shards
	near     bool           // what all groups need was brought near together
	mixed    bool           // some reply was written while parsing, or is to be dropped
	ranUntil clock.Stamp    // when the last command that ran while parsing was over; 0 if none has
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
	hash    uint64 // of the only key, if the command has a simple one
	// keys are the positions of its keys otherwise, hashes those of the keys.
	keys   []int
	hashes []uint64
}

// entry is one command of a burst.
type entry struct {
	item
	next int // the next entry of the same group, -1 at the end
	// start and end are where its reply is in the loop's scratch buffer.
	start, end int
	remote     *pending // where it runs, if not here
	drop       bool     // the client wants no reply
}

type group struct{ first, last, count int }

var noGroup = group{first: -1}

func (b *burst) init(shards int) {
	b.groups = make([]group, shards)
	for i := range b.groups {
		b.groups[i] = noGroup
	}
	b.crossing = noGroup
}

func (b *burst) reset() {
	for _, i := range b.touched {
		b.groups[i] = noGroup
	}
	b.crossing = noGroup
	clear(b.args)
	b.args, b.keys, b.hashes = b.args[:0], b.keys[:0], b.hashes[:0]
	b.touched = b.touched[:0]
	b.count = 0
	b.near, b.mixed = false, false
	b.ranUntil, b.millis = 0, 0
}

// add appends a command to a group.
func (b *burst) add(g *group, c *Command, args [][]byte, db int, drop bool) *entry {
	i := b.count
	b.count++
	// Field by field: a whole one would be made elsewhere and copied (BenchmarkBursts).
	en := &b.entries[i]
	en.command, en.args, en.db, en.hash, en.keys, en.hashes = c, args, db, 0, nil, nil
	en.next, en.start, en.end, en.remote, en.drop = -1, 0, 0, nil, drop
	if drop {
		b.mixed = true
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
		b.args = b.args[:0]
		return
	}
	s.info.commands.Add(uint64(b.count))
	// Replies that need no reordering go straight to the output.
	direct := len(b.touched) <= 1 && !b.mixed && s.pipeline.empty()
	out := &l.scratch
	if direct {
		out = &l.output
	}
	all := false
	if b.crossing.count > 0 {
		all = s.runCrossing(out)
	} else {
		all = s.runGroups(out)
	}
	if direct && !all {
		// What has run is in the output already, ahead of what has not.
		for i := range b.count {
			b.entries[i].start, b.entries[i].end = 0, 0
		}
	}
	if !direct || !all {
		s.assemble()
	}
	b.reset()
	l.counter.Publish() // before a client has its reply
	s.startHandover()
}

// runGroups runs the groups of single shards, here or, where a shard stays busy,
// by its mailbox. It says whether all have run here.
func (s *Session) runGroups(out *[]byte) (all bool) {
	b := &s.loop.burst
	var busy [16]int
	waiting := busy[:0]
	all, b.near = true, b.spreadThinly() && s.loop.prefetchGroups()
	for _, i := range b.touched {
		ran, rest := s.runGroup(i, out)
		if !ran {
			waiting = append(waiting, i)
		}
		all = all && !rest
	}
	for _, i := range waiting {
		// Others had the turn a moment ago; our other groups have run since.
		if len(b.touched) > 1 {
			if ran, rest := s.runGroup(i, out); ran {
				all = all && !rest
				continue
			}
		}
		s.postGroup(i)
		all = false
	}
	return all
}

// runGroup runs the entries of one shard here, if the shard is free, and
// appends their replies to out. rest says that some of them had to be posted,
// because somebody is to be served between them.
func (s *Session) runGroup(index int, out *[]byte) (ran, rest bool) {
	e := s.engine
	sh := e.Shards.Shards[index]
	if e.foreignOnly || !sh.Enter() {
		return false, false
	}
	g, call := &s.loop.burst.groups[index], s.loop.burst.call.BindTo(sh)
	s.prefetch(call, g)
	if rest = s.runEntries(call, g, out); rest {
		s.postGroup(index)
	}
	sh.Exit()
	return true, rest
}

// runCrossing runs the commands over several shards, here or, where a shard is busy,
// by a transaction. It says whether all have run here.
func (s *Session) runCrossing(out *[]byte) (all bool) {
	e := s.engine
	x := &s.loop.crossing
	x.finish(e)
	if e.foreignOnly || !e.Shards.EnterAll(x.shards) {
		s.postCrossing()
		return false
	}
	g := &s.loop.burst.crossing
	x.call.Bind(e.Shards, x.shards...)
	s.prefetch(&x.call, g)
	rest := s.runEntries(&x.call, g, out)
	if rest {
		s.postCrossing()
	}
	e.Shards.ExitAll(x.shards)
	return !rest
}

// runEntries runs a group with a call that is bound to its shards, whose turns
// are held. rest says that the group is now what must come behind somebody who
// waits and is to be served first.
func (s *Session) runEntries(call *shard.Call, g *group, out *[]byte) (rest bool) {
	b := &s.loop.burst
	w := &b.writer
	*w = resp.Writer{Buf: *out, Proto: s.proto}
	at := clock.TakeStamp()
	call.BeginClientAt(&s.client, w, s.loop.timeOfBurst(at))
	for i := g.first; i >= 0; i = b.entries[i].next {
		en := &b.entries[i]
		// The loop's counter stays on its core, unlike the shard's. A command without a key may read or reset both.
		if call.Counter = s.loop.counter; en.command.simpleKey == 0 {
			call.Counter = nil
			s.loop.counter.Publish()
		}
		en.start = len(w.Buf)
		at = en.run(call, at)
		en.end = len(w.Buf)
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

// assemble appends the replies of the burst in the order of the requests to the
// loop's output, or to the session's pipeline when some of them are not there yet.
func (s *Session) assemble() {
	l := s.loop
	b := &l.burst
	for i := range b.count {
		en := &b.entries[i]
		switch {
		case en.remote != nil:
			s.pipeline.wait(en.remote, i, en.drop)
		case en.drop:
		case s.pipeline.empty():
			l.output = append(l.output, l.scratch[en.start:en.end]...)
		default:
			s.pipeline.ready(l.scratch[en.start:en.end])
		}
		en.remote = nil
	}
	if cap(l.scratch) > outputRoundBytes {
		l.scratch = nil
	}
	l.scratch = l.scratch[:0]
}

// here returns a writer for the reply of a command that runs while the burst is
// gathered, and keepHere puts that reply into the burst's order.
func (s *Session) here() resp.Writer {
	return resp.Writer{Buf: s.loop.scratch, Proto: s.proto}
}

func (s *Session) keepHere(w *resp.Writer, drop bool) {
	l := s.loop
	b := &l.burst
	en := &b.entries[b.count] // of which nobody reads the item
	en.next, en.start, en.end, en.drop = -1, len(l.scratch), len(w.Buf), drop
	b.count++
	b.mixed = true
	l.scratch = w.Buf
}
