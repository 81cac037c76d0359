package engine

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"hyperkv/resp"
	"hyperkv/shard"
)

// Clients that keep copies of what they have read are told when it changes (CLIENT TRACKING).
//
//	a read ──► trackingTable of its shard: key ──► clients        under the turn of the read
//	a change, when its unit is over ──► those clients ──► news of each ──► its loop sends them
//	                                └─► clients that have asked for all keys with a prefix
//
// A table forgets a key when it has told of it: a client that wants to hear again reads again.
// What is told promises a change, so it leaves when that is as durable as a reply would be.

// tracking is what the server keeps for it. Safe for concurrent use.
type tracking struct {
	tables []*trackingTable // by shard
	keys   atomic.Int64     // in all of them
	items  atomic.Int64     // clients of those keys
	// prefixes are those that somebody has asked for. Immutable once published.
	prefixes atomic.Pointer[[]trackedPrefix]

	mu      sync.Mutex // guards what follows, and changes of prefixes
	clients map[*Session]struct{}
}

// A trackedPrefix has the clients that hear of all keys that begin with it.
type trackedPrefix struct {
	text     string
	sessions []*Session
}

// TrackingOptions are those of CLIENT TRACKING.
type TrackingOptions struct {
	Redirect                         int64 // the client that is told instead, 0 for none
	Broadcast, OptIn, OptOut, NoLoop bool
	Prefixes                         [][]byte // of a Broadcast
}

// trackingMode is what a session has chosen. Immutable, but for what is atomic.
type trackingMode struct {
	TrackingOptions
	broken atomic.Bool // the client is gone that is told instead
	news   *news
}

// news are what a client is about to be told of. Safe for concurrent use.
type news struct {
	mu    sync.Mutex
	list  []invalidation
	bytes int
}

// An invalidation says that a key has changed, or everything if there is none.
type invalidation struct {
	key    []byte
	by     *shard.Client // who has changed it, if a client has
	asked  bool          // for all keys with the prefix, not for what was read
	prefix string
	// behind is the blocked command of the client itself that has changed the key.
	behind *blocking
}

const (
	// newsBytesMax is how much may wait to be told to a client. One for which there is more is told
	// that everything has changed.
	newsBytesMax = 16 << 20
	// newsRoom is what an invalidation occupies there besides its key.
	newsRoom = 80
)

// Track begins to tell the session of changes, or changes how.
func (s *Session) Track(o TrackingOptions) {
	m := &trackingMode{TrackingOptions: o, news: new(news)}
	if old := s.tracking.Load(); old != nil {
		m.news = old.news
	}
	s.tracking.Store(m)
	s.caching, s.client.Tracks = cachingAsUsual, m.tracks()
	s.setFlag(flagTracking, true)
	s.engine.tracking.add(s, m)
	s.occupy(roomTracking, 2*argsRoom(m.Prefixes)) // the session has them, and so has the engine
}

// tracks says whether what the client reads is noted, unless CLIENT CACHING says otherwise.
func (m *trackingMode) tracks() bool { return !m.Broadcast && !m.OptIn }

// Untrack ends it.
func (s *Session) Untrack() {
	if s.tracking.Swap(nil) == nil {
		return
	}
	s.caching, s.client.Tracks = cachingAsUsual, false
	s.setFlag(flagTracking, false)
	s.engine.tracking.remove(s)
	s.occupy(roomTracking, 0)
}

// Tracking is how the session is told of changes, nil if it is not. broken says that the client
// is gone that is to be told instead.
func (s *Session) Tracking() (o *TrackingOptions, broken bool) {
	m := s.tracking.Load()
	if m == nil {
		return nil, false
	}
	return &m.TrackingOptions, m.broken.Load()
}

// caching says how long the word of CLIENT CACHING holds.
type caching uint8

const (
	cachingAsUsual caching = iota // nothing was said
	cachingNext                   // for the next command, or the next transaction
	cachingNow                    // for the one that the session is held for
)

