package shard

import (
	"math/bits"
	"strconv"
	"strings"
	"sync/atomic"
	"unicode/utf8"

	"golang.org/x/sys/cpu"
)

// LatencyBuckets is how many buckets a latency histogram has: four per octave
// of nanoseconds, from 2^LatencyMinBits up; the last takes everything longer.
const (
	LatencyMinBits = 8
	LatencyBuckets = 4 * 30
)

// LatencyBucket is the bucket a duration in nanoseconds falls into.
func LatencyBucket(nanos int64) int {
	if nanos < 1<<LatencyMinBits {
		return 0
	}
	log := bits.Len64(uint64(nanos)) - 1
	quarter := int(uint64(nanos)>>(log-2)) & 3
	return min((log-LatencyMinBits)*4+quarter+1, LatencyBuckets-1)
}

// LatencyBucketEnd is the duration in nanoseconds up to which a bucket reaches.
func LatencyBucketEnd(bucket int) int64 {
	if bucket == 0 {
		return 1 << LatencyMinBits
	}
	bucket--
	log, quarter := bucket/4+LatencyMinBits, int64(bucket%4)
	return (4 + quarter + 1) << (log - 2)
}

// LagBuckets is how many buckets the expiry lag has: bucket i holds lags below
// 2^i milliseconds, the last everything longer.
const LagBuckets = 20

// CommandStats counts one command. Nanos is the time spent in it.
type CommandStats struct {
	Calls, Failed, Rejected, Nanos uint64
	Latency                        [LatencyBuckets]uint64
}

// Subtract takes away what was counted earlier.
func (s *CommandStats) Subtract(earlier *CommandStats) {
	s.Calls -= earlier.Calls
	s.Failed -= earlier.Failed
	s.Rejected -= earlier.Rejected
	s.Nanos -= earlier.Nanos
	for b := range s.Latency {
		s.Latency[b] -= earlier.Latency[b]
	}
}

// A CommandCounter counts commands for one owner and publishes the counts for
// others. Counting costs plain additions; Publish costs a few atomic stores for
// the commands that ran since, so it is done once per turn and not per command.
type CommandCounter struct {
	// counts has nil for a command that has not run. All commands would take 1 MiB for each shard and loop.
	counts []atomic.Pointer[commandCount]
	dirty  []*commandCount
	calls  atomic.Uint64 // the sum of the public calls, which is asked for many times a second
	_      cpu.CacheLinePad
}

type commandCount struct {
	active    bool
	low, high uint8 // the range of latency buckets touched since Publish
	CommandStats
	public publicCommandStats
}

type publicCommandStats struct {
	calls, failed, rejected, nanos atomic.Uint64
	latency                        [LatencyBuckets]atomic.Uint64
}

// NewCommandCounter counts commands with identifiers below n.
func NewCommandCounter(n int) *CommandCounter {
	return &CommandCounter{
		counts: make([]atomic.Pointer[commandCount], n),
		dirty:  make([]*commandCount, 0, 8), // a cache line of its own
	}
}

func (c *CommandCounter) touch(id int) *commandCount {
	count := c.counts[id].Load()
	if count == nil {
		count = new(commandCount)
		c.counts[id].Store(count)
	}
	if !count.active {
		count.active, count.low, count.high = true, LatencyBuckets, 0
		c.dirty = append(c.dirty, count)
	}
	return count
}

// Ran counts a call. Owner only.
func (c *CommandCounter) Ran(id int, nanos int64) {
	st := c.touch(id)
	st.Calls++
	st.Nanos += uint64(nanos)
	b := LatencyBucket(nanos)
	st.Latency[b]++
	st.low, st.high = min(st.low, uint8(b)), max(st.high, uint8(b))
}

// Failed counts a call that ended in an error. Owner only.
func (c *CommandCounter) Failed(id int) { c.touch(id).Failed++ }

// Rejected counts a command that was refused before it ran. Owner only.
func (c *CommandCounter) Rejected(id int) { c.touch(id).Rejected++ }

