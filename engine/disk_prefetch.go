package engine

import (
	"context"
	"math"
	"slices"
	"strings"

	"hyperkv/internal/effect"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A diskPrefetch reads the values that a session's commands need from the storage backend, before the first of those commands
// runs:
//
//  1. It collects the keys of the command at hand, and of the commands behind it that will run without a stop.
//  2. If values of these keys are on disk, or writers have to wait for room, it suspends the session and fetches the values
//     on another goroutine. A few short values are read, or at least requested, on the loop instead. A lease keeps them in memory.
//  3. The commands are dispatched. None of them had begun, so none has overtaken another, and nothing behind dispatch knows of disks.
//
// Owned by the session's loop.
type diskPrefetch struct {
	session *Session
	// enabled reports whether the server has a backend. It is valid between begin and end.
	enabled bool
	// ready is how many commands, from the next one on, need nothing more.
	ready int
	// singly is how many commands are prefetched one by one, because together they need too much memory.
	singly int
	// tooLarge reports whether the next command needs too much by itself.
	tooLarge bool
	lease    *shard.Lease
	// fetches counts the fetches, because one that was given up may end after the next has begun.
	fetches int
	growth  growth
}

// lookahead is a loop's scratch memory for step 1.
type lookahead struct {
	keys   keyFinder
	needs  shard.Needs
	cached shard.CachedFetcher
	// database is the one that will be selected, and grows reports whether a command may need memory.
	database int
	grows    bool
	// writes reports whether a command may change a value. A value that was loaded for it then stays until a checkpoint.
	writes bool
}

const errTooMuch resp.Error = "OOM the values that the command needs do not fit into max_memory together"

// begin is called before the session's commands are dispatched.
func (p *diskPrefetch) begin() { p.enabled = p.session.engine.hasBackend() }

// end is called when the session has stopped. What was ready may be demoted before the session continues.
func (p *diskPrefetch) end() {
	if !p.enabled {
		return
	}
	p.ready, p.tooLarge, p.growth.lastBytes = 0, false, 0
	if s := p.session; s.pipeline.empty() || s.suspended == waitBlockedCommand { // the keys that a client waits for stay in any case
		p.endLease()
	}
}

func (p *diskPrefetch) endLease() {
	p.lease.End()
	p.lease = nil
}

// dispatch is Session.dispatch behind a prefetch.
func (p *diskPrefetch) dispatch(args [][]byte) (c *Command, result outcome) {
	s := p.session
	e := s.engine
	if p.growth.checkDue { // step 3 of the rules for growth below, between two bursts
		if !s.pipeline.empty() {
			return nil, waitFor(waitPipeline)
		}
		if p.growth.bytes, p.growth.checkDue = 0, false; e.Shards.Crowded() {
			p.ready = 0 // so that prefetch waits for room
		}
	}
	if p.ready == 0 {
		if result := p.prefetch(args); result != commandProceeds {
			return nil, result
		}
	}
	mayStore, forwarded := p.growth.estimate(e.Table, args), s.cluster.forwardedCommands()
	if p.tooLarge {
		c, _ = resolve(e.Table.Lookup(args[0]), args)
		s.Refuse(c, errTooMuch)
	} else if c, result = s.dispatch(args); result != commandDone {
		p.growth.lastBytes = 0 // the command will be estimated again, or is a script
		return c, result
	}
	// An EXEC that waits for its shards owns s.multi, and ends the transaction on another goroutine.
	if (s.suspended == waitTransaction || s.multi == nil) && s.cluster.forwardedCommands() <= forwarded {
		p.growth.add(e.Shards, mayStore)
	}
	p.passed(1)
	return c, commandDone
}

// covers reports whether so many commands, from the next one on, need no further prefetch.
func (p *diskPrefetch) covers(commands int) bool { return !p.enabled || commands <= p.ready }

// passed notes that so many commands are done.
func (p *diskPrefetch) passed(commands int) {
	p.ready, p.singly, p.tooLarge = max(p.ready-commands, 0), max(p.singly-commands, 0), false
}

// prefetch does steps 1 and 2 for the command at hand.
func (p *diskPrefetch) prefetch(args [][]byte) outcome {
	s := p.session
	e, l := s.engine, &s.loop.lookahead
	commands := 1
	if l.database, l.grows, l.writes = s.db, false, false; s.authenticated || e.Accounts.Free() {
		limit := s.replies.burstLimit()
		if p.singly > 0 {
			limit = 1
		}
		commands = l.scan(s, args, limit)
	}
	defer l.needs.Reset()
	crowded := l.grows && e.Shards.Crowded() && e.writeRefusal(true) == nil ||
		l.writes && e.Shards.CopiesTooManyPages() && e.writeRefusal(false) == nil && e.diskRoom.stalled.Load() == nil
	var cached *shard.CachedFetch
	ready := e.closed.load()&(closedLoading|closedBusy) != 0 // the gate refuses the first
	if !ready && !crowded {
		cached, ready = l.cached.Find(e.Shards, l.needs)
	}
	if ready {
		p.ready = commands
		return commandProceeds
	}
	if !crowded && l.writes && e.Shards.Crowded() && e.writeRefusal(true) == nil {
		cached.Discard()
		cached, crowded = nil, true
	}
	needs := l.needs.Clone()
	if !s.fence() { // so that the session has one lease at a time
		cached.Discard()
		return waitFor(waitPipeline)
	}
	p.endLease()
	var pending *shard.PendingFetch
	if p.lease, pending = l.cached.Begin(e.Shards, needs, cached); p.lease != nil {
		p.ready = commands
		return commandProceeds
	}
	if p.fetches++; pending != nil {
		p.await(pending, needs, commands)
	} else {
		p.fetch(needs, crowded, commands)
	}
	return waitFor(waitDisk)
}

// await resumes the session when the disk has done the reads that the loop has started.
func (p *diskPrefetch) await(pending *shard.PendingFetch, needs shard.Needs, commands int) {
	s, number := p.session, p.fetches
	s.loop.diskWaiter.add(s.engine, diskWait{pending, s, func() {
		switch lease := pending.Finish(); {
		case s.suspended != waitDisk || p.fetches != number:
			lease.End()
		case lease == nil && !s.closed:
			p.fetch(needs, false, commands)
		default:
			p.fetched(lease, nil, commands)
		}
	}})
}

// fetch reads the values for so many commands on another goroutine, and resumes the session.
func (p *diskPrefetch) fetch(needs shard.Needs, awaitRoom bool, commands int) {
	s, number := p.session, p.fetches
	set := s.engine.Shards
	s.engine.fetchers.run(&s.engine.fetches, s.engine.shutdown, func() {
		if awaitRoom {
			_ = s.engine.AwaitWrite(context.Background(), PendingWrite{By: writerPrefetch})
		}
		var lease *shard.Lease
		var err error
		if commands > 1 {
			lease, err = set.FetchTogether(needs)
		} else {
			lease, err = set.Fetch(needs, true)
		}
		s.post(func() {
			if s.suspended == waitDisk && p.fetches == number {
				p.fetched(lease, err, commands)
			} else {
				lease.End()
			}
		})
	})
}

func (p *diskPrefetch) fetched(lease *shard.Lease, err error, commands int) {
	if p.lease = lease; err != nil && commands > 1 {
		p.singly = commands
	} else {
		p.ready, p.tooLarge = commands, err != nil
	}
	p.session.resume()
	p.end() // also if the session could not continue
}

// scan collects the needs of the command at hand and of the commands behind it, at most limit in all, and returns their number.
func (l *lookahead) scan(s *Session, args [][]byte, limit int) (commands int) {
	for commands = 1; l.add(s, args) && commands < limit; commands++ {
		next, found := s.loop.requests.peek(commands - 1)
		if !found {
			break
		}
		args = next.args
	}
	return commands
}

// add adds the needs of a command, and reports whether the commands behind it can be prefetched with it.
func (l *lookahead) add(s *Session, args [][]byte) (more bool) {
	c, err := resolve(s.engine.Table.Lookup(args[0]), args)
	if err != nil {
		return true
	}
	if c.aborts && s.multi != nil {
		l.database = s.db
		for _, q := range s.multi.commands {
			l.addResolved(s.engine, q.command, q.args)
		}
	}
	l.addResolved(s.engine, c, args)
	return c.Start == nil && !c.Is(Blocking) && !c.changesLimits()
}

func (l *lookahead) addResolved(e *Engine, c *Command, args [][]byte) {
	l.writes = l.writes || c.Is(Write)
	if l.grows = l.grows || c.Is(DenyOOM) || c.Script != nil && !c.Is(Read); c.fullName == "select" {
		if number, ok := resp.ParseInt(args[1]); ok && number >= 0 && number < int64(e.config.Databases) {
			l.database = int(number)
		}
	}
	l.keys.addNeeds(&l.needs, e.Shards, c, l.database, args)
}

// A keyFinder is memory for the positions of keys.
type keyFinder []int

// addNeeds adds the keys whose values a command is going to read.
func (k *keyFinder) addNeeds(needs *shard.Needs, set *shard.Set, c *Command, database int, args [][]byte) {
	if c.Is(Shallow) && (c.Deep == nil || !c.Deep(args)) {
		return
	}
	positions, portion := k.findRead(c, args), c.Portion
	if c.Script != nil || portion != nil && len(positions) > portionKeysMax {
		portion = shard.OfQueues
	} else if portion != nil && portion.All != nil && portion.All(args) {
		portion = nil
	}
	for _, at := range positions {
		needs.AddPortion(set, database, args[at], portion, args)
	}
}

// portionKeysMax bounds the keys of a command whose Portion is prefetched, because each need has a copy of the arguments.
const portionKeysMax = 16

// find returns the positions of a command's keys, which last until the next call.
func (k *keyFinder) find(c *Command, args [][]byte) []int {
	if *k = (*k)[:0]; c.simpleKey > 0 {
		*k = append(*k, c.simpleKey)
	} else {
		*k, _ = c.appendKeyPositions(*k, args) // the command says what is wrong
	}
	return *k
}

// findRead is find without the keys that the command only overwrites.
func (k *keyFinder) findRead(c *Command, args [][]byte) []int {
	if !c.overwrites {
		return k.find(c, args)
	}
	*k = (*k)[:0]
	for i := range c.Keys {
		if spec := &c.Keys[i]; !spec.isOverwritten() {
			*k = spec.positions(args, *k)
		}
	}
	return *k
}

// Fetch is shard.Set.Fetch for changes that are about to be applied, after AwaitWrite. The lease is nil if none is
// needed. The caller holds no turn.
func (e *Engine) Fetch(changes []effect.Effect) *shard.Lease {
	if !e.hasBackend() {
		return nil
	}
	_ = e.AwaitWrite(context.Background(), PendingWrite{By: WriterFetch})
	var needs shard.Needs
	var keys keyFinder
	for _, change := range changes {
		if len(change.Args) > 0 && change.Database >= 0 && change.Database < e.config.Databases {
			if c, err := resolve(e.Table.Lookup(change.Args[0]), change.Args); err == nil {
				keys.addNeeds(&needs, e.Shards, c, change.Database, change.Args)
			}
		}
	}
	return e.Shards.Lease(needs)
}

// With a storage backend, a session checks for room once per look-ahead. That is enough for commands
// that store about as much as they bring. But SETRANGE, COPY and their kin make large values of a few bytes, so the
// session adds up what such commands may store:
//
//  1. A command with Command.ValueBytes counts that much, one that stores what it reads from other keys counts as
//     more than any bound, and a script counts what it has added.
//  2. When the sum passes Set.UncheckedBytesMax, the burst ends.
//  3. The next command waits until those before it have run, and then for a checkpoint if memory is crowded.

// growth is a session's sum. Owned by its loop.
type growth struct {
	bytes int64
	// checkDue reports whether bytes has passed the bound.
	checkDue bool
	// lastHash and lastBytes are the key of the last command and the size that its value has reached, if that command
	// had ValueBytes. So a run of SETBIT on one large bitmap counts once.
	lastHash  uint64
	lastBytes int64
}

// unknownBytes is more than any bound, and can still be added to.
const unknownBytes = math.MaxInt32

// storesFromKeys reports whether a command may store what it reads from other keys, as COPY and SUNIONSTORE do.
func storesFromKeys(c *Command) bool {
	return c.Is(DenyOOM) && slices.ContainsFunc(c.Keys, func(k KeySpec) bool { return strings.HasPrefix(k.Access, "RO") })
}

// estimate returns how much a command may store beyond its arguments. It is called for each command, in their order.
func (g *growth) estimate(t *Table, args [][]byte) int64 {
	lastBytes := g.lastBytes
	g.lastBytes = 0
	switch c := t.Lookup(args[0]); {
	case c == nil || !fits(c, len(args)):
		return 0
	case c.storesFromKeys:
		return unknownBytes
	case c.ValueBytes != nil:
		if hash := shard.Hash(args[c.simpleKey]); hash != g.lastHash {
			g.lastHash, lastBytes = hash, 0
		}
		g.lastBytes = max(lastBytes, min(c.ValueBytes(args), unknownBytes))
		return g.lastBytes - lastBytes
	}
	return 0
}

// add counts bytes that were stored, or are about to be.
func (g *growth) add(set *shard.Set, bytes int64) {
	if bytes <= 0 {
		return
	}
	if most := set.UncheckedBytesMax(); most > 0 {
		g.bytes += bytes
		g.checkDue = g.bytes > most
	}
}