// Cache says whether the client keeps what the next command reads, or the next transaction, whatever
// holds for others (CLIENT CACHING).
func (s *Session) Cache(yes bool) { s.caching, s.client.Tracks = cachingNext, yes }

// Caching is what Cache was told, if that is about the command at hand.
func (s *Session) Caching() (yes, given bool) { return s.client.Tracks, s.caching != cachingAsUsual }

// uncache ends what Cache was told, when the command behind it was seen off.
func (s *Session) uncache(c *Command) {
	switch {
	case c.parent != nil && c.parent.fullName == "client":
	case s.hold != holdNone: // whoever runs it uses what the session has
		s.caching = cachingNow
	case s.multi == nil:
		s.flush()
		s.cacheAsUsual()
	}
}

func (s *Session) cacheAsUsual() {
	s.caching = cachingAsUsual
	if m := s.tracking.Load(); m != nil {
		s.client.Tracks = m.tracks()
	}
}

func (t *tracking) add(s *Session, m *trackingMode) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.clients) == 0 {
		t.clients = make(map[*Session]struct{})
		t.listen(s.engine, true)
	}
	t.clients[s] = struct{}{}
	all := t.without(s)
	if m.Broadcast {
		for _, prefix := range m.Prefixes {
			at := slices.IndexFunc(all, func(p trackedPrefix) bool { return p.text == string(prefix) })
			if at < 0 {
				at, all = len(all), append(all, trackedPrefix{text: string(prefix)})
			}
			all[at].sessions = append(all[at].sessions, s)
		}
	}
	t.publish(all)
}

func (t *tracking) remove(s *Session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.clients, s)
	t.publish(t.without(s))
	if len(t.clients) == 0 {
		t.listen(s.engine, false)
	}
}

// without is a copy of the prefixes without a client. mu is held.
func (t *tracking) without(s *Session) (rest []trackedPrefix) {
	old := t.prefixes.Load()
	if old == nil {
		return nil
	}
	for _, p := range *old {
		others := slices.DeleteFunc(slices.Clone(p.sessions), func(other *Session) bool { return other == s })
		if len(others) > 0 {
			rest = append(rest, trackedPrefix{p.text, others})
		}
	}
	return rest
}

// publish replaces the prefixes. mu is held.
func (t *tracking) publish(all []trackedPrefix) {
	if len(all) == 0 {
		t.prefixes.Store(nil)
		return
	}
	t.prefixes.Store(&all)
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
	readers map[string][]int64 // identifiers of clients
	// flushed and changed are what the unit at hand has done: the latter are keys, if somebody has
	// asked for prefixes.
	flushed bool
	changed []changedKey
	// later are keys that were read after they had changed in the unit at hand. Their readers are noted
	// when it is over.
	later map[string]laterReader
}

// A laterReader is the client whose unit it is, with the first and the last moment of the unit at which
// it has read a key.
type laterReader struct {
	client      int64
	first, last int
}

type changedKey struct {
	key []byte
	by  *shard.Client
}

// remember notes that a client has read what the command at hand names. It is called under the turns
// of the keys' shards.
func (e *Engine) remember(c *shard.Call) {
	command := e.Table.all[c.Command]
	if !command.Is(Read) || command.Is(PubSub) {
		return
	}
	positions, err := command.KeyPositions(c.Args)
	if err != nil {
		return
	}
	for _, at := range positions {
		key := c.Args[at]
		t := e.tracking.tables[e.Shards.Router.IndexOf(key, shard.Hash(key))]
		if change := c.ChangeOf(key); change != nil {
			t.addLater(string(key), c.Client.ID, change.Moment())
			continue
		}
		t.add(string(key), c.Client.ID)
	}
}