// Publish makes the counts visible to Read. Owner only.
//
// Read goes through them the other way round: who sees a call in the histogram
// sees its time as well, and who sees it counted sees it in the histogram.
func (c *CommandCounter) Publish() {
	var calls uint64
	for _, from := range c.dirty {
		to := &from.public
		to.nanos.Store(from.Nanos)
		for b := int(from.low); b <= int(from.high); b++ {
			if to.latency[b].Load() != from.Latency[b] { // an atomic store waits for all stores before it
				to.latency[b].Store(from.Latency[b])
			}
		}
		if from.Failed != to.failed.Load() || from.Rejected != to.rejected.Load() {
			to.failed.Store(from.Failed)
			to.rejected.Store(from.Rejected)
		}
		calls += from.Calls - to.calls.Swap(from.Calls)
		from.active = false
	}
	if calls != 0 {
		c.calls.Add(calls)
	}
	c.dirty = c.dirty[:0]
}

// Read adds the published counts of command id to sum. Safe for concurrent use.
func (c *CommandCounter) Read(id int, sum *CommandStats) {
	count := c.counts[id].Load()
	if count == nil {
		return
	}
	from := &count.public
	calls := from.calls.Load()
	sum.Failed += from.failed.Load()
	sum.Rejected += from.rejected.Load()
	if calls == 0 {
		return
	}
	sum.Calls += calls
	for b := range from.latency {
		sum.Latency[b] += from.latency[b].Load()
	}
	sum.Nanos += from.nanos.Load()
}

// MarkCounted sets counted[id] for each command of which Read may have anything. Safe for concurrent use.
func (c *CommandCounter) MarkCounted(counted []bool) {
	for id := range c.counts {
		if c.counts[id].Load() != nil {
			counted[id] = true
		}
	}
}

// Reset forgets all counts. Owner only.
func (c *CommandCounter) Reset() {
	c.Publish()
	c.calls.Store(0)
	for id := range c.counts {
		c.counts[id].Store(nil)
	}
}

// Calls is the published number of calls over all commands.
func (c *CommandCounter) Calls() uint64 { return c.calls.Load() }

// stats is what a shard counts. Owned by the turn but for public.
type stats struct {
	commands   *CommandCounter
	otherCalls int64 // that a Call.Counter has counted, or another server
	applied    applied
	errors     map[string]uint64 // by prefix; copied to public when it changes

	lookups               []lookups   // by database
	uncounted             lookups     // see lookupsOn
	looked                databaseSet // whose lookups have changed since the last publish
	evicted, evictedNanos uint64
	expiredKeys           uint64
	// expiredMembers counts members of collections.
	expiredMembers uint64
	lazyFreed      uint64 // large collections that were freed after their keys
	dirty          uint64 // changes by commands, see Call.CountChanges
	lag            [LagBuckets]uint64
	lagSumMillis   uint64
	errorsChanged  bool
	lagChanged     bool
	averageTTL     []int64     // in milliseconds, by database
	touched        databaseSet // changed since the last publish

	public publicStats
}

// lookups counts reads that have found their key, and those that have not.
type lookups struct{ hits, misses int64 }

type publicStats struct {
	otherCalls                     atomic.Int64
	readerCalls                    atomic.Int64 // added by Readers, without the turn
	evicted, evictedNanos          atomic.Uint64
	expired, dirty, lagSum         atomic.Uint64
	lazyFreed                      atomic.Uint64
	waitingKeys, waitingOnDeletion atomic.Int64
	expiredMembers                 atomic.Uint64
	lag                            [LagBuckets]atomic.Uint64
	errors                         atomic.Pointer[map[string]uint64]
	databases                      []publicDatabase
	// used lists the databases of which anything was ever published. It is only appended to.
	used atomic.Pointer[[]int]
}

