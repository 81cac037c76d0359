package engine

import (
	"hyperkv/resp"
	"hyperkv/shard"
)

// Where values may be on disk, a session looks ahead at the commands that it has been sent, before the first of them
// runs. If they need values that are not in memory, it is held until those are there. Since none of the commands
// has begun, none can overtake another, and all that comes after knows nothing of disks.

// fetching is a session's part in that.
type fetching struct {
	// ready is how many bytes of the input, from the next command on, need nothing more.
	ready int
	// alone is how many of them are looked at command by command, because together they need too much.
	alone int
	// refused says that the next command does by itself.
	refused bool
	lease   *shard.Lease
	// number counts its fetches: one that was given up may end behind the next.
	number int
}

// lookahead is the memory of a loop for it.
type lookahead struct {
	parser resp.Parser
	args   [][]byte
	keys   keyFinder
	needs  shard.Needs
	// database is the one that will be selected, and grows says that a command may need memory.
	database int
	grows    bool
}

const errTooMuch resp.Error = "OOM the values that the command needs do not fit into max_memory together"

// dispatchFetched is dispatch for a command of so many bytes, behind which more have arrived.
func (s *Session) dispatchFetched(args [][]byte, bytes int, behind []byte) bool {
	f := &s.fetching
	if f.ready < bytes && !s.fetch(args, bytes, behind) {
		return false
	}
	if f.refused {
		c, _ := resolve(s.engine.Table.Lookup(args[0]), args)
		s.Refuse(c, errTooMuch)
	} else if !s.dispatch(args) {
		return false
	}
	f.passed(bytes)
	return true
}

// passed says that so many bytes of commands were seen off.
func (f *fetching) passed(bytes int) {
	f.ready, f.alone, f.refused = max(f.ready-bytes, 0), max(f.alone-bytes, 0), false
}

// fetch says whether a command and those behind it can run. If not, the session is held.
func (s *Session) fetch(args [][]byte, bytes int, behind []byte) bool {
	f, l, set := &s.fetching, &s.loop.lookahead, s.engine.Shards
	if f.alone > 0 {
		behind = nil
	}
	ahead := 0
	if l.database, l.grows = s.db, false; s.authenticated || s.engine.Accounts.Free() {
		ahead = l.scan(s, args, behind)
	}
	defer l.needs.Reset()
	crowded := l.grows && set.Crowded() && s.engine.writeRefusal(true) == nil
	if s.engine.closed.load()&(closedLoading|closedBusy) != 0 || !crowded && set.InMemory(l.needs) { // the gate refuses the first
		f.ready = bytes + ahead
		return true
	}
	needs := l.needs.Clone()
	if !s.fence() { // so that it has one lease at a time
		return false
	}
	f.end()
	s.hold = holdFetch
	f.number++
	number := f.number
	s.engine.fetches.Go(func() {
		if crowded {
			set.AwaitRoom()
		}
		lease, err := set.Fetch(needs, true)
		s.post(func() {
			if s.hold == holdFetch && f.number == number {
				s.fetched(lease, err, bytes, ahead)
			} else {
				lease.End()
			}
		})
	})
	return false
}

func (s *Session) fetched(lease *shard.Lease, err error, bytes, ahead int) {
	f := &s.fetching
	if f.lease = lease; err != nil && ahead > 0 {
		f.alone = bytes + ahead
	} else {
		f.ready, f.refused = bytes+ahead, err != nil
	}
	s.release()
	s.endFetch()
}

// endFetch is called when a session has come to a stop, after which it has to look again.
func (s *Session) endFetch() {
	s.fetching.ready, s.fetching.refused = 0, false
	if s.pipeline.empty() || s.hold == holdBlock { // the keys that one waits for stay in any case
		s.fetching.end()
	}
}

func (f *fetching) end() {
	f.lease.End()
	f.lease = nil
}

// scan finds the needs of a command and of those behind it, and says how many bytes these are.
func (l *lookahead) scan(s *Session, args [][]byte, behind []byte) (ahead int) {
	l.parser.Reset()
	for count := 1; l.add(s, args) && count < s.burstLimit(); count++ {
		next, n, err := l.parser.Next(behind[ahead:], s.limits(), l.args[:0])
		if err != nil || n == 0 {
			break
		}
		args, l.args, ahead = next, next, ahead+n
	}
	clear(l.args)
	return ahead
}

// add adds the needs of a command, and says whether those behind it will run without a stop.
func (l *lookahead) add(s *Session, args [][]byte) (more bool) {
	if len(args) == 0 {
		return true
	}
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
	return c.Start == nil && !c.Is(Blocking)
}

func (l *lookahead) addResolved(e *Engine, c *Command, args [][]byte) {
	if l.grows = l.grows || c.Is(DenyOOM) || c.Script != nil; c.fullName == "select" {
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
	switch *k = (*k)[:0]; {
	case c.simpleKey > 0:
		*k = append(*k, c.simpleKey)
	case c.Find != nil:
		found, _ := c.Find(args) // the command says what is wrong
		*k = append(*k, found...)
	default:
		for i := range c.Keys {
			*k = c.Keys[i].positions(args, *k)
		}
	}
	for _, at := range *k {
		needs.Add(set, database, args[at])
	}
}

// Fetch is shard.Set.Fetch for changes that are about to be applied, after AwaitRoom. The lease is nil if none is
// needed. The caller holds no turn.
func (e *Engine) Fetch(changes []Change) *shard.Lease {
	if e.Shards.Backend() == nil {
		return nil
	}
	e.Shards.AwaitRoom()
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