func (t *trackingTable) add(key string, client int64) {
	all := &t.engine.tracking
	readers, known := t.readers[key]
	if slices.Contains(readers, client) {
		return
	}
	if t.readers == nil {
		t.readers = make(map[string][]int64)
	}
	t.readers[key] = append(readers, client)
	all.items.Add(1)
	if known {
		return
	}
	if most := t.engine.limits.trackedKeysMax.Load(); all.keys.Add(1) > most && most > 0 {
		all.keys.Add(-1)
		t.dropAny()
	}
}

// addLater is add for a key that has changed in the unit at hand, at the given moment so far.
func (t *trackingTable) addLater(key string, client int64, moment int) {
	if t.later == nil {
		t.later = make(map[string]laterReader)
	}
	r, known := t.later[key]
	if !known {
		r = laterReader{client: client, first: moment}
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
	delete(t.readers, key)
	t.engine.tracking.items.Add(-int64(len(readers)))
	t.tell(key, readers, by)
}

func (t *trackingTable) tell(key string, clients []int64, by *shard.Client) {
	news := invalidation{key: []byte(key), by: by}
	for _, id := range clients {
		if s := t.engine.Client(id); s != nil {
			s.tell(news)
		}
	}
}

// forget forgets all keys.
func (t *trackingTable) forget() {
	for _, readers := range t.readers {
		t.engine.tracking.items.Add(-int64(len(readers)))
	}
	t.engine.tracking.keys.Add(-int64(len(t.readers)))
	t.readers = nil
}

// Before implements shard.Observer.
func (t *trackingTable) Before(*shard.Change) {}

// After implements shard.Observer.
func (t *trackingTable) After(c *shard.Change) {
	switch {
	case c.All:
		t.flushed = t.flushed || c.Visible
	case c.Visible || c.Expired:
		if readers, known := t.readers[string(c.Key)]; known {
			t.engine.tracking.keys.Add(-1)
			t.drop(string(c.Key), readers, c.By)
		}
		if r, reads := t.later[string(c.Key)]; reads {
			if r.first < c.Moment() {
				t.tell(string(c.Key), []int64{r.client}, c.By)
			}
			if r.last < c.Moment() {
				delete(t.later, string(c.Key))
			}
		}
		if t.engine.tracking.prefixes.Load() != nil {
			t.changed = append(t.changed, changedKey{bytes.Clone(c.Key), c.By})
		}
	}
	if c.Last() {
		t.settle()
	}
}

// settle tells of what belongs together, when the unit is over.
func (t *trackingTable) settle() {
	if t.flushed {
		t.flushed = false
		t.forget()
		if t.engine.tracking.tables[0] == t {
			t.engine.tracking.tellAll()
		}
	}
	if len(t.later) > 0 {
		for key, r := range t.later {
			t.add(key, r.client)
		}
		t.later = nil
	}
	if len(t.changed) == 0 {
		return
	}
	if all := t.engine.tracking.prefixes.Load(); all != nil {
		var list []invalidation
		for _, p := range *all {
			list = list[:0]
			for _, c := range t.changed {
				if bytes.HasPrefix(c.key, []byte(p.text)) {
					list = append(list, invalidation{key: c.key, by: c.by, asked: true, prefix: p.text})
				}
			}
			if len(list) == 0 {
				continue
			}
			for _, s := range p.sessions {
				s.tell(list...)
			}
		}
	}
	t.changed = nil
}

// tellAll tells all clients that everything has changed. The first shard has that done for all of them,
// which may come to it earlier or later: what a client reads there before, it has asked for before, and
// so gets before it is told.
func (t *tracking) tellAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for s := range t.clients {
		s.tell(invalidation{})
	}
}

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