// database returns the figures of a database for the holder of the turn to write.
func (p *publicStats) database(number int) *publicDatabase {
	to := &p.databases[number]
	if !to.used {
		to.used = true
		used := append(p.usedDatabases(), number)
		p.used.Store(&used)
	}
	return to
}

func (p *publicStats) usedDatabases() []int {
	if used := p.used.Load(); used != nil {
		return *used
	}
	return nil
}

type publicDatabase struct {
	hits, misses                               atomic.Int64
	readerHits, readerMisses                   atomic.Int64 // added by Readers, without the turn
	keys, volatile, bytes, averageTTL, unswept atomic.Int64
	withMembers, nodes                         atomic.Int64 // nodes: bytes of what large collections have
	unsweptBytes                               atomic.Int64

	used     bool  // the database is in publicStats.used; owned by the turn
	keyBytes int64 // its part of balances.keyBytes; owned by the turn
}

func (st *stats) init(commands int) { st.commands = NewCommandCounter(commands) }

// ran counts a call, in another counter if that is not nil.
func (st *stats) ran(other *CommandCounter, id int, nanos int64) {
	if other == nil {
		st.commands.Ran(id, nanos)
		return
	}
	other.Ran(id, nanos)
	st.otherCalls++
}

func (st *stats) failed(id int, err error, rejected bool) {
	if rejected {
		st.commands.Rejected(id)
	} else {
		st.commands.Failed(id)
	}
	if st.errors == nil {
		st.errors = make(map[string]uint64)
	}
	st.errors[ErrorPrefix(err)]++
	st.errorsChanged = true
}

// ErrorPrefix is the first word of an error reply, by which INFO counts errors. It is ERR for a word that
// could not be the name of a field of INFO, or the value of a label of a metric, as it is.
func ErrorPrefix(err error) string {
	prefix, _, _ := strings.Cut(err.Error(), " ")
	if prefix == "ERR" || prefix == "" || len(prefix) > errorPrefixBytesMax || strings.ToUpper(prefix) != prefix ||
		!utf8.ValidString(prefix) || strings.ContainsFunc(prefix, func(r rune) bool { return !strconv.IsPrint(r) }) {
		return "ERR"
	}
	return strings.Clone(prefix) // a counter must not keep the whole reply alive
}

// errorPrefixBytesMax is the length of the longest word by which errors are counted.
const errorPrefixBytesMax = 64

func (st *stats) touch(database int) { st.touched.add(database) }

func (st *stats) lookupsIn(database int) *lookups {
	st.looked.add(database)
	return &st.lookups[database]
}

func (st *stats) expired(lagMillis int64) {
	st.expiredKeys++
	st.lagChanged = true
	lagMillis = max(lagMillis, 0)
	st.lagSumMillis += uint64(lagMillis)
	st.lag[min(bits.Len64(uint64(lagMillis)), LagBuckets-1)]++
}

func (st *stats) membersExpired(n int) { st.expiredMembers += uint64(n) }

// Publish makes what was counted since the last time visible to Stats. It is done
// whenever the turn is given back. Who answers a client before that publishes
// first, because the client may ask next what it has just done. The caller holds
// the turn.
func (s *Shard) Publish() { s.publish() }

