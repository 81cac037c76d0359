package engine

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"hyperkv/engine/internal/users"
	"hyperkv/internal/accounts"
	"hyperkv/shard"
)

// Clients that keep copies of what they have read are told when it changes (CLIENT TRACKING).
//
//	a read ──► trackingTable of its shard: key ──► clients        under the turn of the read
//	a change, when its unit is over ──► those clients ──► pending invalidations of each (pubsub_trackingclient.go)
//	                                └─► clients that have asked for all keys with a prefix
//
// A table forgets a key when it has told of it: a client that wants to hear again reads again.
// What is told promises a change, so it leaves when that is as durable as a reply would be.

// tracking is what the server keeps for it. Safe for concurrent use.
type tracking struct {
	tables   []*trackingTable // by shard
	keys     atomic.Int64     // in all of them
	keyBytes atomic.Int64     // of their names
	items    atomic.Int64     // clients of those keys
	confined atomic.Int64     // clients whose mode is confined
	// prefixes are those that somebody has asked for.
	prefixes prefixTree[trackedPrefix]

	mu          sync.Mutex                    // guards what follows, and changes of prefixes
	clients     map[*Session][]*trackedPrefix // with the prefixes that each has asked for
	prefixCount int64
}

// A trackedPrefix has the clients that hear of all keys that begin with it. Safe for concurrent use.
type trackedPrefix struct {
	text string

	mu       sync.RWMutex // guards sessions; a writer holds tracking.mu too
	sessions map[*Session]struct{}
}

func (t *tracking) add(s *Session, m *trackingMode) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.clients) == 0 {
		t.clients = make(map[*Session][]*trackedPrefix)
		t.listen(s.engine, true)
	}
	// The session joins before it leaves, so that it misses no change under a prefix that it keeps.
	joined := map[*trackedPrefix]bool{}
	if m.Broadcast {
		for _, prefix := range m.Prefixes {
			joined[t.join(string(prefix), s)] = true
		}
	}
	for _, p := range t.clients[s] {
		if !joined[p] {
			t.leave(p, s)
		}
	}
	t.clients[s] = slices.Collect(maps.Keys(joined))
}

func (t *tracking) remove(s *Session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.clients[s] {
		t.leave(p, s)
	}
	delete(t.clients, s)
	if len(t.clients) == 0 {
		t.listen(s.engine, false)
	}
}

// join adds a client to a prefix. mu is held.
func (t *tracking) join(prefix string, s *Session) *trackedPrefix {
	p := t.prefixes.get(prefix)
	if p == nil {
		p = &trackedPrefix{text: prefix, sessions: make(map[*Session]struct{})}
		t.prefixes.set(prefix, p)
		t.prefixCount++
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sessions[s] = struct{}{}
	return p
}

// leave removes a client from a prefix, and the prefix with its last client. mu is held.
func (t *tracking) leave(p *trackedPrefix, s *Session) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if delete(p.sessions, s); len(p.sessions) == 0 {
		t.prefixes.set(p.text, nil)
		t.prefixCount--
	}
}

// tell sends invalidations to all clients of the prefix.
func (p *trackedPrefix) tell(list []invalidation) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	for s := range p.sessions {
		s.tracking.invalidate(list...)
	}
}

// listen has the tables hear of changes, or not any more: from before the next command on, since
// whoever takes a turn runs the mailbox first.
func (t *tracking) listen(e *Engine, on bool) {
	if t.tables == nil {
		t.tables = make([]*trackingTable, len(e.Shards.Shards))
		for i := range t.tables {
			t.tables[i] = &trackingTable{engine: e}
		}
	}
	for i, sh := range e.Shards.Shards {
		l := &trackingListener{table: t.tables[i], on: on}
		sh.Post(&l.Node, l)
	}
}

// trackingListener is a message to a shard.
type trackingListener struct {
	shard.Node
	table *trackingTable
	on    bool
}

// RunOn implements shard.Job.
func (l *trackingListener) RunOn(s *shard.Shard) {
	t, call := l.table, s.Call()
	call.Bind(s.Set(), s)
	switch {
	case l.on && t.stop == nil:
		t.stop = call.Observe(func(*shard.Shard) shard.Observer { return t })
	case !l.on && t.stop != nil:
		t.stop(call)
		t.stop = nil
		t.forget()
	}
}

// A trackingTable knows which clients have read which keys of a shard. Owned by the turn.
type trackingTable struct {
	engine  *Engine
	stop    func(*shard.Call)
	readers map[string][]int64 // identifiers of clients, ascending
	tenants tenantKeys
	// flushed and changed are what the unit at hand has done: the databases that it has emptied or exchanged, and the keys
	// under each prefix that somebody has asked for.
	flushed []int
	changed map[*trackedPrefix][]invalidation
	// later are keys that were read after they had changed in the unit at hand. Their readers are noted
	// when it is over.
	later map[string]laterReader
}

// A laterReader is the client whose unit it is, with the first and the last moment of the unit at which
// it has read a key.
type laterReader struct {
	client      int64
	payer       *tenant
	first, last int
}