// tell has the client be told of what somebody has changed, unless it has said that it knows what it
// does itself. It is called under the turn of the change, on any goroutine.
// The loop finds all of the list or nothing, so that keys with one prefix come in one message.
func (s *Session) tell(list ...invalidation) {
	m := s.tracking.Load()
	if m == nil {
		return
	}
	n, first := m.news, false
	n.mu.Lock()
	for _, i := range list {
		if i.key != nil && i.asked != m.Broadcast || m.NoLoop && i.by != nil && i.by.ID == s.info.id {
			continue
		}
		i.asked = m.Broadcast
		if i.by == &s.client { // it runs a command of the session, which has nothing else to do meanwhile
			i.behind = s.blocked
		}
		first = first || len(n.list) == 0
		if n.bytes += newsRoom + len(i.key); n.bytes > newsBytesMax {
			clear(n.list)
			n.list, n.bytes = n.list[:0], 0
			i.key = nil
		}
		n.list = append(n.list, i)
	}
	n.mu.Unlock()
	if first {
		s.post(func() { s.sendNews(n) })
	}
}

// take is what there is to tell.
func (n *news) take() []invalidation {
	n.mu.Lock()
	defer n.mu.Unlock()
	list := n.list
	n.list, n.bytes = nil, 0
	return list
}

// invalidateChannel is where a client hears of changes that speaks RESP2.
const invalidateChannel = "__redis__:invalidate"

// sendNews tells the client what there is, or the one that it has named. On the loop.
func (s *Session) sendNews(n *news) {
	list := n.take()
	m := s.tracking.Load()
	if len(list) == 0 || m == nil || s.closed {
		return
	}
	if m.Redirect == 0 {
		if s.proto == 3 {
			s.hearNews(list)
		}
		return
	}
	if other := s.engine.Client(m.Redirect); other != nil {
		other.post(func() { other.hearNews(list) })
		return
	}
	m.broken.Store(true)
	if s.proto == 3 {
		w := resp.Writer{Proto: 3}
		w.Push(2)
		w.BulkString("tracking-redir-broken")
		w.Int(m.Redirect)
		s.interject(w.Buf, false)
	}
}

// hearNews sends the client a message for each key that somebody has read, and one for all keys with
// the same prefix. On the loop.
func (s *Session) hearNews(list []invalidation) {
	if s.closed || s.proto != 3 && !s.isSubscriber() {
		return
	}
	if list[0].asked {
		slices.SortStableFunc(list, func(a, b invalidation) int {
			return cmp.Or(strings.Compare(a.prefix, b.prefix), bytes.Compare(a.key, b.key))
		})
	}
	w := resp.Writer{Proto: s.proto}
	var keys [][]byte
	behind := false
	for i, news := range list {
		behind = behind || news.behind != nil && news.behind == s.blocked
		if n := len(keys); n == 0 || !bytes.Equal(keys[n-1], news.key) {
			keys = append(keys, news.key)
		}
		if news.asked && news.key != nil && i+1 < len(list) && list[i+1].asked && list[i+1].prefix == news.prefix {
			continue
		}
		if s.proto == 3 {
			w.Push(2)
			w.BulkString("invalidate")
		} else {
			w.Array(3)
			w.BulkString("message")
			w.BulkString(invalidateChannel)
		}
		if news.key == nil {
			w.Null()
		} else {
			w.Array(len(keys))
			for _, key := range keys {
				w.Bulk(key)
			}
		}
		keys = keys[:0]
	}
	if behind {
		s.promises = true
		s.pipeline.ready(w.Buf)
		return
	}
	s.interject(w.Buf, true)
}

// TrackingStats is how much is tracked.
type TrackingStats struct{ Clients, Keys, Items, Prefixes int64 }

// TrackingStats is how much is tracked. Safe for concurrent use.
func (e *Engine) TrackingStats() TrackingStats {
	t := &e.tracking
	t.mu.Lock()
	clients := int64(len(t.clients))
	t.mu.Unlock()
	stats := TrackingStats{Clients: clients, Keys: t.keys.Load(), Items: t.items.Load()}
	if all := t.prefixes.Load(); all != nil {
		stats.Prefixes = int64(len(*all))
	}
	return stats
}
