package shard

import (
	"math"
	"slices"
	"sync/atomic"

	"golang.org/x/sys/cpu"

	"hyperkv/internal/accounts"
	"hyperkv/internal/slot"
	"hyperkv/resp"
	"hyperkv/shard/evict"
)

// A Quota limits the memory of some databases. Only keys of those databases are evicted for it, by the rules of the set's Limit.
//
// No write changes a word that all shards share:
//
//  1. Each shard has an account in the quota. The shard adds to the quota's sum when its own bytes have changed by a step, and at
//     its keeper's regular review. All shards together can so hide 1/quotaHiddenParts of the quota.
//  2. A write compares the sum with the limit. Above the limit, the write evicts some keys ahead, or is refused.
//  3. Nothing is evicted inside a unit. A unit may so exceed the quota, and the keeper makes up for that. At twice the limit, a
//     unit's writes are refused as well.
//  4. A write that alone is larger than the limit is refused. Else one SETRANGE could fill the server, and evict for max_memory the
//     keys of all other databases.
//  5. An excess that no write has caused is a backlog: after a lowered limit, SWAPDB, a load or a change of leaders. While keys can be
//     evicted, the backlog does not count towards twice the limit, so writes go on while the keepers catch up.
//  6. At a site, the CRDT metadata of the databases is counted apart, by the keepers' reviews. Eviction would only add tombstones. So
//     once the metadata is larger than the limit too, and the server is half full, writes are refused until other sites have caught up.
//
// In a cluster, the limit is for all groups together. A node counts the shards that it leads, against the share of the limit that
// their slots have. Slots that move count for both of their shards, as their keys do.
//
// Safe for concurrent use. The exported fields are immutable once SetQuotas has the quota.
type Quota struct {
	Databases []int
	Bytes     int64
	Refusal   resp.Error   // the reply to a write for which there is no room
	Oversize  resp.Error   // the reply to a write that alone is larger than Bytes
	Counts    *QuotaCounts // may outlast the quota

	set       *Set
	stepBytes int64
	accounts  []quotaAccount // by the index of the shard
	_         cpu.CacheLinePad
	used      atomic.Int64 // the sum of the accounts' published bytes
	led       atomic.Int64 // the sum of the accounts' weights
	backlog   atomic.Int64 // in bytes
	metadata  atomic.Int64 // the sum of the accounts' metadata
	unswept   atomic.Int64 // the sum of the accounts' unswept. It is read before used, and changed after it
}

// QuotaCounts are the keys that were evicted for a quota, and the writes that were refused.
type QuotaCounts struct{ Evicted, Refused atomic.Uint64 }

// A quotaAccount is one shard's part of a Quota. Owned by the shard's turn, but for threshold.
type quotaAccount struct {
	bytes, published int64
	unswept          int64          // the part of bytes that deleted collections occupy
	metadata         int64          // bytes in the ledger, at the last review
	weight           int64          // see quotaWeight
	inherits         bool           // the next change of bytes is backlog
	chooser          *evict.Chooser // nil until the shard evicts for the quota
	// threshold is that of the chooser, askFirst, or evict.NoRank if the shard has nothing to evict.
	threshold atomic.Int64
	_         cpu.CacheLinePad
}

const (
	quotaHiddenParts = 128
	// quotaAheadParts is the part of a quota that a write frees beyond what is needed, up to quotaAheadBytesMax.
	quotaAheadParts    = 256
	quotaAheadBytesMax = 16 << 10
	// New names are refused one quotaNameParts above the limit, and new pending entries and TTLs of members one quotaPendingParts.
	quotaNameParts    = 16
	quotaPendingParts = 2
	// memberDeadlineBytes is about what a member's first TTL takes.
	memberDeadlineBytes = 48
)

// quotaTable is all quotas of a set. Immutable.
type quotaTable struct {
	all        []*Quota
	byDatabase [][]*Quota
}

