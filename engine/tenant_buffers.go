package engine

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"hyperkv/engine/internal/users"
	"hyperkv/shard"
)

// What connections hold (session_memory.go) counts towards max_memory, for which any tenant's keys are evicted. So the connections of a
// tenant with a limit on memory have an allowance together, beside the quota of the tenant's keys:
//
//  1. Each session charges what it holds to one tenant, its payer, in whole steps. A connection that holds little is free.
//  2. What can be refused is refused at the allowance: a command for the queue of MULTI, a large command, WATCH, a subscription,
//     a wait for many keys.
//  3. Growth above half of the allowance starts a review. Each session that is charged gives up its idle input buffer, and measures
//     its output again, on its own loop. Otherwise a pool of connections would pay for what it has held a moment ago.
//  4. If the sessions still hold bufferSlackBytes more than the allowance, those that hold most are closed. Until they are gone,
//     that overdraft does not count towards max_memory.

const (
	bufferStepBytes = 32 << 10
	// bufferSlackBytes is what the allowance has beyond the tenant's maxmemory, so that a small tenant can use pipelines too.
	bufferSlackBytes = outputHoldBytes
)

// tenantBuffers is what the connections of a tenant hold. Safe for concurrent use.
type tenantBuffers struct {
	allowance atomic.Int64 // 0 without a limit on memory
	bytes     atomic.Int64 // the sum of holders

	mu      sync.Mutex // guards what follows, and changes of bytes
	holders map[*Session]int64
	// awaited are the holders that have yet to answer the review under way, and reviewed is what the others have answered.
	awaited, reviewed map[*Session]int64
	// changed reports whether a holder has changed since the last review began.
	changed   bool
	overdraft int64 // the tenant's part of registry.overdraft
}

// A bufferCharge is a session's part of the tenantBuffers of its payer. Safe for concurrent use.
type bufferCharge struct {
	mu    sync.Mutex // held for changes; taken before the lock of the tenantBuffers
	payer atomic.Pointer[tenant]
	bytes atomic.Int64
}

// choosePayer returns whichever of the session's user and database has the lower limit on memory; nil if neither has one. A
// confined user does not escape its database's limit by staying in database 0.
func (t *tenancy) choosePayer() (payer *tenant) {
	consider := func(other *tenant) {
		if allowance := other.allowance(); allowance > 0 && (payer == nil || allowance < payer.allowance()) {
			payer = other
		}
	}
	consider(t.user)
	if t.account == nil || t.account.User().MayUseDatabase(t.db) {
		consider(t.database)
		return payer
	}
	databases, _ := t.account.User().Databases()
	for _, number := range databases {
		consider(t.table.databases[number])
	}
	return payer
}

// allowance is 0 for no limit. t may be nil.
func (t *tenant) allowance() int64 {
	if t == nil {
		return 0
	}
	return t.buffers.allowance.Load()
}

// payer is the tenant for which the session's memory counts, or nil. Safe for concurrent use.
func (m *sessionMemory) payer() *tenant {
	if t := m.tenant.payer.Load(); t.allowance() > 0 {
		return t
	}
	return nil
}

// WithinAllowance lowers a limit on the memory of one command to what the connections of the client's tenant may hold. A limit of
// 0 is none. Safe for concurrent use.
func WithinAllowance(s *Session, limitBytes int64) int64 {
	if allowance := s.memory.tenant.payer.Load().allowance(); allowance > 0 && (limitBytes == 0 || allowance < limitBytes) {
		return allowance
	}
	return limitBytes
}

// clientWithinAllowance is shard.Hooks.WithinAllowance.
func clientWithinAllowance(c *shard.Client, limitBytes int) int {
	if s, is := c.Session.(*Session); is {
		return int(WithinAllowance(s, int64(limitBytes)))
	}
	return limitBytes
}

// setPayer moves what the session holds to another tenant, or to none.
func (m *sessionMemory) setPayer(payer *tenant) {
	c := &m.tenant
	if c.payer.Load() == payer {
		return
	}
	c.mu.Lock()
	if old := c.payer.Swap(payer); c.bytes.Swap(0) > 0 {
		old.buffers.set(m.session, 0)
	}
	c.mu.Unlock()
	m.chargePayer()
}

// isExempt reports whether the session is the server's own or an operator's, whichever database it has selected.
func (m *sessionMemory) isExempt() bool {
	s := m.session
	return s.repliesOnly || s.info.flags.Load()&(flagNoEvict|flagReplica|flagPrimary|flagMonitor) != 0
}

