package shard

import (
	"bytes"
	"math"
	"slices"
	"time"

	"hyperkv/internal/accounts"
	"hyperkv/internal/clock"
	"hyperkv/shard/evict"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// With a Backend no key is evicted to make room for values. The same policies choose values that the backend has, and those are
// demoted: their records become stubs. What has changed has to wait for a checkpoint, and writers do if that is much.
// disk_eviction.go says when a cache deletes keys all the same.

// isWrittenBy reports whether the checkpoints up to a number have the value of a key as it is.
func isWrittenBy(e keyspace.Entry, written uint64) bool {
	t := tagOf(e)
	if t&tagChanged != 0 || t.address().Number > written {
		return false
	}
	p := diskOf(e.DB()).partsOf(t)
	return p == nil || p.takenBy <= written
}

// isStored says that the backend has the value of a key as it is, and that nobody needs it here.
func (s *Shard) isStored(database int, e keyspace.Entry) bool {
	if _, isInt := e.Int(); isInt || e.IsStub() || !isWrittenBy(e, s.set.disk.Load().written.Load()) || mustStay(e) {
		return false
	}
	if len(s.disk.pinned) > 0 && s.disk.pinned[e.Hash()] > 0 {
		return false
	}
	// Clients may wait on any number of long streams, for ever. Whoever adds to one fetches it.
	if tagOf(e)&tagParted == 0 && s.Awaited(database, e.Key()) {
		return false
	}
	return len(s.transfers) == 0 || s.transferOf(e.DB(), e.Key()) == nil
}

// mayDemote says that it is worth while too.
func (s *Shard) mayDemote(database int, e keyspace.Entry) bool {
	return !e.IsStub() && s.isStored(database, e) && e.StubSaves() && !s.isInUse(e)
}

// demote makes a stub of a key that isStored.
func (s *Shard) demote(database int, hash uint64, e keyspace.Entry) {
	if s.isInUse(e) {
		s.set.disk.Load().endUse(s)
	}
	db := e.DB()
	before, valueBytes, kind, memberDeadline := db.Bytes(), wholeBytes(e), e.Type(), e.MemberDeadline()
	e, staysPending := s.leaveToCut(hash, e)
	if p := diskOf(db).partsOf(tagOf(e)); p != nil && p.paging != nil && !s.undoes() {
		*p.marks = object.Marks{} // the leafCache may refer to the paging for long
	}
	diskOf(db).forgetParts(tagOf(e))
	if stub := db.PutExpiringStub(hash, e.Key(), kind, int(valueBytes), e.Deadline(), memberDeadline, e.Access()); staysPending {
		db.Untake(stub)
	}
	s.disk.moved -= before - db.Bytes()
	s.disk.counts.demoted.Add(1)
	s.touch(database)
}

// DemoteAll demotes whatever can be, however little that frees. Owned by the turn.
func (s *Shard) DemoteAll() {
	for number, db := range s.databases {
		for cursor, more := uint64(0), db != nil && db.Stubs() < db.Len(); more; more = cursor != 0 {
			var keys [][]byte
			cursor = db.Scan(cursor, func(e keyspace.Entry) {
				if s.isStored(number, e) {
					keys = append(keys, bytes.Clone(e.Key()))
				}
			})
			for _, key := range keys {
				s.demote(number, Hash(key), db.Find(Hash(key), key))
			}
		}
	}
}

// beginDemotion reports whether a survey may find a value to demote.
func (s *Shard) beginDemotion(l *Limit) bool {
	if s.disk.surveyOutdated.Load() {
		s.disk.surveyOutdated.Store(false)
		s.disk.barrenAt = 0
		s.chooser(l.Rules).Recount()
	}
	if s.isBarren() {
		storeChanged(&s.eviction.threshold, evict.NoRank)
		return false
	}
	return true
}

// isBarren says that nothing could be demoted, and that nothing has happened since that could change it.
func (s *Shard) isBarren() bool {
	return s.disk.barrenAt == s.set.disk.Load().written.Load()+1 && !s.disk.surveyOutdated.Load()
}

// barrenReviews is after how many of its reviews the keeper looks again all the same: a client may have stopped waiting,
// or the limit be another.
const barrenReviews = 10

func (s *Shard) reviewDisk() {
	d := s.disk
	s.reviewLeaves()
	if d.reviews++; d.reviews%barrenReviews == 0 {
		d.barrenAt = 0
	}
	if d.inUse.idleReviews++; d.inUse.idleReviews > idleReviews {
		s.set.disk.Load().endUse(s)
	}
}

const (
	// The time of loads counts up each time accounts.Admission was loaded, and begins again at loadedTimes.
	loadedTimes = 1<<(64-loadedShift) - 1
	// recentTimes is how long ago a load makes the next one a second.
	recentTimes = 4
)

// loadedStep is how many bytes a shard loads until its time of loads counts up.
func (set *Set) loadedStep(limit int64) int64 {
	return accounts.Admission.Of(limit)/int64(len(set.Shards)) + 1
}

// admit says whether a value that was just loaded is to stay: if there is room, or if it was loaded a short while ago
// too. So a scan pushes nothing out.
func (s *Shard) admit(e keyspace.Entry) bool {
	limit := s.set.limit.Load().Bytes
	if limit == 0 || s.set.Used() < limit-accounts.Admission.Of(limit) {
		return true
	}
	t := tagOf(e)
	was, now := int64(t>>loadedShift), 1+s.disk.loadedBytes/s.set.loadedStep(limit)%loadedTimes
	e.SetTag(uint64(t&(1<<loadedShift-1) | tag(now)<<loadedShift))
	return was != 0 && (now-was+loadedTimes)%loadedTimes <= recentTimes
}

func (set *Set) changedMax() int64 {
	most := accounts.ChangedValues.OrCeiling(set.limit.Load().Bytes)
	if bound := set.disk.Load().changedBound.Load(); bound > 0 {
		return min(most, bound)
	}
	return most
}

// BoundCheckpoints has a checkpoint asked for when so many bytes have changed, if that is sooner than usual. 0 ends the bound.
// Safe for concurrent use.
func (set *Set) BoundCheckpoints(bytes int64) { set.disk.Load().changedBound.Store(bytes) }

// publishDisk shows others what follows from the footprint.
func (s *Shard) publishDisk() {
	d, most := s.disk, s.set.changedMax()/int64(len(s.set.Shards))
	storeChanged(&d.counts.stubs, s.footprint.stubs)
	storeChanged(&d.counts.keys, s.footprint.keys)
	storeChanged(&d.counts.volatile, s.footprint.volatile)
	storeChanged(&d.publicHeld, d.heldBytes)
	if was := d.publicChanged.Load(); was != d.changedBytes {
		if d.publicChanged.Store(d.changedBytes); was < most && d.changedBytes >= most {
			s.set.Backend().Hurry()
		}
	}
}

// unwrittenBytes is about how much memory has what the backend has not.
func (set *Set) unwrittenBytes() int64 {
	var n int64
	for _, s := range set.Shards {
		n += s.disk.publicChanged.Load()
	}
	return n + set.disk.Load().takenBytes.Load()
}

// heldBytes is about how much more can be demoted once it has.
func (set *Set) heldBytes() int64 {
	var n int64
	for _, s := range set.Shards {
		n += s.disk.publicHeld.Load()
	}
	return n + set.disk.Load().takenHeld.Load()
}

// demotionMakesRoom reports whether memory can come within a limit once waiting commands have run and checkpoints are written.
// In a cache that includes the keys which are evicted before a checkpoint.
//
// Meanwhile bytes move from a client's input to a changed value, and on to a value that may be demoted. So that none is missed
// on its way, the stages are read in that order, and also before the total.
func (set *Set) demotionMakesRoom(limit int64) bool {
	pending, transient := set.transientBytes()
	used, other := set.Used(), set.otherBytes()
	pendingAfter, transientAfter := set.transientBytes()
	other -= max(pending, pendingAfter)
	return used-max(transient, transientAfter) <= limit ||
		other <= limit && slices.ContainsFunc(set.Shards, (*Shard).hasVictims) ||
		other <= limit-accounts.KeptKeys.Of(limit) && set.hasKeysToEvict()
}

// transientBytes returns Hooks.PendingBytes, and all memory that cannot be freed now but will be.
func (set *Set) transientBytes() (pending, all int64) {
	if set.hooks.PendingBytes != nil {
		pending = set.hooks.PendingBytes()
	}
	d := set.disk.Load()
	all = pending + set.unwrittenBytes() + set.heldBytes() + d.leasedBytes.Load() + d.bytesInUse()
	for _, s := range set.Shards {
		all += s.disk.publicPinned.Load()
	}
	return pending, all
}

// Crowded says that who is about to write should AwaitRoom. Safe for concurrent use.
func (set *Set) Crowded() bool {
	if set.disk.Load() == nil {
		return false
	}
	unwritten, most, limit := set.unwrittenBytes(), set.changedMax(), set.limit.Load().Bytes
	if limit > 0 { // no checkpoint makes room for a value in use that fills the limit alone
		limit = max(limit, set.disk.Load().bytesInUse()+2*most)
	}
	return unwritten > 2*most || limit > 0 && unwritten+set.heldBytes() > most/4 && set.Used() > limit+most/2
}

// UncheckedBytesMax is how much a writer may store before it asks Crowded again. It is 0 where nobody need ask: without
// a Backend or a limit. Safe for concurrent use.
func (set *Set) UncheckedBytesMax() int64 {
	if set.disk.Load() == nil || !set.Evicts() {
		return 0
	}
	return set.changedMax()
}

// AwaitRoom lets the Backend catch up with one who writes, if there is one. The caller holds no turn.
func (set *Set) AwaitRoom() {
	d := set.disk.Load()
	if d == nil {
		return
	}
	set.MakeRoom()
	for rounds := 0; rounds < 2 && set.Crowded(); rounds++ { // the first may have begun before
		over := d.Hurry()
		if w := d.awaited.Load(); w == nil || w.over != over {
			d.awaited.Store(&awaitedCheckpoint{over, time.Now()})
		}
		<-over
		set.MakeRoom()
	}
}

// An awaitedCheckpoint is one for which writers wait, or have waited. Immutable.
type awaitedCheckpoint struct {
	over  <-chan struct{}
	since time.Time
}

// WaitedForRoom is how long writers have been waiting for the running checkpoint, 0 if none waits. Safe for concurrent use.
func (set *Set) WaitedForRoom() time.Duration {
	d := set.disk.Load()
	if d == nil || d.awaited.Load() == nil {
		return 0
	}
	w := d.awaited.Load()
	select {
	case <-w.over:
		return 0
	default:
		return time.Since(w.since)
	}
}

// demoted is how many values ever were. Safe for concurrent use.
func (s *Shard) demoted() uint64 {
	if s.set.disk.Load() == nil {
		return 0
	}
	return s.disk.counts.demoted.Load()
}

// A collection whose members expire is demoted like any other, however soon the first of them does: any number of
// collections may be about to. Its stub keeps that first deadline. When the deadline has passed:
//
//  1. The keeper meets the stub, or a paged value, and has it fetched on another goroutine, with the next few stubs that are due.
//     Of a value that can be paged, one fetch brings only the leaves of the first fetchedMembersMax members.
//  2. That goroutine removes the members while its lease keeps the values in memory. The keeper could not be left to do so:
//     among equal deadlines a loaded value may come behind all stubs. The next fetch waits for room, like any writer.
//  3. A value that cannot be read comes up again later, so that it holds up no other.
//  4. Once a checkpoint has the changed values, a later fetch demotes them. No client has asked for them, so they are to
//     displace no hot values.

const (
	// memberRetryMillis is after how long a value that could not be read is tried again.
	memberRetryMillis = 10_000
	fetchedMembersMax = 16 * memberBatch
)

// fetchDueMembers is step 1. A shard has one such fetch at a time.
func (s *Shard) fetchDueMembers(number int, db *keyspace.DB, now int64) {
	if s.disk.fetchesMembers {
		return
	}
	var due []Need
	limit := s.set.limit.Load().Bytes
	left := accounts.ExpiringLoad.Of(limit) / int64(len(s.set.Shards)) // unless the first value is larger
	add := func(e keyspace.Entry) {
		members := &Portion{Of: e.Type(), Select: func(s *object.Selector, _ [][]byte) { s.Due(now, fetchedMembersMax) }}
		due, left = append(due, Need{Database: number, Key: bytes.Clone(e.Key()), Hash: e.Hash(), portion: members}), left-wholeBytes(e)
	}
	first := db.NextMemberDue(now)
	add(first)
	db.EachMemberDue(now, func(e keyspace.Entry) {
		if OnDisk(e) && e != first && (limit == 0 || wholeBytes(e) <= left) {
			add(e)
		}
	})
	s.disk.fetchesMembers = s.set.disk.Load().background.start(func() { s.loadDueMembers(due) })
}

// loadDueMembers holds no turn while it reads.
func (s *Shard) loadDueMembers(due []Need) {
	needs := make(Needs, len(s.set.Shards))
	needs[s.Index] = due
	s.set.AwaitRoom()
	lease, _ := s.set.Fetch(needs, false)
	for progress := (expiryProgress{left: due}); len(progress.left) > 0; {
		s.Do(func() {
			s.expireFetched(&progress)
			s.settleUnit()
			serveReady(s.set.Shards[s.Index : s.Index+1])
		})
	}
	s.Do(func() {
		now := s.dueMillis()
		s.eachNeeded(due, func(_ int, e keyspace.Entry) {
			if at := e.MemberDeadline(); at != 0 && at <= now && e.IsStub() {
				e.DB().PostponeMembers(e, now+memberRetryMillis)
			}
		})
		s.demoteExpired(due)
		s.disk.fetchesMembers = false
		s.expiry.arm(s, now)
	})
	lease.End()
}

// An expiryProgress is how far step 2 has come.
type expiryProgress struct {
	left []Need
	// pagedMembers is how many members the first of those has lost, if it is paged.
	pagedMembers int
}

// expireFetched is one slice of step 2.
func (s *Shard) expireFetched(p *expiryProgress) {
	if s.role.follows.Load() || !s.set.expiresActively() {
		p.left = nil
	}
	now, start := s.dueMillis(), clock.Monotonic()
	for len(p.left) > 0 && clock.Monotonic()-start <= expireSliceNanos {
		if !s.expireBatchOf(p, now) {
			p.left, p.pagedMembers = p.left[1:], 0
		}
	}
}

// expireBatchOf removes some members of the first collection that is left, and reports whether that may have more for this fetch.
func (s *Shard) expireBatchOf(p *expiryProgress, now int64) (more bool) {
	n := p.left[0]
	e := s.dueInMemory(n, now)
	if !e.Exists() || p.pagedMembers >= fetchedMembersMax {
		return false
	}
	v := Collection{Value: e.DB().Value(n.Hash, e), shard: s, database: n.Database, hash: n.Hash, key: n.Key}
	if v.attachPaging(); v.IsPaged() {
		defer s.disk.leaves.endCommand()
		p.pagedMembers += memberBatch
		if g := v.paging; CatchReadFailure(func() error { v.Select(func(s *object.Selector) { s.Due(now, memberBatch) }); return nil }) != nil {
			g.unreadable = true
			return false
		}
	}
	s.expireMembers(nil, &v, now, memberBatch)
	return true
}

// An expiredBatch is the collections of one fetch, whose members were removed while setDisk.lastNumber was number.
type expiredBatch struct {
	needs  []Need
	number uint64
}

// demoteExpired is step 4 for the earlier fetches, and notes the collections of this one.
func (s *Shard) demoteExpired(due []Need) {
	d, shared := s.disk, s.set.disk.Load()
	for ; len(d.expired) > 0 && d.expired[0].number < shared.written.Load(); d.expired = d.expired[1:] {
		for _, n := range d.expired[0].needs {
			if db := s.database(n.Database); db != nil {
				if e := db.Find(n.Hash, n.Key); e.Exists() && s.mayDemote(n.Database, e) {
					s.demote(n.Database, n.Hash, e)
				}
			}
		}
		d.expired[0] = expiredBatch{}
	}
	if s.set.Evicts() && d.changedBytes > 0 { // without a change, no checkpoint may come to end the batch
		d.expired = append(d.expired, expiredBatch{due, shared.lastNumber})
	}
}

// dueInMemory returns a collection that is loaded and has members to be removed now, or else the zero Entry.
func (s *Shard) dueInMemory(n Need, now int64) keyspace.Entry {
	if db := s.database(n.Database); db != nil {
		e := db.Find(n.Hash, n.Key)
		if e.Exists() && !e.IsStub() && e.MemberDeadline() != 0 && e.MemberDeadline() <= now && !s.spares(n.Key) {
			return e
		}
	}
	return keyspace.Entry{}
}

// showIfReadable shows a collection that is OnDisk, which is read while the shard waits. The Backend reports a failure.
func (s *Shard) showIfReadable(bench *Bench, e keyspace.Entry, visit func(*Collection)) {
	d := s.set.disk.Load()
	s.disk.counts.readUnderTurn.Add(1)
	stub := s.set.stubOf(e, d.written.Load(), math.MaxInt64, shelveInMemory)
	if value, err := d.ReadValue(stub.Address); err == nil {
		_ = bench.Show(&stub, value, func(_ keyspace.Entry, v *Collection) { visit(v) })
	}
}