// SetQuotas puts quotas into force, in place of all earlier ones. A quota that is in force already goes on as it is. The Databases
// of a quota must exist. Calls must not overlap.
func (set *Set) SetQuotas(quotas []*Quota) {
	if len(quotas) == 0 {
		set.quotas.Store(nil)
		return
	}
	table := &quotaTable{all: quotas, byDatabase: make([][]*Quota, len(set.Shards[0].stats.public.databases))}
	for _, q := range quotas {
		if q.set == nil {
			q.open(set)
		}
		for _, number := range q.Databases {
			table.byDatabase[number] = append(table.byDatabase[number], q)
		}
	}
	set.quotas.Store(table)
}

// open begins the accounts with what the shards have last published.
func (q *Quota) open(set *Set) {
	q.set, q.accounts = set, make([]quotaAccount, len(set.Shards))
	q.stepBytes = q.Bytes / quotaHiddenParts / int64(len(set.Shards))
	for i, s := range set.Shards {
		a := &q.accounts[i]
		a.threshold.Store(evict.NoRank)
		if a.weight, a.inherits = s.quotaWeight(), true; a.weight == 0 {
			continue
		}
		for _, number := range q.Databases {
			a.bytes += s.stats.public.databases[number].bytes.Load()
		}
		if a.published = a.bytes; a.bytes > 0 {
			a.threshold.Store(askFirst)
		}
		q.used.Add(a.bytes)
		q.led.Add(a.weight)
	}
	q.backlog.Store(max(q.excess(nil), 0))
}

// quotaWeight is for how many slots the shard keeps quotas; 0 on a follower.
func (s *Shard) quotaWeight() int64 {
	switch {
	case s.role.follows.Load():
		return 0
	case s.set.Router.Partitioned():
		return s.role.weight.Load()
	}
	return slot.Count
}

// Usage returns the bytes that count towards the quota on this node, and how many may.
func (q *Quota) Usage() (used, limit int64) { return q.used.Load(), q.limit() }

func (q *Quota) limit() int64 {
	led := q.led.Load()
	if !q.set.Router.Partitioned() { // all shards have one leader
		led = min(led, slot.Count)
	}
	return q.shareOf(led)
}

// shareOf is the part of the limit that so many slots have.
func (q *Quota) shareOf(slots int64) int64 {
	return q.Bytes/slot.Count*slots + q.Bytes%slot.Count*slots/slot.Count
}

// quotasOf returns the quotas that cover a database.
func (set *Set) quotasOf(database int) []*Quota {
	if table := set.quotas.Load(); table != nil && uint(database) < uint(len(table.byDatabase)) {
		return table.byDatabase[database]
	}
	return nil
}

// HasQuotas reports whether any quota is in force. Safe for concurrent use.
func (set *Set) HasQuotas() bool { return set.quotas.Load() != nil }

// QuotaRefusal returns the reply to a write into a database that is above a quota which eviction cannot help, and counts the
// refusal. It returns nil if the write may go on. Safe for concurrent use.
func (set *Set) QuotaRefusal(database int) error {
	q := set.exhaustedQuota(database)
	if q == nil {
		return nil
	}
	if q.Counts.Refused.Add(1); q.hasTooMuchMetadata() {
		return q.Refusal + " Its CRDT metadata waits for another site."
	}
	return q.Refusal
}

// hasTooMuchMetadata is step 6.
func (q *Quota) hasTooMuchMetadata() bool {
	if q.metadata.Load() <= q.limit() {
		return false
	}
	limit := q.set.limit.Load().MaxMemory
	return limit > 0 && q.set.Used() > accounts.MetadataRoom.Of(limit)
}