// owed is what the session would owe its payer with so many bytes more.
func (m *sessionMemory) owed(more int64) int64 {
	switch s := m.session; {
	case m.isExempt():
		return 0
	case s.info.deputy.Load(): // the node of its clients counts all else
		more += m.rooms[roomWatch].Load()
	default:
		more += m.held()
	}
	return more / bufferStepBytes * bufferStepBytes
}

// chargePayer is step 1.
func (m *sessionMemory) chargePayer() {
	c := &m.tenant
	if m.owed(0) == c.bytes.Load() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if payer := c.payer.Load(); payer != nil {
		c.bytes.Store(m.owed(0))
		payer.buffers.set(m.session, c.bytes.Load())
	}
}

// refuseMore is step 2. It returns nil if the session may hold so many bytes more, and otherwise counts the refusal.
func (m *sessionMemory) refuseMore(bytes int64) error {
	payer := m.payer()
	if payer == nil {
		return nil
	}
	if owed := m.owed(bytes); owed == 0 || payer.buffers.bytes.Load()-m.tenant.bytes.Load()+owed <= payer.allowance() {
		return nil
	}
	payer.memory.Refused.Add(1)
	return payer.terms.Load().errBuffers
}

// payerIsShort reports whether the session is charged to a tenant that uses more than half of its allowance.
func (m *sessionMemory) payerIsShort() bool {
	if m.tenant.bytes.Load() == 0 {
		return false
	}
	payer := m.payer()
	return payer != nil && payer.buffers.bytes.Load() > payer.allowance()/2
}

// checkBuffers refuses a command whose arguments the session would keep, if the session's payer has no room for them.
func (a attempt) checkBuffers() error {
	s := a.session
	arriving := s.memory.rooms[roomLarge].Load() // which the queue or the watch replaces
	switch m := s.multi; {
	case m != nil && !a.command.Is(Transparent) && !s.Proxied():
		if m.overflow == nil {
			m.overflow = s.memory.refuseMore(int64(commandRoom+argsRoom(a.args)) - arriving)
		}
		if m.overflow != nil {
			m.dropQueue(s)
		}
		return m.overflow
	case m == nil && a.command.watches:
		err := s.memory.refuseMore(int64(watchRoom*len(a.args)+argumentBytes(a.args)) - arriving)
		if err != nil {
			s.CloseAfterReply() // a transaction behind it in the pipeline must not run unguarded
		}
		return err
	case m == nil && waitRoom*len(a.args) >= bufferStepBytes && a.command.Is(Blocking) && !s.Proxied():
		if a.command.Waits == nil || a.command.Waits(a.args) {
			return s.memory.refuseMore(int64(waitRoom*len(a.args)+argsRoom(a.args)) - arriving)
		}
	}
	return nil
}

// refuseLarge returns why a large command that is arriving is to be discarded, or nil.
func (in *sessionInput) refuseLarge() error {
	s, c := in.session, in.large
	if !s.isTenant() || s.Proxied() {
		return nil
	}
	payer, bytes := s.memory.payer(), int64(c.AnnouncedBytes())
	err := s.memory.refuseMore(bytes - s.memory.rooms[roomLarge].Load())
	if err != nil && payer != nil {
		if q := payer.terms.Load().quota; q != nil && bytes > q.Bytes {
			return q.Oversize
		}
	}
	return err
}

// set notes what a session holds.
func (b *tenantBuffers) set(s *Session, bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	more := bytes - b.holders[s]
	sum, overdraft := b.bytes.Add(more), int64(0)
	if allowance := b.allowance.Load(); allowance > 0 {
		overdraft = max(sum-allowance-bufferSlackBytes, 0)
	}
	if overdraft != b.overdraft {
		s.engine.clients.overdraft.Add(overdraft - b.overdraft)
	}
	b.overdraft, b.changed = overdraft, true
	if bytes == 0 {
		delete(b.holders, s)
		b.noteAnswer(s)
		return
	}
	if b.holders[s] = bytes; more > 0 || overdraft > 0 {
		b.reviewAbove(b.allowance.Load() / 2)
	}
}

// reviewAbove is step 3, if the sessions hold more than so many bytes and no review is under way. mu is held.
func (b *tenantBuffers) reviewAbove(bytes int64) {
	if b.allowance.Load() == 0 || b.bytes.Load() <= bytes || len(b.awaited) > 0 || !b.changed {
		return
	}
	b.awaited, b.reviewed, b.changed = maps.Clone(b.holders), map[*Session]int64{}, false
	for s := range b.awaited {
		s.post(func() {
			if !s.closed {
				s.input.dropIdleBuffer()
				s.replies.checkLimits(quietMillis())
			}
			s.memory.chargePayer()
			b.mu.Lock()
			defer b.mu.Unlock()
			b.noteAnswer(s)
		})
	}
}