func (s *Shard) publish() {
	s.settleUnit() // of who has changed keys without a command
	st := &s.stats
	if len(st.commands.dirty) != 0 {
		st.commands.Publish()
	}
	if st.otherCalls != st.public.otherCalls.Load() {
		st.public.otherCalls.Store(st.otherCalls)
		st.applied.publish()
	}
	for n := range st.looked.all {
		s.steps.databases++
		to := st.public.database(n)
		storeChanged(&to.hits, st.lookups[n].hits)
		storeChanged(&to.misses, st.lookups[n].misses)
	}
	st.looked.clear()
	s.eviction.ceiling = 0
	if st.errorsChanged {
		st.errorsChanged = false
		errors := make(map[string]uint64, len(st.errors))
		for prefix, n := range st.errors {
			errors[prefix] = n
		}
		st.public.errors.Store(&errors)
	}
	if n := int64(len(s.waiting.queues)); n != st.public.waitingKeys.Load() {
		st.public.waitingKeys.Store(n)
	}
	if n := int64(s.waiting.onDeletion); n != st.public.waitingOnDeletion.Load() {
		st.public.waitingOnDeletion.Store(n)
	}
	if st.touched.empty() {
		return
	}
	if s.publishFootprint(); s.cut != nil {
		s.shedFlushed()
		s.shedWithheld()
	}
	if st.evictedNanos != st.public.evictedNanos.Load() {
		st.public.evicted.Store(st.evicted)
		st.public.evictedNanos.Store(st.evictedNanos)
	}
	st.public.dirty.Store(st.dirty)
	if st.lazyFreed != st.public.lazyFreed.Load() || st.expiredMembers != st.public.expiredMembers.Load() {
		st.public.lazyFreed.Store(st.lazyFreed)
		st.public.expiredMembers.Store(st.expiredMembers)
	}
	if st.lagChanged {
		st.lagChanged = false
		st.public.expired.Store(st.expiredKeys)
		st.public.lagSum.Store(st.lagSumMillis)
		for i, n := range st.lag {
			st.public.lag[i].Store(n)
		}
	}
	for n := range st.touched.all {
		s.publishDatabase(n)
	}
	st.touched.clear()
}

func (s *Shard) publishDatabase(n int) {
	s.noteDeadlines(n)
	to := s.stats.public.database(n)
	db := s.databases[n]
	s.balances.keyBytes -= to.keyBytes
	if db == nil {
		to.keyBytes = 0
		to.keys.Store(0)
		to.volatile.Store(0)
		to.withMembers.Store(0)
		to.bytes.Store(0)
		to.nodes.Store(0)
		to.unswept.Store(0)
		to.unsweptBytes.Store(0)
		return
	}
	if to.keyBytes = db.TableBytes(); s.disk != nil {
		to.keyBytes = db.KeyBytes()
	}
	s.balances.keyBytes += to.keyBytes
	storeChanged(&to.keys, int64(db.Len()))
	storeChanged(&to.volatile, int64(db.Volatile()))
	storeChanged(&to.withMembers, int64(db.WithMembers()))
	storeChanged(&to.bytes, s.footprint.databases[n].bytes)
	storeChanged(&to.nodes, db.Nodes().Bytes())
	storeChanged(&to.averageTTL, s.stats.averageTTL[n])
	storeChanged(&to.unswept, int64(db.Unswept()))
	storeChanged(&to.unsweptBytes, db.UnsweptBytes())
}

// Stats is what a shard has counted, as of the end of its last turn.
type Stats struct {
	Hits, Misses, Expired, Dirty uint64
	// Evicted counts keys, and EvictedNanos the time that it took.
	Evicted, EvictedNanos uint64
	// ExpiredMembers counts members of collections, as Expired does keys.
	ExpiredMembers uint64
	// LazyFreed counts large collections that were freed after their keys were
	// gone; LazyPending is how many are still to be freed.
	LazyFreed, LazyPending uint64
	// WaitingKeys is how many keys blocking commands wait for, WaitingOnDeletion
	// how many of those also end a wait by being deleted.
	WaitingKeys, WaitingOnDeletion int64
	LagSumMillis                   uint64
	Lag                            [LagBuckets]uint64
	Errors                         map[string]uint64
	Databases                      []DatabaseStats
}

// DatabaseStats is the size of one database on one shard.
type DatabaseStats struct {
	Keys, Volatile, Bytes int64
	Hits, Misses          int64
	// WithMembers is how many collections have members that expire.
	WithMembers int64
	// TTLSum is the average time to live in milliseconds times Volatile, so that
	// shards can be added up.
	TTLSum int64
}

