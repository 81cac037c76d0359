package shard

import (
	"math"
	"runtime"
	"sync/atomic"
	"time"

	"golang.org/x/sys/cpu"

	"hyperkv/internal/clock"
	"hyperkv/internal/invariant"
	"hyperkv/shard/evict"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A Shard is one partition of the keyspace. Except for the fields that say
// otherwise it is owned by its turn.
type Shard struct {
	// Index is the shard's number, from 0. Immutable.
	Index int
	set   *Set
	_     cpu.CacheLinePad

	// turn is one of the turn states; it guards everything below it.
	turn atomic.Uint32
	// stranded says that the turn was freed with nodes left in mailbox.first.
	stranded atomic.Bool
	mailbox  mailbox
	turns    uint64  // how often the turn has been taken
	bundle   *Bundle // that holds the turn, if one does

	databases []*keyspace.DB // by number; nil until first written. See setDatabase.
	existing  databaseSet    // the numbers of those that are not nil
	ledger    ledger
	disk      *shardDisk // nil without a Backend
	listening listenerSet
	observing observerSet
	observers []Observer // that Observe has added; nil for who has left
	unit      unit
	by        *Client // whose command changes something at the moment, nil if none does
	watched   watchTable
	waiting   waitTable
	expiry    expiry
	eviction  eviction
	indexing  indexing
	footprint footprint
	balances  balances
	stats     stats
	random    uint64 // state of the generator behind Call.Random
	keeper    keeper
	upkeep    upkeep
	role      role
	cut       *cut // nil unless a snapshot is taken
	transfers []*Transfer
	undo      shardUndo
	steps     steps
	notice    notice
	call      Call
	versions  versions
	bookmarks bookmarks
}

// steps counts work that must not grow with what a command leaves alone. Tests hold the counts to that.
type steps struct {
	waiters    int // entries and queues looked at after a change
	databases  int // visited for statistics, expiry and upkeep
	limitReads int // writes that have read the other shards to make room
}

// Options says how a Set is built.
type Options struct {
	Shards    int // at least 1
	Databases int // at least 1
	Commands  int // how many command identifiers the statistics count
	Seed      uint64
	// Inline lets any goroutine run an idle shard; without it only the shard's
	// keeper does, and everyone else posts.
	Inline bool
	// Clustered routes keys by slot, and lets each shard follow until it is told to lead.
	Clustered bool
	// Site keeps a ledger, and the keys of a partition on one shard.
	Site bool
	// ExpiryInterval is the longest time between two looks for expired keys, and
	// ExpiryBatch how many of them are removed between two looks at the clock; 0
	// for the defaults.
	ExpiryInterval time.Duration
	ExpiryBatch    int
	// UpkeepInterval is how often each keeper looks for memory to give back; 0 for the default.
	UpkeepInterval time.Duration
	Clock          clock.Clock
	Hooks          Hooks
	EventClasses   *atomic.Int64 // see Set.EventClasses; nil: those of the letter A, if Hooks.Event is set
}

// Hooks is what a shard tells its surroundings. Every function may be nil and
// is called under the shard's turn, so it must not block.
type Hooks struct {
	// Effects receives what was changed, in the form that reproduces it.
	Effects EffectSink
	// Event receives a keyspace event in the sense of Redis' notifications.
	Event func(s *Shard, database int, class EventClass, name string, key []byte)
	// FieldEvent follows Event for a change of a hash's fields, while EventClasses has one of S, T, I and V.
	FieldEvent func(s *Shard, database int, name string, key []byte, fields [][]byte)
	// Read receives a command of a client that Tracks, whatever it has done.
	Read func(c *Call)
	// Slow receives a command that took longer than the slow log allows.
	Slow func(c *Call, nanos int64)
	// Measured receives a command for which Set.Measures is true.
	Measured func(c *Call, nanos int64, replyBytes int)
	// IndexBacklog is called when HasIndexBacklog may have changed. hasEased says that fewer writes may have to wait, as when the
	// backlog of one index is no longer long: see Shard.NoteIndexBacklog.
	IndexBacklog func(hasEased bool)
	// Writes says whether the command with that identifier is a write.
	Writes func(command int) bool
	// Scattered says whether a node sends the command with that identifier to each group, and counts it itself.
	Scattered func(command int) bool
	// WithinAllowance lowers a limit on a reply to what the connections of the client's tenant may hold.
	WithinAllowance func(c *Client, limitBytes int) int
	// OtherBytes is what counts towards the Limit beside the dataset. It is also called without a turn.
	OtherBytes func() int64
	// PendingBytes is the part of OtherBytes that is freed when waiting commands have run. With a Backend it is no reason to
	// refuse a write. It is also called without a turn.
	PendingBytes func() int64
	// MayEvict says whether keys may be evicted now; without it they may unless expiry is held. It is also
	// called without a turn.
	MayEvict func() bool
}

// A Set is all shards of one process. It is immutable apart from what its
// fields say, and safe for concurrent use.
type Set struct {
	Shards []*Shard
	Router Router
	clock  clock.Clock
	hooks  Hooks
	// effects is nil when nobody listens. It is read under some turn and written under all.
	effects EffectSink
	// readsPacked says that effects was set by SetPackedEffects.
	readsPacked bool
	_           cpu.CacheLinePad
	order       sequencer
	// arrivals numbers those who wait, in the order in which they began to.
	arrivals atomic.Uint64
	// roughBytes is the sum of the shards' footprint.rough.
	roughBytes atomic.Int64
	// unsweptBytes is the sum of their footprint.toldUnswept.
	unsweptBytes atomic.Int64
	// flushedBytes is the sum of their cut.flushed.
	flushedBytes atomic.Int64
	// withheld is that of their cuts.
	withheld   withheldValues
	exceeded   exceededTime
	victimIdle atomic.Int64
	// exhaustions counts how often Exhausted has said yes.
	exhaustions atomic.Uint64
	// chains is how many Chains are under way.
	chains atomic.Int64
	_      cpu.CacheLinePad
	// contendedAt is the clock.Stamp at which a goroutine last found a turn taken; see Bundle.
	contendedAt atomic.Int64
	// What all cores write lies above, apart from what every command reads.
	_ cpu.CacheLinePad

	// epoch is incremented by whatever invalidates a Reader's values without changing the versions of their keys.
	epoch atomic.Uint64
	// indexBacklogs is the sum of the shards' indexing.longBacklogs, and one more while there are expectedIndexBytes.
	indexBacklogs atomic.Int32
	// expectedIndexBytes is the sum of ExpectIndexBytes.
	expectedIndexBytes atomic.Int64
	// EventClasses are those that Hooks.Event is told of, as their Bits. Others may change it.
	EventClasses *atomic.Int64
	// SlowNanos is the duration from which a command is reported to Hooks.Slow;
	// negative for never.
	SlowNanos atomic.Int64
	// MeasuredBytes is the size from which a command is reported to Hooks.Measured: 0 for every command. It must stay
	// at math.MaxInt64 in a set without that hook.
	MeasuredBytes atomic.Int64
	// RepeatedBytesMax bounds the replies that may hold the same data any number of times,
	// because a count or a list of names says how often: a few bytes could ask for more than there is
	// memory. What is longer is refused. It is changed before the set is used, if at all.
	RepeatedBytesMax int
	// swappedAt is the monotonic time of each database's last SWAPDB, 0 for none.
	swappedAt []atomic.Int64
	// TransferBytes is how many bytes of a large collection a Transfer copies at a time. It is
	// changed before the set is used, if at all.
	TransferBytes int
	// TransferGate, if set, is received from before each slice of a Transfer, so that a test can stop one half way. It
	// is set before the set is used, if at all.
	TransferGate chan struct{}
	// Libraries are what commands keep that belongs to the dataset and to no key: those of functions.
	// The set only holds them for these commands. They are changed before the set is used, if at all.
	Libraries any
	passing   atomic.Int64 // see Passing
	// incomingBytes is the size of the values that are about to be loaded from a Backend, and for which room is made.
	incomingBytes atomic.Int64
	// ActiveExpiry says whether keys are deleted when their time has come, or
	// only when somebody asks for them (DEBUG SET-ACTIVE-EXPIRE).
	ActiveExpiry atomic.Bool
	// ExpiryHeld keeps expired keys in place, absent to readers, while it is
	// above zero (CLIENT PAUSE WRITE: nothing may change), unless a write meets them.
	ExpiryHeld atomic.Int32
	// OnFlushAll, if set, is called by the command FLUSHALL under the turns of the shards that it has emptied. It must not block.
	OnFlushAll atomic.Pointer[func()]
	// Importing reports whether the server is in import mode; see Client.ImportSource.
	Importing atomic.Bool
	// Hosted is the weight of all shards that the fullest node of a cluster has: see Shard.SetWeight.
	Hosted atomic.Int64
	// Moving is how much more weight a node has at most, while slots or replicas move.
	Moving  atomic.Int64
	surplus atomic.Int64 // see SetSurplus

	// LazyExpiry and LazyRemoval say that the effect of a key whose time was up, and of one
	// that a command has removed without having been asked for that, is UNLINK and not DEL.
	LazyExpiry, LazyRemoval atomic.Bool

	// limits are the sizes up to which collections are packed.
	limits atomic.Pointer[object.Limits]

	limit atomic.Pointer[Limit] // on memory; never nil
	// quotas is nil unless some databases have a limit of their own.
	quotas atomic.Pointer[quotaTable]

	inline  bool
	disk    atomic.Pointer[setDisk] // nil without a Backend
	scribes atomic.Int32            // shards that have one

	expiryInterval time.Duration
	expiryBatch    int
	upkeepInterval time.Duration
	// onLong is called before something long runs, if it is set.
	onLong atomic.Pointer[func()]
	closed chan struct{}
	// oneProcessor reports whether GOMAXPROCS is 1. Asking the runtime would take the scheduler's global lock.
	oneProcessor atomic.Bool
}

// SetProcessors tells the set of a new GOMAXPROCS.
func (set *Set) SetProcessors(procs int) { set.oneProcessor.Store(procs == 1) }

// OnLong has f called whenever a keeper is about to run a long job, or has more
// keys to expire than fit a slice, and by LongAhead, so that the process can make
// room for it beside the event loops. f must not block.
func (set *Set) OnLong(f func()) { set.onLong.Store(&f) }

// LongAhead says that something long is about to run beside the event loops, or goes
// on: on one processor it would hold them up for up to ten milliseconds, as whatever waits in a
// system call does. Any goroutine may call it, often.
func (set *Set) LongAhead() {
	if f := set.onLong.Load(); f != nil {
		(*f)()
	}
}

// NewSet builds the shards and starts their keepers.
func NewSet(o Options) *Set {
	set := newSet(o)
	for _, s := range set.Shards {
		go s.keep()
	}
	return set
}

// newSet builds the shards without anyone to keep them.
func newSet(o Options) *Set {
	invariant.Assert(o.Shards > 0 && o.Databases > 0, "a set needs shards and databases")
	set := &Set{Router: Router{shards: o.Shards, byPartition: o.Site}, clock: o.Clock, hooks: o.Hooks, effects: o.Hooks.Effects, inline: o.Inline, closed: make(chan struct{}), RepeatedBytesMax: repeatedBytesMax, TransferBytes: transferBytes}
	set.swappedAt = make([]atomic.Int64, o.Databases)
	set.SetProcessors(runtime.GOMAXPROCS(0))
	if set.EventClasses = o.EventClasses; set.EventClasses == nil {
		set.EventClasses = new(atomic.Int64)
		if o.Hooks.Event != nil {
			set.EventClasses.Store(^(EventNew.Bit() | EventMiss.Bit() | overwriteBits))
		}
	}
	if set.clock == nil {
		set.clock = clock.System{}
	}
	set.expiryInterval, set.expiryBatch = o.ExpiryInterval, o.ExpiryBatch
	if set.expiryInterval <= 0 {
		set.expiryInterval = expiryIntervalDefault
	}
	if set.upkeepInterval = o.UpkeepInterval; set.upkeepInterval <= 0 {
		set.upkeepInterval = upkeepEvery
	}
	if set.expiryBatch <= 0 {
		set.expiryBatch = expiryBatchDefault
	}
	set.SetLimits(object.DefaultLimits)
	set.limit.Store(&Limit{Rules: evict.NewRules()})
	set.SlowNanos.Store(-1)
	set.MeasuredBytes.Store(math.MaxInt64)
	set.ActiveExpiry.Store(true)
	for i := range o.Shards {
		s := &Shard{
			Index:     i,
			set:       set,
			databases: make([]*keyspace.DB, o.Databases),
			random:    o.Seed + uint64(i)*0x9e3779b97f4a7c15,
		}
		s.watched.shard, s.waiting.shard = s, s
		s.stats.init(o.Commands)
		s.stats.public.databases = make([]publicDatabase, o.Databases)
		s.stats.averageTTL = make([]int64, o.Databases)
		s.stats.lookups = make([]lookups, o.Databases)
		s.footprint.databases = make([]size, o.Databases)
		s.keeper.init()
		s.expiry.init()
		set.Shards = append(set.Shards, s)
	}
	for i, s := range set.Shards {
		s.call.Bind(set, set.Shards[i:i+1]...)
		s.newChooser(set.Rules())
	}
	if o.Clustered {
		set.routeBySlot()
	}
	return set
}

// Close stops the keepers and gives the memory of all databases back. Nobody
// may use the set any more.
func (set *Set) Close() {
	close(set.closed)
	for _, s := range set.Shards {
		<-s.keeper.stopped
	}
	for _, s := range set.Shards {
		s.eviction.chooser.Close()
		if s.indexing.indexer != nil {
			s.indexing.indexer.Close()
		}
		for _, db := range s.AllDatabases {
			db.Close()
		}
		clear(s.databases)
		clear(s.ledger.databases)
		s.existing, s.ledger.existing = databaseSet{}, databaseSet{}
	}
}

// Of is the shard that has a key, given its Hash.
func (set *Set) Of(key []byte, hash uint64) *Shard { return set.Shards[set.Router.IndexOf(key, hash)] }

// Set is the set the shard belongs to.
func (s *Shard) Set() *Set { return s.set }

// Now is the time of the set's clock in milliseconds since the epoch.
func (set *Set) Now() int64 { return set.clock.NowMillis() }

// Submit hands a transaction over; it runs when its shards come to it, maybe
// before Submit returns.
func (set *Set) Submit(t *Transaction) { set.order.submit(t) }

// EnterAll takes the turns of all the given shards, or none of them. It never
// waits; false means: Submit a transaction over the same shards. The caller must:
// it may have kept from a shard somebody who had to look at its mailbox, and it is
// the transaction that sees to that.
//
// The mailboxes must all be empty once all turns are held. To drain one of them
// while holding another would run, on this shard only, a part of a transaction
// that the other still has in front of it, and the two shards would disagree on
// who was first.
func (set *Set) EnterAll(shards []*Shard) bool {
	if !allIdle(shards) {
		set.noteContention()
		return false
	}
	for i, s := range shards {
		invariant.Yield("set.enter")
		if !s.takeTurn() {
			set.ExitAll(shards[:i])
			return false
		}
	}
	for _, s := range shards {
		invariant.Yield("set.check")
		if s.mailbox.arrived() || s.mailbox.first != nil {
			set.ExitAll(shards)
			return false
		}
	}
	return true
}

const (
	// enterTries is how often EnterSoon tries, and enterLooks how often it looks whether a turn is free
	// between two tries: some microseconds in all.
	enterTries = 32
	enterLooks = 64
)

// EnterSoon is EnterAll for those who rather wait for some microseconds than be called back, which costs
// more. It holds nothing while it waits.
func (set *Set) EnterSoon(shards []*Shard) bool {
	for tries := 1; ; tries++ {
		if len(shards) == 1 {
			if shards[0].Enter() {
				return true
			}
		} else if set.EnterAll(shards) {
			return true
		}
		if tries == enterTries || tries == 1 && set.oneProcessor.Load() { // whoever has a turn does not run
			return false
		}
		for looks := 0; looks < enterLooks && !allIdle(shards); looks++ {
		}
	}
}

// allIdle reports whether all turns are free. It only reads them, which disturbs no holder.
func allIdle(shards []*Shard) bool {
	for _, s := range shards {
		if !s.Idle() {
			return false
		}
	}
	return true
}

// ExitAll gives back what EnterAll took.
func (set *Set) ExitAll(shards []*Shard) {
	for i := len(shards) - 1; i >= 0; i-- {
		shards[i].Exit()
	}
}

// databaseForWrite returns database number n and creates it if need be. Owned by the turn.
func (s *Shard) databaseForWrite(n int) *keyspace.DB {
	if n >= len(s.databases) {
		return s.ledgerForWrite(n)
	}
	if s.databases[n] == nil {
		s.setDatabase(n, s.newDatabase())
	}
	return s.databases[n]
}

// setDatabase gives a number of clients another database, or none.
func (s *Shard) setDatabase(number int, db *keyspace.DB) {
	s.databases[number] = db
	s.existing.put(number, db != nil)
}

// numberOf returns the number of a database of clients, or -1 if the database has been flushed. It tries the
// likely number first.
func (s *Shard) numberOf(db *keyspace.DB, likely int) int {
	if db != nil && s.databases[likely] == db {
		return likely
	}
	for number := range s.existing.all {
		if s.databases[number] == db {
			return number
		}
	}
	return -1
}

// nextRandom advances the shard's generator (splitmix64, Steele et al. 2014).
func (s *Shard) nextRandom() uint64 {
	s.random += 0x9e3779b97f4a7c15
	z := s.random
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// This file has the places at which a cluster, a site or a storage backend changes what all shards do, each as a
// question with a name. The caller asks that question, and not which mode the server is in.

// KeepsLedger reports whether the set loads and stores CRDT metadata: at a site, and in a cluster, which may become one.
func (set *Set) KeepsLedger() bool { return set.Router.ByPartition() || set.Router.Clustered() }

// SpansShards reports whether one command may reach the keys of several shards. It may not where each shard is a Raft
// group, whose leader can be another node.
func (set *Set) SpansShards() bool { return !set.Router.Partitioned() }

// slotsMove reports whether keys can change their shard, so that the name of a key does not say where it is stored.
func (set *Set) slotsMove() bool { return set.Router.Clustered() }

// limitsByShare reports whether each leader limits its shards for the sake of their replicas: see usedByLeader.
func (set *Set) limitsByShare() bool { return set.Router.Clustered() && set.disk.Load() == nil }

// hasRoughUsed reports whether roughUsed bounds Used. In a cluster Used depends on which shards this node leads.
func (set *Set) hasRoughUsed() bool { return !set.Router.Clustered() }

// readsAreLocal reports whether a read needs nothing but the shard's memory: no Raft ticket and no disk.
func (set *Set) readsAreLocal() bool { return !set.Router.Clustered() && set.disk.Load() == nil }

// repeats reports whether the call repeats a write of its shard's leader, whose layout may have been another.
func (c *Call) repeats() bool { return c.Client != nil && c.Client.Primary && !c.set.SpansShards() }