// remember notes that a client has read what the command at hand names. It is called under the turns
// of the keys' shards.
func (e *Engine) remember(c *shard.Call) {
	command := e.Table.all[c.Command]
	if !command.Is(Read) || command.routesByOtherThanKeys() {
		return
	}
	positions, err := command.KeyPositions(c.Args)
	if err != nil {
		return
	}
	var payer *tenant
	if s, is := c.Client.Session.(*Session); is {
		payer = s.memory.payer()
	}
	for _, at := range positions {
		key := c.Args[at]
		t := e.tracking.tables[e.Shards.Router.IndexOf(key, shard.Hash(key))]
		if change := c.ChangeOf(key); change != nil {
			t.addLater(string(key), c.Client.ID, payer, change.Moment())
			continue
		}
		t.add(string(key), c.Client.ID, payer)
	}
}

func (t *trackingTable) add(key string, client int64, payer *tenant) {
	all := &t.engine.tracking
	readers, known := t.readers[key]
	at, found := slices.BinarySearch(readers, client)
	if found {
		return
	}
	if len(readers) == cap(readers) && len(readers) >= readersSweptFrom {
		readers = t.sweep(readers)
		at, _ = slices.BinarySearch(readers, client)
	}
	if t.readers == nil {
		t.readers = make(map[string][]int64)
	}
	t.readers[key] = slices.Insert(readers, at, client)
	all.items.Add(1)
	if known {
		return
	}
	if payer != nil {
		t.chargeKey(key, payer)
	}
	if most := t.engine.limits.trackedKeysMax.Load(); all.keys.Add(1) > most && most > 0 {
		all.keys.Add(-1)
		t.dropAny()
	}
	t.limitKeyBytes(len(key))
}

// limitKeyBytes counts the name of a new key. Above the bound it invalidates keys, up to twice as many bytes as were added: so
// the tables also come down to a lowered limit, without one long pause.
func (t *trackingTable) limitKeyBytes(added int) {
	t.engine.tracking.keyBytes.Add(int64(added))
	t.trimNames(2 * int64(added))
}

// trimmedPerWrite is how many bytes of names a write invalidates at most, when the data needs their memory.
const trimmedPerWrite = 64 << 10

// trimNames invalidates keys with up to so many bytes of names, while all names exceed their share.
func (t *trackingTable) trimNames(bytesMax int64) {
	all, limit := &t.engine.tracking, t.engine.limits.maxMemory.Load()
	kept := accounts.TrackedNamesFull.Of(limit)
	if limit == 0 || all.keyBytes.Load() <= kept {
		return
	}
	share := accounts.TrackedNames.Of(limit)
	if set := t.engine.Shards; !set.Evicts() { // then the names do not count towards the limit
		share = min(share, max(limit-set.UsedAtMost(), kept))
	}
	for target := max(share, all.keyBytes.Load()-bytesMax); all.keyBytes.Load() > target && len(t.readers) > 0; {
		all.keys.Add(-1)
		t.dropAny()
	}
}

// readersSweptFrom is the length from which a full list of readers is swept before it grows.
const readersSweptFrom = 8

// sweep returns the readers of a key without the clients that are gone, which a key that never changes would
// collect for ever. The list has room for as many again, so sweeping costs a constant for each reader.
func (t *trackingTable) sweep(readers []int64) []int64 {
	left := t.engine.clients.dropGone(readers)
	t.engine.tracking.items.Add(int64(len(left) - len(readers)))
	return append(make([]int64, 0, max(2*len(left), readersSweptFrom)), left...)
}

// addLater is add for a key that has changed in the unit at hand, at the given moment so far.
func (t *trackingTable) addLater(key string, client int64, payer *tenant, moment int) {
	if t.later == nil {
		t.later = make(map[string]laterReader)
	}
	r, known := t.later[key]
	if !known {
		r = laterReader{client: client, payer: payer, first: moment}
	}
	r.last = moment
	t.later[key] = r
}

// dropAny makes room for another key: the readers of some key are told that it has changed. The key
// is counted out already.
func (t *trackingTable) dropAny() {
	for key, readers := range t.readers {
		t.drop(key, readers, nil)
		return
	}
}

// drop tells the readers of a key that it has changed, and forgets them.
func (t *trackingTable) drop(key string, readers []int64, by *shard.Client) {
	t.remove(key)
	t.engine.tracking.items.Add(-int64(len(readers)))
	t.tell(key, readers, by)
}

func (t *trackingTable) remove(key string) {
	delete(t.readers, key)
	t.tenants.remove(key)
	t.engine.tracking.keyBytes.Add(-int64(len(key)))
}

func (t *trackingTable) tell(key string, clients []int64, by *shard.Client) {
	changed := invalidation{key: []byte(key), by: by, database: users.AnyDatabase}
	for _, id := range clients {
		if s := t.engine.Client(id); s != nil {
			s.tracking.invalidate(changed)
		}
	}
}