// AverageTTL is roughly how long a volatile key has to live, in milliseconds.
func (d DatabaseStats) AverageTTL() int64 {
	if d.Volatile == 0 {
		return 0
	}
	return d.TTLSum / d.Volatile
}

// Stats adds what the shard has published to sum. Safe for concurrent use.
func (s *Shard) Stats(sum *Stats) {
	p := &s.stats.public
	sum.Evicted += p.evicted.Load()
	sum.EvictedNanos += p.evictedNanos.Load()
	sum.Expired += p.expired.Load()
	sum.ExpiredMembers += p.expiredMembers.Load()
	sum.Dirty += p.dirty.Load()
	sum.LazyFreed += p.lazyFreed.Load()
	sum.WaitingKeys += p.waitingKeys.Load()
	sum.WaitingOnDeletion += p.waitingOnDeletion.Load()
	sum.LagSumMillis += p.lagSum.Load()
	for i := range p.lag {
		sum.Lag[i] += p.lag[i].Load()
	}
	if errors := p.errors.Load(); errors != nil {
		if sum.Errors == nil {
			sum.Errors = make(map[string]uint64)
		}
		for prefix, n := range *errors {
			sum.Errors[prefix] += n
		}
	}
	if sum.Databases == nil {
		sum.Databases = make([]DatabaseStats, len(p.databases))
	}
	for _, i := range p.usedDatabases() {
		hits, misses := p.databases[i].hits.Load(), p.databases[i].misses.Load()
		hits, misses = hits+p.databases[i].readerHits.Load(), misses+p.databases[i].readerMisses.Load()
		sum.Databases[i].Hits += hits
		sum.Databases[i].Misses += misses
		sum.Hits += uint64(hits)
		sum.Misses += uint64(misses)
		sum.Databases[i].Keys += p.databases[i].keys.Load()
		volatile := p.databases[i].volatile.Load()
		sum.Databases[i].Volatile += volatile
		sum.Databases[i].TTLSum += volatile * p.databases[i].averageTTL.Load()
		sum.Databases[i].WithMembers += p.databases[i].withMembers.Load()
		sum.Databases[i].Bytes += p.databases[i].bytes.Load()
		sum.LazyPending += uint64(p.databases[i].unswept.Load())
	}
}

// CommandCounter is what the shard has counted per command; only Read and Calls
// may be used by others than the holder of the turn.
func (s *Shard) CommandCounter() *CommandCounter { return s.stats.commands }

// Calls is how many commands have run on the shard, whoever has counted them. Safe for concurrent use.
func (s *Shard) Calls() uint64 {
	return s.stats.commands.Calls() + uint64(s.stats.public.otherCalls.Load()+s.stats.public.readerCalls.Load())
}

// CountChanges says that what the command has changed since it began, or since the last
// such call, counts as n changes, and not as one for each mutation. Commands call it of
// which Redis counts the elements, or two keys as one, and so does whoever changes keys
// without a command. It is only about the number in INFO that the points of `save` go by.
func (c *Call) CountChanges(n int) {
	c.counted = c.changes
	s := c.shards[0]
	s.stats.dirty += uint64(n)
	s.touch(c.DB.Number)
}

// countRest counts the changes that CountChanges has not counted. Both do so on one shard
// of several, and only ever add: the sum over shards, as others see it, never goes down.
func (c *Call) countRest() {
	s := c.only
	if s == nil {
		s = c.shards[0]
		s.touch(c.DB.Number)
	}
	s.stats.dirty += uint64(c.changes - c.counted)
}

// Dirty is how many changes the call's shards have counted so far.
func (c *Call) Dirty() (n uint64) {
	for _, s := range c.shards {
		n += s.stats.dirty
	}
	return n
}

// KeyCount is how many keys the call's shards have, in all databases.
func (c *Call) KeyCount() (n uint64) {
	for _, s := range c.shards {
		for number := range s.existing.all {
			n += uint64(s.databases[number].Len())
		}
	}
	return n
}