// accountMetadata brings the shard's part of a quota's metadata up to date.
func (s *Shard) accountMetadata(q *Quota) {
	a, bytes := &q.accounts[s.Index], int64(0)
	for i := 0; a.weight > 0 && s.ledger.scribe != nil && i < LedgerTables*len(q.Databases); i++ {
		bytes += sizeOf(s.database(LedgerFirst + q.Databases[i/LedgerTables]*LedgerTables + i%LedgerTables)).bytes
	}
	if bytes != a.metadata {
		q.metadata.Add(bytes - a.metadata)
		a.metadata = bytes
	}
}

// IsQuotaExhausted reports whether QuotaRefusal would refuse. Safe for concurrent use.
func (set *Set) IsQuotaExhausted(database int) bool { return set.exhaustedQuota(database) != nil }

func (set *Set) exhaustedQuota(database int) *Quota {
	for _, q := range set.quotasOf(database) {
		if q.hasTooMuchMetadata() {
			return q
		}
		if unswept := q.unswept.Load(); q.used.Load()-unswept <= q.limit() {
			continue
		}
		if poorest, _ := q.poorest(nil); set.Rules().Order == evict.None || poorest == nil {
			return q
		}
	}
	return nil
}

// OversizeRefusal returns the reply to a write of more bytes than a quota of its database allows in all, and counts the refusal. It
// returns nil if the write may go on. Safe for concurrent use.
func (set *Set) OversizeRefusal(database, bytes int) error {
	for _, q := range set.quotasOf(database) {
		if int64(bytes) > q.Bytes {
			q.Counts.Refused.Add(1)
			return q.Oversize
		}
	}
	return nil
}

// OversizeRefusal is that of the Set, but lets pass what cannot be refused.
func (c *Call) OversizeRefusal(database, bytes int) error {
	if c.Part || !c.obeysQuotas() {
		return nil
	}
	return c.set.OversizeRefusal(database, bytes)
}

// obeysQuotas reports whether quotas are in force, and the call is a client's: not a primary's, a log's or another site's.
func (c *Call) obeysQuotas() bool {
	return c.set.HasQuotas() && c.Client != nil && c.Client.Session != nil && !c.Client.Primary
}

// account brings the shard's account up to date with its footprint. exact publishes even a change of less than a step.
func (s *Shard) account(q *Quota, exact bool) {
	a := &q.accounts[s.Index]
	// The limit rises before the sum does, and falls after it, so that other shards see no excess in between.
	gained := s.quotaWeight() - a.weight
	if a.weight += gained; gained > 0 {
		q.led.Add(gained)
	}
	var sum size
	for i := 0; a.weight > 0 && i < len(q.Databases); i++ {
		is := &s.footprint.databases[q.Databases[i]]
		sum.bytes, sum.keys, sum.volatile, sum.sweeping = sum.bytes+is.bytes, sum.keys+is.keys, sum.volatile+is.volatile, sum.sweeping+is.sweeping
		sum.unswept += is.unswept
	}
	// What a snapshot still holds of deleted keys does not count, or eviction would go on until all keys were gone.
	a.bytes = max(sum.bytes-s.withheldBytes(), 0)
	if a.inherits || gained != 0 {
		a.inherits, exact = false, true
		q.backlog.Add(max(a.bytes-a.published-q.shareOf(gained), 0))
	}
	// A tenant above its limit is refused by the sum, so it learns of each deletion at once.
	if more := a.bytes - a.published; more != 0 && (exact || sum.unswept != a.unswept || !within(more, q.stepBytes) || more < 0 && q.used.Load() > q.limit()) {
		a.published = a.bytes
		q.used.Add(more)
	}
	if more := sum.unswept - a.unswept; more != 0 {
		a.unswept += more
		q.unswept.Add(more)
	}
	if gained < 0 {
		q.led.Add(gained)
	}
	rules := s.set.Rules()
	if a.chooser != nil && a.chooser.Rules() != rules {
		a.chooser = nil
		a.threshold.Store(askFirst)
	}
	switch {
	case sum.sweeping > 0:
		storeChanged(&a.threshold, askFirst)
	case sum.keys == 0 || rules.Volatile && sum.volatile == 0 || s.disk != nil: // with a Backend no key is ever evicted
		storeChanged(&a.threshold, evict.NoRank)
	case a.threshold.Load() == evict.NoRank:
		a.threshold.Store(askFirst)
	}
}