// forget forgets all keys.
func (t *trackingTable) forget() {
	for key, readers := range t.readers {
		t.engine.tracking.keyBytes.Add(-int64(len(key)))
		t.engine.tracking.items.Add(-int64(len(readers)))
	}
	t.engine.tracking.keys.Add(-int64(len(t.readers)))
	t.readers, t.tenants = nil, tenantKeys{}
}

// Before implements shard.Observer.
func (t *trackingTable) Before(*shard.Change) {}

// After implements shard.Observer.
func (t *trackingTable) After(c *shard.Change) {
	switch {
	case c.All:
		if c.Visible {
			t.flushed = append(t.flushed, c.Database, c.Exchanged)
		}
	case c.Visible || c.Expired:
		if readers, known := t.readers[string(c.Key)]; known {
			t.tellReaders(c, readers)
		}
		if r, reads := t.later[string(c.Key)]; reads {
			if r.first < c.Moment() {
				t.tell(string(c.Key), []int64{r.client}, c.By)
			}
			if r.last < c.Moment() {
				delete(t.later, string(c.Key))
			}
		}
		t.notePrefixes(c)
	}
	if c.Last() {
		t.trimNames(trimmedPerWrite)
		t.settle()
	}
}

// notePrefixes adds a changed key to the lists of its tracked prefixes.
func (t *trackingTable) notePrefixes(c *shard.Change) {
	var key []byte
	t.engine.tracking.prefixes.eachPrefixOf(c.Key, func(p *trackedPrefix) {
		if key == nil {
			key = append([]byte{}, c.Key...) // not nil, which stands for all keys
		}
		if t.changed == nil {
			t.changed = make(map[*trackedPrefix][]invalidation)
		}
		t.changed[p] = append(t.changed[p], invalidation{key: key, by: c.By, asked: true, prefix: p.text, database: c.Database})
	})
}

// settle tells of what belongs together, when the unit is over.
func (t *trackingTable) settle() {
	if all := &t.engine.tracking; t.flushed != nil {
		if all.confined.Load() == 0 { // a client that is not told has to stay a reader
			t.forget()
		}
		if all.tables[0] == t {
			all.tellAll(t.flushed)
		}
		t.flushed = nil
	}
	if len(t.later) > 0 {
		for key, r := range t.later {
			t.add(key, r.client, r.payer)
		}
		t.later = nil
	}
	prefixes := len(t.changed)
	if prefixes == 0 {
		return
	}
	// In the order of the prefixes, as Redis sends them: a client's loop may send the first before it has the next.
	var few [changedKeptMax]*trackedPrefix
	changed := few[:0]
	for p := range t.changed {
		changed = append(changed, p)
	}
	slices.SortFunc(changed, func(a, b *trackedPrefix) int { return strings.Compare(a.text, b.text) })
	for _, p := range changed {
		p.tell(t.changed[p])
	}
	if clear(t.changed); prefixes > changedKeptMax {
		t.changed = nil
	}
}

// changedKeptMax is for how many prefixes trackingTable.changed keeps its memory from one unit to the next.
const changedKeptMax = 8

// tellAll tells clients that everything has changed: all, or with databases all but those that are confined to others.
// The first shard has that done for all of them, which may come to it earlier or later: what a client reads there before,
// it has asked for before, and so gets before it is told.
func (t *tracking) tellAll(databases []int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for s := range t.clients {
		if databases == nil || s.tracking.concerns(databases) {
			s.tracking.invalidate(invalidation{})
		}
	}
}

// InvalidateCaches tells all tracking clients that everything may have changed, because the node no longer hears of changes.
// Safe for concurrent use.
func (e *Engine) InvalidateCaches() { e.tracking.tellAll(nil) }

// trim drops keys until there are no more than tracking-table-max-keys.
func (t *tracking) trim(e *Engine) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i, table := range t.tables {
		j := &trackingTrim{table: table}
		e.Shards.Shards[i].Post(&j.Node, j)
	}
}

// trackingTrim is a message to a shard.
type trackingTrim struct {
	shard.Node
	table *trackingTable
}

// trimKeys is how many keys are dropped at a time.
const trimKeys = 256

// RunOn implements shard.Job.
func (j *trackingTrim) RunOn(s *shard.Shard) {
	t := j.table
	keys := &t.engine.tracking.keys
	for range trimKeys {
		n, most := keys.Load(), t.engine.limits.trackedKeysMax.Load()
		if most == 0 || n <= most || len(t.readers) == 0 {
			return
		}
		if keys.CompareAndSwap(n, n-1) {
			t.dropAny()
		}
	}
	s.Post(&j.Node, j)
}

// TrackingStats is how much is tracked.
type TrackingStats struct{ Clients, Keys, Items, Prefixes int64 }

// TrackingStats is how much is tracked. Safe for concurrent use.
func (e *Engine) TrackingStats() TrackingStats {
	t := &e.tracking
	t.mu.Lock()
	defer t.mu.Unlock()
	return TrackingStats{Clients: int64(len(t.clients)), Keys: t.keys.Load(), Items: t.items.Load(), Prefixes: t.prefixCount}
}