// ResetStats forgets what was counted (CONFIG RESETSTAT). The caller holds the turn.
func (s *Shard) ResetStats() {
	st := &s.stats
	st.commands.Reset()
	st.applied.reset()
	st.errors, st.errorsChanged = nil, false
	clear(st.lookups)
	st.evicted, st.evictedNanos, st.expiredKeys, st.lagSumMillis, st.lazyFreed = 0, 0, 0, 0, 0
	st.expiredMembers, st.otherCalls = 0, 0
	st.lag = [LagBuckets]uint64{}
	p := &st.public
	for _, i := range p.usedDatabases() {
		p.databases[i].hits.Store(0)
		p.databases[i].misses.Store(0)
		p.databases[i].readerHits.Store(0)
		p.databases[i].readerMisses.Store(0)
	}
	p.otherCalls.Store(0)
	p.readerCalls.Store(0)
	p.evicted.Store(0)
	p.evictedNanos.Store(0)
	s.set.exceeded.total.Store(0)
	s.set.victimIdle.Store(0)
	p.expired.Store(0)
	p.lazyFreed.Store(0)
	p.expiredMembers.Store(0)
	p.lagSum.Store(0)
	for i := range p.lag {
		p.lag[i].Store(0)
	}
	p.errors.Store(nil)
}

// Merge adds the published counts of another counter, which nobody uses any
// more. Owner only.
func (c *CommandCounter) Merge(other *CommandCounter) {
	for id := range c.counts {
		if other.counts[id].Load() == nil {
			continue
		}
		st := c.touch(id)
		other.Read(id, &st.CommandStats)
		st.low, st.high = 0, LatencyBuckets-1
	}
	c.Publish()
}

// applied counts the writes that a shard applies for another server or from a log. The server that a client sent
// a write to has counted it as a command, so the sum of commands over all servers must leave these out.
// Owned by the turn but for its atomics.
type applied struct {
	calls       int64
	publicCalls atomic.Int64
	// fromPrimary counts by command what a replica applies, since INFO of a Redis replica shows that. It is nil
	// until the first such write.
	fromPrimary atomic.Pointer[CommandCounter]
}

// countIndirect counts a command that has come from another server or from a log.
func (s *Shard) countIndirect(c *Call, nanos int64) {
	st := &s.stats
	switch from, scattered := c.Client, s.set.hooks.Scattered; {
	case from.Primary:
		st.otherCalls++
		if from.Exact || from.Loads {
			st.applied.calls++
			return
		}
		counter := st.applied.fromPrimary.Load()
		if counter == nil {
			counter = NewCommandCounter(len(st.commands.counts))
			st.applied.fromPrimary.Store(counter)
		}
		counter.Ran(c.Command, nanos)
	case scattered != nil && scattered(c.Command):
		st.otherCalls++
	default:
		st.ran(c.Counter, c.Command, nanos)
	}
}

func (a *applied) publish() {
	storeChanged(&a.publicCalls, a.calls)
	if counter := a.fromPrimary.Load(); counter != nil {
		counter.Publish()
	}
}

func (a *applied) reset() {
	a.calls = 0
	a.publicCalls.Store(0)
	a.fromPrimary.Store(nil)
}

// Applied is how many writes the shard has applied from a Raft leader, another site or a log. Safe for concurrent use.
func (s *Shard) Applied() uint64 { return uint64(s.stats.applied.publicCalls.Load()) }

// FromPrimary counts the writes that the shard has applied as a replica; it is nil if there were none. Only Read and
// Calls may be used. Safe for concurrent use.
func (s *Shard) FromPrimary() *CommandCounter { return s.stats.applied.fromPrimary.Load() }

// lookupsOn is where a read on a shard counts as a hit or a miss. What an applied write reads has been counted by
// the server that ran the command.
func (d DB) lookupsOn(s *Shard) *lookups {
	if d.call.Exact() {
		return &s.stats.uncounted
	}
	return s.stats.lookupsIn(d.Number)
}