// MakeRoomIn evicts until a database is within its quotas, before a client's command or unit that may add to the database. A result
// other than "" is the reply with which the command is to be refused. Primaries, logs and other sites are never refused.
func (c *Call) MakeRoomIn(database int) resp.Error {
	if !c.obeysQuotas() {
		return ""
	}
	for _, q := range c.set.quotasOf(database) {
		if !c.makeRoomFor(q) && !c.Part { // the other parts of the command may have run
			return q.Refusal
		}
	}
	return ""
}

// CountQuotaRefusal counts a reply of MakeRoomIn that a client has got.
func (c *Call) CountQuotaRefusal(database int, reply resp.Error) {
	for _, q := range c.set.quotasOf(database) {
		if q.Refusal == reply {
			q.Counts.Refused.Add(1)
		}
	}
}

func (c *Call) makeRoomFor(q *Quota) (fits bool) {
	for _, s := range c.shards {
		s.measure()
	}
	excess := q.excess(c.shards)
	if excess <= 0 || len(c.shards) == 0 {
		return true
	}
	l := c.set.limit.Load()
	evicts := l.Rules.Order != evict.None && c.set.mayEvict()
	if evicts && c.effects.units == 0 {
		if q.evictFor(c.shards, l) {
			return true
		}
		excess = q.excess(c.shards)
	}
	poorest, _ := q.poorest(nil)
	if evicts && poorest != nil {
		poorest.eviction.call(poorest)
	}
	if l.Rules.Order != evict.None && poorest != nil {
		return excess <= q.limit()+q.backlog.Load()
	}
	return excess <= 0 || c.fitsOnceSwept(q, excess)
}

// CheckNewName refuses to store a name of so many bytes in a database that is well above a quota. It is for commands that run
// although memory is short, such as RENAME and XREADGROUP, and is called before their first change. It evicts nothing itself.
func (c *Call) CheckNewName(bytes int) error { return c.checkMargin(bytes, quotaNameParts) }

// CheckNewPending is CheckNewName for pending entries of a stream. Their margin is wider, because consumers empty a full stream.
func (c *Call) CheckNewPending() error { return c.checkMargin(0, quotaPendingParts) }

// CheckNewDeadlines is CheckNewPending for so many members that get their first TTL, by which a full tenant frees memory later.
func (c *Call) CheckNewDeadlines(members int) error {
	return c.checkMargin(members*memberDeadlineBytes, quotaPendingParts)
}

func (c *Call) checkMargin(bytes int, parts int64) error {
	if !c.obeysQuotas() {
		return nil
	}
	for _, q := range c.set.quotasOf(c.DB.Number) {
		for _, s := range c.shards {
			s.measure()
		}
		excess, margin := q.excess(c.shards)+int64(bytes), q.limit()/parts
		if excess <= 0 {
			continue
		}
		if poorest, _ := q.poorest(nil); poorest != nil && c.set.Rules().Order != evict.None {
			poorest.eviction.call(poorest)
			margin += q.backlog.Load()
		}
		if excess > margin {
			q.Counts.Refused.Add(1)
			return q.Refusal
		}
	}
	return nil
}

// inheritDatabase says that a database has got other contents.
func (s *Shard) inheritDatabase(number int) {
	for _, q := range s.set.quotasOf(number) {
		q.accounts[s.Index].inherits = true
	}
}

// InheritExcess makes a backlog of all that exceeds the quotas. It is called when a dataset has been loaded, or the server stops
// following a primary. Safe for concurrent use.
func (set *Set) InheritExcess() {
	if table := set.quotas.Load(); table != nil {
		for _, q := range table.all {
			q.backlog.Store(max(q.excess(nil), 0))
		}
	}
}

