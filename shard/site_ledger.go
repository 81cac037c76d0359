package shard

import (
	"iter"

	"hyperkv/internal/accounts"
	"hyperkv/internal/effect"
	"hyperkv/internal/quantity"
	"hyperkv/resp"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A server that is a site keeps a ledger beside its data: which of its changes other sites have yet to see. The
// ledger lies in databases whose numbers no client can select, under the names of the keys that it is about. So
// log, snapshots, Raft and undo carry it with the data, while expiry, eviction, observers and FLUSHALL pass it by.
// What it holds is the business of a Scribe.

const (
	// LedgerFirst is the number of the first database of the ledger.
	LedgerFirst = 1 << 16
	// LedgerTables is how many of them there are for each database of clients.
	LedgerTables = 4
)

// DatabasesFor returns the lowest setting of databases that has room for a database of clients, or of the ledger.
func DatabasesFor(database int) int {
	if database >= LedgerFirst {
		database = (database - LedgerFirst) / LedgerTables
	}
	return database + 1
}

// A Scribe writes the ledger of a shard. Its methods are called under the turn.
type Scribe interface {
	// Before hears what is about to happen to a key, which has e so far, and must not change anything. Of an
	// edit, the answer is told of each member; nil is nobody.
	Before(deed Deed, database int, key []byte, hash uint64, e keyspace.Entry) object.MemberObserver
	// Increments says that the command adds to the numbers that it changes.
	Increments()
	// Drains says that the next key which is removed goes with its last members.
	Drains()
	// Again says that the command would have added a member, if that were not there.
	Again(database int, key, member []byte)
	// Close writes down what it has heard, once the command is over. What it gives to Shard.Note becomes a part
	// of the command's record.
	Close()
	// Covers says that it writes down what happens to a key, as it does but for slots on their way.
	Covers(key []byte) bool
	// AwaitsCopy says that the site began empty, and that another which it reaches may be about to send it a key.
	AwaitsCopy(key []byte) bool
	// IsArriving says that the key has only some of the members that another site is sending.
	IsArriving(database int, key []byte) bool
	// Site is the number of the site.
	Site() int
}

// A Deed is what happens to a key.
type Deed uint8

// The deeds.
const (
	Replaces   Deed = iota // it gets a value, whatever it had
	Overwrites             // a string is written into
	Edits                  // a collection changes inside
	Times                  // it gets another deadline
	Removes
	Expires
)

var deeds = [...]Deed{opResize: Overwrites, opDeadline: Times, opEdit: Edits, opDelete: Removes, opExpire: Expires}

// ledger is what a shard has of it. Owned by the turn.
type ledger struct {
	databases []*keyspace.DB // from LedgerFirst on
	existing  databaseSet    // the indexes of those that are not nil
	scribe    Scribe
	// noted are effects that leave with the next record of the shard; kept backs them.
	noted   []effect.Effect
	kept    keptArgs
	touched bool
	size    size
	room    ledgerRoom
	reserve tombstoneReserve
}

// Scribed says that a shard has a Scribe. Whoever has the turn of one that has is told so. Safe for concurrent use.
func (set *Set) Scribed() bool { return set.scribes.Load() != 0 }

// SetScribe says who writes the ledger from now on, nil for nobody. Owned by the turn.
func (s *Shard) SetScribe(scribe Scribe) {
	if s.ledger.scribe != nil {
		s.set.scribes.Add(-1)
	}
	if s.ledger.scribe = scribe; scribe != nil {
		s.set.scribes.Add(1)
	}
	s.listen(listenScribe, scribe != nil)
	s.ExemptLedger(false)
	s.ledger.room.evictionsToCutOff = 0
}

// Scribe is who writes it at present. Owned by the turn.
func (s *Shard) Scribe() Scribe { return s.ledger.scribe }

// MayUndo says that what changes now may be undone. Owned by the turn.
func (s *Shard) MayUndo() bool { return s.undoes() }

// Note records an effect of the Scribe. Owned by the turn.
func (s *Shard) Note(database int, args ...[]byte) {
	if l := &s.ledger; s.set.effects != nil {
		l.noted = append(l.noted, effect.Effect{Database: database, Args: l.kept.copy(args)})
	}
}

// Increments says that the command adds to the numbers that it changes in a key, so that what other sites add
// at the same time counts too.
func (c *Call) Increments(key []byte) {
	if scribe := c.ScribeOf(key); scribe != nil {
		scribe.Increments()
	}
}

// Again says that the command would have added a member if it were not there, so that it outlives a removal at
// another site.
func (c *Call) Again(key, member []byte) {
	if scribe := c.ScribeOf(key); scribe != nil {
		scribe.Again(c.DB.Number, key, member)
	}
}

// ObserveAgain is Again for members of any kind. It returns the observer to tell of them, which is nil unless a site records the command.
func (c *Call) ObserveAgain(key []byte) object.MemberObserver {
	if scribe := c.ScribeOf(key); scribe != nil {
		return scribe.Before(Edits, c.DB.Number, key, c.hashOf(key), c.DB.HeldPortion(key, OfQueues))
	}
	return nil
}

// exchangedMemberBytes is about the peak memory that a site needs for each member of a value that it receives or sends whole.
const exchangedMemberBytes = 1 << 10

// ExchangeRefusal returns the reply to a client that gives a value so many members that a site could not exchange them within
// max_memory. It is for types whose members are far smaller than their metadata. One merge, RENAME or full transfer carries them all.
func (c *Call) ExchangeRefusal(key []byte, members int) error {
	if !c.IsRefusable() || c.ScribeOf(key) == nil {
		return nil
	}
	needed, allowed := int64(members)*exchangedMemberBytes, accounts.ExchangedValue.Of(c.set.limit.Load().MaxMemory)
	if allowed == 0 || needed <= allowed {
		return nil
	}
	return resp.Error("OOM sites need up to " + quantity.Bytes(needed) + " to exchange a value of this size, which is more than half of max_memory")
}

const errAwaitsCopy resp.Error = "LOADING the site awaits its first copy of the data, and cannot tell yet whether the key exists"

// AbsenceRefusal returns the reply to a client that writes on the condition that a key or member is absent, or that
// makes a whole value of its absence. It is nil if the site can tell.
// Such a write would otherwise replace the value at all sites.
func (c *Call) AbsenceRefusal(key []byte) error {
	if scribe := c.ScribeOf(key); scribe != nil && c.IsRefusable() && scribe.AwaitsCopy(key) {
		return errAwaitsCopy
	}
	return nil
}

// Site is the number of the site that makes the command's changes of a key; 0 if there is none, or if they were
// made elsewhere.
func (c *Call) Site(key []byte) int {
	if scribe := c.ScribeOf(key); scribe != nil && !c.Exact() {
		return scribe.Site()
	}
	return 0
}

// ScribeOf is who records the changes of a key, nil for nobody.
func (c *Call) ScribeOf(key []byte) Scribe {
	if !c.set.Scribed() {
		return nil
	}
	return c.shardOf(key, c.hashOf(key)).ledger.scribe
}

// spares says that the shard must not remove a key by itself, because the ledger or a follower of the cluster would not know of that.
func (s *Shard) spares(key []byte) bool {
	return s.ledger.scribe != nil && !s.ledger.scribe.Covers(key) || s.role.unserved != nil && s.role.unserved(key)
}

// sparesFromEviction is spares for an eviction. That of a key which is arriving would leave the rest of the key at all sites.
func (s *Shard) sparesFromEviction(database int, key []byte) bool {
	return s.spares(key) || s.ledger.scribe != nil && s.ledger.scribe.IsArriving(database, key)
}

// scribeListener tells the Scribe, the change recorder of a site. It is active while the shard has one.
type scribeListener struct{}

func (scribeListener) beforeChange(s *Shard, n *notice) {
	if n.concernsClients() {
		n.addMemberObserver(s.ledger.scribe.Before(deeds[n.op], n.database, n.key, n.hash, n.current()))
	}
}

func (scribeListener) beforeMove(s *Shard, n *notice) {
	s.ledger.scribe.Before(Removes, n.database, n.key, n.hash, n.current())
}

func (scribeListener) beforeEdit(*Shard, *Collection) {} // beforeChange has asked who is told of members

func (scribeListener) beforeFlush(s *Shard, c *Call, database int) {
	if db := s.databases[database]; db != nil {
		s.tellScribeOfFlush(c, database, db)
	}
}

func (scribeListener) beforeSwap(*Shard, *Call, int, int) {} // a site refuses SWAPDB

// flushBatch is of how many keys a scribe hears at a time when their database is emptied.
const flushBatch = 1024

// tellScribeOfFlush tells of each key that it goes. Outside a unit that is recorded in parts, each of which removes
// its keys, so that the effects of all need not be in memory at once.
func (s *Shard) tellScribeOfFlush(c *Call, database int, db *keyspace.DB) {
	inParts := c.effects.units == 0
	for cursor, more := uint64(0), true; more; {
		for told := 0; more && told < flushBatch; more = cursor != 0 {
			cursor = db.Scan(cursor, func(e keyspace.Entry) {
				told++
				if s.ledger.scribe.Before(Removes, database, e.Key(), Hash(e.Key()), e); inParts {
					s.Note(database, effectDelete, e.Key())
				}
			})
		}
		if inParts {
			s.settleLedger()
		} else {
			s.ledger.scribe.Close()
		}
	}
}

// closeLedgers puts what the scribes of the call's shards have to record before the effects of the current command.
func (c *Call) closeLedgers() {
	b := &c.effects
	for _, s := range c.shards {
		l := &s.ledger
		if l.scribe == nil {
			continue
		}
		l.scribe.Close()
		if n := len(l.noted); n > 0 {
			b.list = append(b.list, l.noted...)
			copy(b.list[b.command+n:], b.list[b.command:])
			copy(b.list[b.command:], l.noted)
			l.forget() // the arguments stay until the next Note, by when they are handed over or copied
		}
	}
}

// settleLedgers is settleEffects for a command that has none of its own.
func (c *Call) settleLedgers() {
	c.effects.named = true
	c.settleEffects()
}

// settleLedger records what has happened outside a command.
func (s *Shard) settleLedger() {
	l := &s.ledger
	if l.scribe.Close(); len(l.noted) > 0 {
		s.set.effects(s.set.Shards[s.Index:s.Index+1], l.noted)
		l.forget()
	}
}

func (l *ledger) forget() {
	clear(l.noted)
	if l.noted = l.noted[:0]; cap(l.noted) > keptArgsMost {
		l.noted = nil
	}
	l.kept.reuse()
}

// database is the one of a number, nil until it is written to.
func (s *Shard) database(number int) *keyspace.DB {
	if uint(number) < uint(len(s.databases)) {
		return s.databases[number]
	}
	if number -= LedgerFirst; number < len(s.ledger.databases) {
		return s.ledger.databases[number]
	}
	return nil
}

// ledgerOf is the first table of the ledger for a database of clients, which most changes of a key go to.
func (s *Shard) ledgerOf(database int) *keyspace.DB {
	if at := database * LedgerTables; at < len(s.ledger.databases) {
		return s.ledger.databases[at]
	}
	return nil
}

func (s *Shard) ledgerForWrite(number int) *keyspace.DB {
	l := &s.ledger
	number -= LedgerFirst
	for number >= len(l.databases) {
		l.databases = append(l.databases, nil)
	}
	if l.databases[number] == nil {
		l.databases[number] = s.newDatabase()
		l.existing.add(number)
	}
	return l.databases[number]
}

// LedgerDatabases yields those that there are, with their numbers. Owned by the turn.
func (s *Shard) LedgerDatabases() iter.Seq2[int, *keyspace.DB] {
	return func(yield func(int, *keyspace.DB) bool) {
		for i := range s.ledger.existing.all {
			if !yield(LedgerFirst+i, s.ledger.databases[i]) {
				return
			}
		}
	}
}

// AllDatabases yields those of clients that there are, and those of the ledger. Owned by the turn.
func (s *Shard) AllDatabases(yield func(int, *keyspace.DB) bool) {
	for number := range s.existing.all {
		if !yield(number, s.databases[number]) {
			return
		}
	}
	s.LedgerDatabases()(yield)
}

// touch says that the size of a database is to be published.
func (s *Shard) touch(database int) {
	if database >= LedgerFirst {
		s.ledger.touched, database = true, 0
	}
	s.stats.touch(database)
}

// measureLedger brings the ledger's part of the footprint up to date. Its keys do not count: none can be evicted.
func (s *Shard) measureLedger() {
	l, f := &s.ledger, &s.footprint
	was := l.size
	l.size, l.touched = size{}, false
	for _, db := range s.LedgerDatabases() {
		is := sizeOf(db)
		l.size.bytes, l.size.free, l.size.sweeping = l.size.bytes+is.bytes, l.size.free+is.free, l.size.sweeping+is.sweeping
	}
	f.bytes, f.free, f.sweeping = f.bytes+l.size.bytes-was.bytes, f.free+l.size.free-was.free, f.sweeping+l.size.sweeping-was.sweeping
}

// HasLedger reports whether the shard has CRDT metadata. Owned by the turn.
func (s *Shard) HasLedger() bool {
	for range s.LedgerDatabases() {
		return true
	}
	return false
}

// DropLedger gives back the memory of those databases of the ledger that are empty, or of all. It is not
// recorded. Owned by the turn, outside a unit.
func (s *Shard) DropLedger(all bool) {
	for number, db := range s.LedgerDatabases() {
		if all || db.Len() == 0 && s.disk == nil { // a backend is searched for what a database leaves behind
			s.beforeEmptying(db)
			s.ledger.databases[number-LedgerFirst] = nil
			s.ledger.existing.remove(number - LedgerFirst)
			s.discard(db, true)
			s.touch(number)
		}
	}
}
