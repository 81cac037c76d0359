package shard

import (
	"bytes"
	"math"
	"math/bits"

	"hyperkv/internal/invariant"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// An Observer hears of every change of a shard's keys, whoever makes it: a command,
// expiry, a replay, the primary.
//
// What belongs together is a unit: one command, all commands of an EXEC, one slice of
// expiry. However often a unit changes a key, its observers hear of it twice:
//
//	Before   the first change is about to happen; the key has what it had before the unit
//	After    the unit is over, the shard's turn is still held
//
// After is called in the order in which the changes began. Both are called under the
// shard's turn, must not block, and must not change a key. After is also called for what was
// undone: a key has then what it had, and a change of a whole database is not Visible.
// A very long unit tells in parts, all under one turn: see CompactUnit.
type Observer interface {
	Before(*Change)
	After(*Change)
}

// A CloseObserver is an Observer that has to know more than which keys change: who would undo
// it, or tell others no more than what is new.
type CloseObserver interface {
	Observer
	// Members is asked before a collection changes inside: the answer is told of each member,
	// nil is nobody. What a new collection is filled with by the command that makes it is not
	// told one by one.
	Members(*Change) object.MemberObserver
	// Loses is called before a key loses all that it has: it is deleted, gets another value, or
	// is a string that is written into.
	Loses(*Change)
}

// A Change is what a unit does to one key, or to a whole database, which is one change
// whatever is in it. It is borrowed from the shard; its Key lives until the unit is over.
type Change struct {
	Database int
	Key      []byte
	// All says that there is no single key: all of the database is emptied, or exchanged with
	// that of the number Exchanged, which is -1 for none.
	All       bool
	Exchanged int
	// By is the client that has changed it, nil if it was the server itself, or both.
	By *Client
	// Expired says that the key goes because its time has come. It is known before.
	Expired bool
	// Visible says that the key reads otherwise than before, and Awaited that somebody
	// who waits for the key may have got what he waits for. What happens to the groups of
	// a stream is neither, as in Redis. Both are known after the unit.
	Visible, Awaited bool

	// visible and awaited are in which round it became so, see shardUndo; 0 for not at all.
	visible, awaited uint32
	// changesValue says that more than the key's deadline has changed, and isEvicted that the key went to make room.
	changesValue, isEvicted bool

	now    int64 // for the unit, of a whole database
	shard  *Shard
	in     *keyspace.DB // the database that the key is in, whatever its number is by now
	hash   uint64
	moment int
	next   int32 // the change behind this one with a hash that ends alike, or -1
}

// Entry is what the key has now, which may be a stub.
func (c *Change) Entry() keyspace.Entry {
	if c.shard.numberOf(c.in, c.Database) < 0 {
		return keyspace.Entry{} // it was emptied
	}
	return c.in.Find(c.hash, c.Key)
}

// Collection is the list, set, sorted set, hash or stream that the key has now, for who only
// reads; nil if it has none in memory.
func (c *Change) Collection() *Collection {
	e := c.Entry()
	if !e.Exists() || e.IsString() || e.IsStub() {
		return nil
	}
	v := c.shard.collectionOf(c.Database, e)
	return &v
}

// Moment numbers, within the unit, the last thing that has happened to the key so far.
func (c *Change) Moment() int { return c.moment }

// ChangeOf is what the unit has done so far to a key of the selected database, nil for nothing.
func (c *Call) ChangeOf(key []byte) *Change {
	hash := c.hashOf(key)
	s := c.shardOf(key, hash)
	if len(s.unit.changes) == 0 {
		return nil
	}
	return s.unit.find(s.databases[c.DB.Number], hash, key)
}

// Last says, in After, that nobody hears of another change in the unit.
func (c *Change) Last() bool { return c == &c.shard.unit.changes[len(c.shard.unit.changes)-1] }

// Shard is the shard of the key.
func (c *Change) Shard() *Shard { return c.shard }

// unit is what has changed on a shard since its current unit began. It stays empty while
// there is no observer. Owned by the turn.
type unit struct {
	changes []Change
	moment  int    // how many mutations there were
	names   []byte // backs the keys of changes
	// index finds the changes of many keys: the last one, by the end of its hash.
	index []int32
}

const (
	// unitFew is how many changes are looked through one by one.
	unitFew = 8
	// unitKeptMost is how many changes there may be room for when a unit is over, and
	// unitNamesMost for how many bytes of keys.
	unitKeptMost  = 1 << 10
	unitNamesMost = 64 << 10
)

// find is the change of a key, nil if it has not changed yet.
func (u *unit) find(in *keyspace.DB, hash uint64, key []byte) *Change {
	if len(u.index) == 0 {
		for i := range u.changes {
			if c := &u.changes[i]; c.hash == hash && c.in == in && bytes.Equal(c.Key, key) {
				return c
			}
		}
		return nil
	}
	for i := u.index[hash%uint64(len(u.index))]; i >= 0; i = u.changes[i].next {
		if c := &u.changes[i]; c.hash == hash && c.in == in && bytes.Equal(c.Key, key) {
			return c
		}
	}
	return nil
}

// add adds a change, whose key is copied.
func (u *unit) add(c Change) *Change {
	at := len(u.names)
	u.names = append(u.names, c.Key...)
	c.Key = u.names[at:len(u.names):len(u.names)]
	u.changes = append(u.changes, c)
	switch n := len(u.changes); {
	case n > unitFew && n > len(u.index):
		u.index = make([]int32, 4<<bits.Len(uint(n)))
		for i := range u.index {
			u.index[i] = -1
		}
		for i := range u.changes {
			u.enter(i)
		}
	case len(u.index) > 0:
		u.enter(n - 1)
	}
	return &u.changes[len(u.changes)-1]
}

func (u *unit) enter(i int) {
	first := &u.index[u.changes[i].hash%uint64(len(u.index))]
	u.changes[i].next, *first = *first, int32(i)
}

// clear forgets all changes.
func (u *unit) clear() {
	clear(u.changes)
	u.changes, u.moment, u.names, u.index = u.changes[:0], 0, u.names[:0], nil
	if cap(u.changes) > unitKeptMost || cap(u.names) > unitNamesMost {
		*u = unit{}
	}
}

// An observerSet has a bit for each Observer of a shard that is active. Owned by the turn.
type observerSet uint64

const (
	observeWatchers observerSet = 1 << iota
	observeWaiters
	observeIndexer
	observeOthers // the first of those that Observe has added
)

// noRound is the round of what nobody may undo.
const noRound = 1

// round is that of what happens now.
func (s *Shard) round() uint32 {
	if s.undoes() {
		return s.undo.round
	}
	return noRound
}

// observersMax is how many observers Observe adds to a shard at most.
const observersMax = 64 - 3

// setObserving lets an observer join or leave. All observers together are one listener.
func (s *Shard) setObserving(who observerSet, active bool) {
	if !active {
		s.observing &^= who
	} else if s.observing&who == 0 {
		invariant.Assert(len(s.unit.changes) == 0, "somebody begins to observe in the middle of a unit")
		s.observing |= who
	}
	s.listen(listenObservers, s.observing != 0)
}

// Observe has an observer of each shard of the call hear of all changes that follow, until
// stop is called, with the same shards.
func (c *Call) Observe(observer func(*Shard) Observer) (stop func(*Call)) {
	places := make(map[*Shard]int)
	for _, s := range c.shards {
		place := 0
		for place < len(s.observers) && s.observers[place] != nil {
			place++
		}
		invariant.Assert(place < observersMax, "a shard has too many observers")
		if place == len(s.observers) {
			s.observers = append(s.observers, nil)
		}
		s.observers[place] = observer(s)
		s.setObserving(observeOthers<<place, true)
		places[s] = place
	}
	return func(c *Call) {
		for _, s := range c.shards {
			s.setObserving(observeOthers<<places[s], false)
			s.observers[places[s]] = nil
		}
	}
}

// eachObserver calls f for the Observers that listen.
func (s *Shard) eachObserver(f func(Observer)) {
	for left := s.observing; left != 0; left &= left - 1 {
		switch who := left & -left; who {
		case observeWatchers:
			f(&s.watched)
		case observeWaiters:
			f(&s.waiting)
		case observeIndexer:
			f(&s.indexing)
		default:
			f(s.observers[bits.TrailingZeros64(uint64(who/observeOthers))])
		}
	}
}

// eachCloseObserver calls f for the CloseObservers among them.
func (s *Shard) eachCloseObserver(f func(CloseObserver)) {
	if s.observing < observeOthers { // watchers, waiters and the Indexer are none
		return
	}
	s.eachObserver(func(o Observer) {
		if closer, is := o.(CloseObserver); is {
			f(closer)
		}
	})
}

// observersListener collects the mutations of a unit into one Change for each key, and tells the Observers.
type observersListener struct{}

func (observersListener) beforeChange(s *Shard, n *notice) {
	if !n.concernsClients() || s.observing == observeIndexer && !s.indexing.indexer.Covers(n.database, n.key) {
		return
	}
	c := s.begin(n.db, n.database, n.hash, n.key, n.op == opExpire)
	c.changesValue, c.isEvicted = c.changesValue || n.op != opDeadline, n.evicts
	if c.visible == 0 && !n.unwatched && n.op != opExpire {
		c.visible = s.round()
	}
	if c.awaited == 0 && !n.unawaited {
		c.awaited = s.round()
	}
	if n.op == opExpire {
		c.By = nil
	}
	s.unit.moment++
	c.moment = s.unit.moment
	switch n.op {
	case opDeadline:
	case opEdit:
		s.eachCloseObserver(func(o CloseObserver) { n.addMemberObserver(o.Members(c)) })
	default:
		s.tellLoss(c)
	}
}

func (observersListener) beforeMove(s *Shard, n *notice) {
	s.tellLoss(s.begin(n.db, n.database, n.hash, n.key, false))
}

func (observersListener) beforeEdit(*Shard, *Collection) {} // beforeChange has asked who is told of members

func (observersListener) beforeFlush(s *Shard, c *Call, database int) {
	s.beginAll(database, -1, c.Now)
}

func (observersListener) beforeSwap(s *Shard, c *Call, a, b int) { s.beginAll(a, b, c.Now) }

// tellLoss tells the CloseObservers that a key is about to lose its value, if it has one.
func (s *Shard) tellLoss(c *Change) {
	s.eachCloseObserver(func(o CloseObserver) {
		if c.Entry().Exists() {
			o.Loses(c)
		}
	})
}

// begin is the change of a key in the current unit, of which the observers are told if it is
// new.
func (s *Shard) begin(in *keyspace.DB, database int, hash uint64, key []byte, expired bool) *Change {
	c := s.unit.find(in, hash, key)
	if c == nil {
		c = s.unit.add(Change{
			Database: database, Key: key, By: s.by, Exchanged: -1, Expired: expired, shard: s, in: in, hash: hash, next: -1,
		})
		s.eachObserver(func(o Observer) { o.Before(c) })
	}
	return c
}

// beginAll is begin for a database that is about to be emptied, or exchanged with another; -1 is none.
func (s *Shard) beginAll(database, exchanged int, now int64) {
	c := s.unit.add(Change{
		Database: database, All: true, Exchanged: exchanged, visible: s.round(), awaited: s.round(), now: now, shard: s, next: -1,
	})
	s.eachObserver(func(o Observer) { o.Before(c) })
}

// tellObservers ends the unit on the call's shards, and says whether somebody waits for what
// has changed.
func (c *Call) tellObservers() (awaited bool) {
	for _, s := range c.shards {
		s.settleUnit()
		awaited = awaited || len(s.waiting.ready) != 0
	}
	return awaited
}

// settleUnit tells the observers that the unit is over, if anything has changed.
func (s *Shard) settleUnit() {
	if s.listening&listenScribe != 0 {
		s.settleLedger()
	}
	if len(s.unit.changes) > 0 {
		s.tellAfter()
	}
}

func (s *Shard) tellAfter() {
	s.tellAfterFirst(math.MaxInt)
	s.unit.clear()
}

// tellAfterFirst calls After for up to so many of the unit's changes.
func (s *Shard) tellAfterFirst(count int) {
	for i := 0; i < min(count, len(s.unit.changes)); i++ {
		c := &s.unit.changes[i]
		c.Visible, c.Awaited = c.visible != 0, c.awaited != 0
		s.eachObserver(func(o Observer) { o.After(c) })
	}
}