// reviewBacklog lowers the backlog to what is left of the excess.
func (q *Quota) reviewBacklog() {
	was := q.backlog.Load()
	if excess := max(q.excess(nil), 0); excess < was {
		q.backlog.CompareAndSwap(was, excess)
	}
}

// excess is by how much the quota is exceeded, for a caller who holds the turns of some shards and has measured them.
func (q *Quota) excess(held []*Shard) int64 {
	used := q.used.Load()
	for _, s := range held {
		a := &q.accounts[s.Index]
		used += a.bytes - a.published
	}
	return used - q.limit()
}

// poorest implements budget.
func (q *Quota) poorest(but *Shard) (poorest *Shard, threshold int64) {
	threshold = evict.NoRank
	for i, s := range q.set.Shards {
		if t := q.accounts[i].threshold.Load(); t < threshold && s != but {
			poorest, threshold = s, t
		}
	}
	return poorest, threshold
}

// evictFor evicts for a caller who holds the turns of some shards, and reports whether the quota is kept then. The worst keys of all
// shards go first, as for a Limit, and nobody waits for a turn. The steps are bounded, so that a lowered quota is left to keepers.
func (q *Quota) evictFor(held []*Shard, l *Limit) (kept bool) {
	for range 2*len(q.accounts) + 4 {
		excess := q.excess(held)
		if excess <= 0 {
			return true
		}
		again, busy := reclaimBeside(held, q, l, excess)
		if busy != nil && excess > q.limit()/quotaHiddenParts {
			again = slices.ContainsFunc(held, func(s *Shard) bool { return q.step(s, l, math.MaxInt64, excess) })
		}
		if !again {
			return false
		}
	}
	return q.excess(held) <= 0
}

// step implements budget.
func (q *Quota) step(s *Shard, l *Limit, most, excess int64) (done bool) {
	s.measure()
	s.account(q, false)
	a := &q.accounts[s.Index]
	if a.threshold.Load() == evict.NoRank {
		return false
	}
	if a.chooser == nil {
		a.chooser = s.newPartChooser(l.Rules, slices.Values(q.Databases))
	}
	bytes := excess + min(q.limit()/quotaAheadParts, quotaAheadBytesMax)
	c := claim{chooser: a.chooser, databases: q.Databases, most: most, debt: weight{memoryBytes: bytes}}
	if done = s.reclaim(&c, l); c.victims > 0 {
		q.Counts.Evicted.Add(uint64(c.victims))
	}
	storeChanged(&a.threshold, c.threshold())
	s.account(q, true)
	s.endReclaim()
	return done
}

// reviewQuotas is the keeper's regular look at the quotas. The shard has been measured.
func (s *Shard) reviewQuotas() {
	table := s.set.quotas.Load()
	if table == nil {
		return
	}
	evicts := s.set.Rules().Order != evict.None
	for _, q := range table.all {
		if s.account(q, true); evicts && q.excess(nil) > 0 && q.accounts[s.Index].threshold.Load() != evict.NoRank {
			s.eviction.call(s)
		}
		s.accountMetadata(q)
		q.reviewBacklog()
	}
}

// evictQuotasSlice is the keeper's work on exceeded quotas: one step for each. It reports whether there may be more to do here.
func (s *Shard) evictQuotasSlice() (more bool) {
	table, l := s.set.quotas.Load(), s.set.limit.Load()
	if table == nil || l.Rules.Order == evict.None || !s.set.mayEvict() {
		return false
	}
	for _, q := range table.all {
		excess := q.excess(nil)
		if excess <= 0 {
			continue
		}
		if s.reclaimShare(q, l, excess) {
			more = true
		} else if poorest, threshold := q.poorest(s); threshold < q.accounts[s.Index].threshold.Load() {
			poorest.eviction.call(poorest)
		}
	}
	return more
}