// noteAnswer takes a session off the review under way, which ends with the last session. mu is held.
func (b *tenantBuffers) noteAnswer(s *Session) {
	if _, awaited := b.awaited[s]; !awaited {
		return
	}
	b.reviewed[s] = b.holders[s]
	if delete(b.awaited, s); len(b.awaited) > 0 {
		return
	}
	if allowance := b.allowance.Load(); allowance > 0 {
		b.closeLargest(allowance + bufferSlackBytes)
		b.reviewAbove(allowance + bufferSlackBytes) // sessions may have grown meanwhile
	}
}

// closeLargest is step 4. mu is held.
func (b *tenantBuffers) closeLargest(limit int64) {
	held, sum := b.reviewed, int64(0)
	b.reviewed = nil
	for s := range held {
		held[s] = min(held[s], b.holders[s])
		sum += held[s]
	}
	for _, s := range slices.SortedFunc(maps.Keys(held), func(x, y *Session) int { return cmp.Compare(held[y], held[x]) }) {
		if sum <= limit {
			return
		}
		sum -= held[s]
		s.post(s.memory.closeForTenant)
	}
}

func (m *sessionMemory) closeForTenant() {
	s := m.session
	defer s.post(s.replies.drop) // also if it was killed before, and its output still waits
	if s.closed || s.Killed() {
		return
	}
	s.engine.Log.Warn("the connections of a tenant hold more than its maxmemory allows: closing the one that holds most",
		"client", s.ID(), "user", s.UserName(), "db", s.info.db.Load(), "bytes", s.memory.held())
	s.engine.Totals.EvictedClients.Add(1)
	s.Kill(nil)
}

// trackedKeyRoom is about what a tracked key of a tenant occupies besides its name.
const trackedKeyRoom = 192

// tenantKeys says which keys of a trackingTable count for which tenant: a key counts for the payer of its first reader. Owned by
// the turn.
type tenantKeys struct {
	byKey    map[string]*keysOfTenant
	byTenant map[*tenant]*keysOfTenant
}

type keysOfTenant struct {
	tenant *tenant
	keys   map[string]struct{}
	bytes  int64
}

// chargeKey counts a new key for a tenant. Above the shard's part of the tenant's allowance, other keys of that tenant are invalidated.
func (t *trackingTable) chargeKey(key string, payer *tenant) {
	all := &t.tenants
	if all.byKey == nil {
		*all = tenantKeys{map[string]*keysOfTenant{}, map[*tenant]*keysOfTenant{}}
	}
	own := all.byTenant[payer]
	if own == nil {
		own = &keysOfTenant{tenant: payer, keys: map[string]struct{}{}}
		all.byTenant[payer] = own
	}
	bytes := int64(trackedKeyRoom + len(key))
	all.byKey[key], own.keys[key], own.bytes = own, struct{}{}, own.bytes+bytes
	// As in limitKeyBytes, a lowered limit is reached without one long pause.
	target := max(payer.allowance()/int64(len(t.engine.tracking.tables)), own.bytes-2*bytes)
	for victim := range own.keys {
		if own.bytes <= target {
			return
		}
		if victim != key {
			t.engine.tracking.keys.Add(-1)
			t.drop(victim, t.readers[victim], nil)
		}
	}
}

// remove is called for each key that leaves the table.
func (all *tenantKeys) remove(key string) {
	own := all.byKey[key]
	if own == nil {
		return
	}
	delete(all.byKey, key)
	delete(own.keys, key)
	if own.bytes -= int64(trackedKeyRoom + len(key)); len(own.keys) == 0 {
		delete(all.byTenant, own.tenant)
	}
}

// tellReaders invalidates a key that has changed. The table knows no databases, so a reader that may not use the key's database has
// read another key of that name. Such a reader is not told, and stays.
func (t *trackingTable) tellReaders(c *shard.Change, readers []int64) {
	all, key := &t.engine.tracking, string(c.Key)
	changed, before := invalidation{key: []byte(key), by: c.By, database: users.AnyDatabase}, len(readers)
	readers = slices.DeleteFunc(readers, func(id int64) (leaves bool) {
		s := t.engine.Client(id)
		if s == nil {
			return true
		}
		if account := s.Account(); account != nil && !account.User().MayUseDatabase(c.Database) {
			s.tracking.forgetIfUserChanged()
			return false
		}
		s.tracking.invalidate(changed)
		return true
	})
	if all.items.Add(int64(len(readers) - before)); len(readers) > 0 {
		t.readers[key] = readers
		return
	}
	all.keys.Add(-1)
	t.remove(key)
}
