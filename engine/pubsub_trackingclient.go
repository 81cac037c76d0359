package engine

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"hyperkv/engine/internal/users"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A trackingClient is a session's part in CLIENT TRACKING: its options, and the invalidations on their way to it. pubsub_tracking.go
// has the server's part. Owned by the session's loop, but for mode and invalidate.
type trackingClient struct {
	session *Session
	// mode is nil while tracking is off.
	mode    atomic.Pointer[trackingMode]
	caching caching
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
	broken  atomic.Bool // the client of Redirect is gone
	pending *pendingInvalidations
	// confined says that the session's user was confined to databases when tracking began.
	confined bool
}

// tracks says whether what the client reads is noted, unless CLIENT CACHING says otherwise.
func (m *trackingMode) tracks() bool { return !m.Broadcast && !m.OptIn }

// pendingInvalidations are those that a client's loop has not sent yet. Safe for concurrent use.
type pendingInvalidations struct {
	mu    sync.Mutex
	list  []invalidation
	bytes int
	// hasOwn reports whether an invalidation in the list is the client's own. It is written under mu.
	hasOwn atomic.Bool
	// cachedAs is the user who has read all that the client may have cached, nil if that was more than one.
	cachedAs *users.User
}

// An invalidation says that a key has changed, or everything if there is none.
type invalidation struct {
	key    []byte
	by     *shard.Client // who has changed it, if a client has
	asked  bool          // for all keys with the prefix, not for what was read
	prefix string
	// database is that of the key, or users.AnyDatabase.
	database int
	// behind is the blocked command of the client itself that has changed the key.
	behind *blocking
	// own reports whether the client may have caused the change itself. Such a client takes the reply to its write for the
	// sign that its cache is up to date, so the reply must not arrive before the invalidation.
	own bool
}

const (
	// invalidationBytesMax is how much may be pending for a client. A client for which there is more is told
	// that everything has changed.
	invalidationBytesMax = 16 << 20
	// invalidationRoom is what a pending invalidation occupies besides its key.
	invalidationRoom = 80
	// invalidateChannel is where a client that speaks RESP2 receives invalidations.
	invalidateChannel = "__redis__:invalidate"
)

// Track begins to tell the session of changes, or changes how.
func (s *Session) Track(o TrackingOptions) {
	t := &s.tracking
	m := &trackingMode{TrackingOptions: o, pending: &pendingInvalidations{cachedAs: s.Account().User()}}
	if old := t.mode.Load(); old != nil {
		m.pending, m.confined = old.pending, old.confined
	} else if account := s.Account(); account != nil && account.User().Confined() {
		m.confined = true
		s.engine.tracking.confined.Add(1)
	}
	t.mode.Store(m)
	t.caching, s.client.Tracks = cachingAsUsual, m.tracks()
	s.setFlag(flagTracking, true)
	s.engine.tracking.add(s, m)
	s.memory.occupy(roomTracking, 2*argsRoom(m.Prefixes)) // the session has them, and so has the engine
}

// Untrack ends it.
func (s *Session) Untrack() {
	if m := s.tracking.mode.Swap(nil); m == nil {
		return
	} else if m.confined {
		s.engine.tracking.confined.Add(-1)
	}
	s.tracking.caching, s.client.Tracks = cachingAsUsual, false
	s.setFlag(flagTracking, false)
	s.engine.tracking.remove(s)
	s.memory.occupy(roomTracking, 0)
}

// Tracking is how the session is told of changes, nil if it is not. broken says that the client
// is gone that is to be told instead.
func (s *Session) Tracking() (o *TrackingOptions, broken bool) {
	m := s.tracking.mode.Load()
	if m == nil {
		return nil, false
	}
	return &m.TrackingOptions, m.broken.Load()
}

func (t *trackingClient) on() bool { return t.mode.Load() != nil }

// concerns reports whether the client may have cached keys of some databases. Safe for concurrent use.
func (t *trackingClient) concerns(databases []int) bool {
	m, account := t.mode.Load(), t.session.info.account.Load()
	return m == nil || !m.confined || account == nil || slices.ContainsFunc(databases, account.User().MayUseDatabase)
}

// caching says for which command CLIENT CACHING holds.
type caching uint8

const (
	cachingAsUsual caching = iota // for none
	cachingNext                   // for the next command, or the next transaction
	cachingNow                    // for the command that has suspended the session
)

// Cache says whether the client keeps what the next command reads, or the next transaction, whatever
// holds for others (CLIENT CACHING).
func (s *Session) Cache(yes bool) { s.tracking.caching, s.client.Tracks = cachingNext, yes }

// Caching is what Cache was told, if that is about the command at hand.
func (s *Session) Caching() (yes, given bool) {
	return s.client.Tracks, s.tracking.caching != cachingAsUsual
}

// dispatched ends CLIENT CACHING with the command that it was meant for.
func (t *trackingClient) dispatched(c *Command) {
	switch s := t.session; {
	case t.caching != cachingNext, c.parent != nil && c.parent.fullName == "client":
	case s.suspended != notSuspended: // the command is still under way, with the session's state
		t.caching = cachingNow
	case s.multi == nil:
		s.flush()
		t.endCaching()
	}
}

// resumed ends CLIENT CACHING if its command had suspended the session.
func (t *trackingClient) resumed() {
	if t.caching == cachingNow {
		t.endCaching()
	}
}

// repeatCommand keeps CLIENT CACHING for a command that will be dispatched again.
func (t *trackingClient) repeatCommand() {
	if t.caching == cachingNow {
		t.caching = cachingNext
	}
}

func (t *trackingClient) endCaching() {
	t.caching = cachingAsUsual
	if m := t.mode.Load(); m != nil {
		t.session.client.Tracks = m.tracks()
	}
}

// invalidate queues invalidations for the client, but with NOLOOP not those that it has caused itself. It is called under
// the turn of the change, on any goroutine. The loop finds all of the list or nothing, so that keys with one prefix come in
// one message.
func (t *trackingClient) invalidate(list ...invalidation) {
	s, m := t.session, t.mode.Load()
	if m == nil {
		return
	}
	p, first, user := m.pending, false, s.Account().User()
	p.mu.Lock()
	for _, i := range list {
		if i.key != nil && i.asked != m.Broadcast || m.NoLoop && i.by != nil && i.by.ID == s.info.id {
			continue
		}
		if i.isHiddenFrom(user) {
			if i.asked && p.cachedAs == user {
				continue
			}
			i.key, p.cachedAs = nil, user // the client may have a copy from when it could read the key
		}
		i.asked = m.Broadcast
		if i.by == &s.client { // it runs a command of the session, which has nothing else to do meanwhile
			i.behind = s.blocked
		}
		first = first || len(p.list) == 0
		if p.bytes += invalidationRoom + len(i.key); p.bytes > invalidationBytesMax {
			clear(p.list)
			p.list, p.bytes = p.list[:0], 0
			i.key = nil
		}
		if i.own = i.key == nil || i.by != nil && i.by.ID == s.info.id; i.own {
			p.hasOwn.Store(true)
		}
		p.list = append(p.list, i)
	}
	p.mu.Unlock()
	if first {
		s.post(func() { t.send(p) })
	}
}

// isHiddenFrom reports whether the invalidation names a key that a user may not read.
func (i invalidation) isHiddenFrom(u *users.User) bool {
	return i.key != nil && !u.MayAccess(i.database, i.key, users.Read)
}

// forgetIfUserChanged is for a change that the client is not told of. The client may have a copy from when its user could read
// the key, so it is told that everything has changed. Safe for concurrent use.
func (t *trackingClient) forgetIfUserChanged() {
	m, user := t.mode.Load(), t.session.Account().User()
	if m == nil {
		return
	}
	m.pending.mu.Lock()
	hasChanged := m.pending.cachedAs != user
	m.pending.cachedAs = user
	if m.pending.mu.Unlock(); hasChanged {
		t.invalidate(invalidation{})
	}
}

// noteLogin is called when the session has logged in.
func (t *trackingClient) noteLogin() {
	if m := t.mode.Load(); m != nil {
		m.pending.mu.Lock()
		defer m.pending.mu.Unlock()
		if m.pending.cachedAs != t.session.Account().User() {
			m.pending.cachedAs = nil
		}
	}
}

func (p *pendingInvalidations) take() []invalidation {
	p.mu.Lock()
	defer p.mu.Unlock()
	list := p.list
	p.list, p.bytes = nil, 0
	p.hasOwn.Store(false)
	return list
}

// takeOwn returns the pending invalidations as messages if some are the client's own, and otherwise nil. The caller sends them
// with the replies that are about to leave.
func (t *trackingClient) takeOwn() []byte {
	s, m := t.session, t.mode.Load()
	if m == nil || !m.pending.hasOwn.Load() || m.Redirect != 0 || s.proto != 3 || s.closing {
		return nil
	}
	var now, later []invalidation
	for _, i := range m.pending.take() {
		if i.isBehind(s) {
			later = append(later, i)
		} else {
			now = append(now, i)
		}
	}
	if len(later) > 0 {
		t.write(later)
	}
	if len(now) == 0 {
		return nil
	}
	return t.encode(now)
}

// isBehind reports whether the invalidation has to follow the reply of the command that blocks the session.
func (i invalidation) isBehind(s *Session) bool { return i.behind != nil && i.behind == s.blocked }

// flush sends the pending invalidations now, ahead of the next replies.
func (t *trackingClient) flush() {
	if m := t.mode.Load(); m != nil {
		t.send(m.pending)
	}
}

// send sends pending invalidations to the client, or to the client that it redirects them to.
func (t *trackingClient) send(p *pendingInvalidations) {
	s, list, m := t.session, p.take(), t.mode.Load()
	if len(list) == 0 || m == nil || s.closed {
		return
	}
	if m.Redirect == 0 {
		if s.proto == 3 {
			t.write(list)
		}
		return
	}
	if other := s.engine.Client(m.Redirect); other != nil {
		other.post(func() { other.tracking.writeRedirected(list) })
		return
	}
	m.broken.Store(true)
	if s.proto == 3 {
		w := resp.Writer{Proto: 3}
		w.Push(2)
		w.BulkString("tracking-redir-broken")
		w.Int(m.Redirect)
		s.replies.push(w.Buf, false)
	}
}

// writeRedirected is write for the invalidations of another client. If the session's own user may not read one of their keys, the
// client is told that everything has changed.
func (t *trackingClient) writeRedirected(list []invalidation) {
	if user := t.session.Account().User(); slices.ContainsFunc(list, func(i invalidation) bool { return i.isHiddenFrom(user) }) {
		list = []invalidation{{}}
	}
	t.write(list)
}

// write sends the client invalidations. On the loop.
func (t *trackingClient) write(list []invalidation) {
	s := t.session
	if s.closed || s.proto != 3 && !s.isSubscriber() {
		return
	}
	messages := t.encode(list)
	if slices.ContainsFunc(list, func(i invalidation) bool { return i.isBehind(s) }) {
		s.replies.promises = true
		s.pipeline.ready(messages)
		return
	}
	s.replies.push(messages, true)
	if !s.replies.pushesAtOnce() && slices.ContainsFunc(list, func(i invalidation) bool { return i.own }) {
		s.pipeline.tie()
	}
}

// encode returns a message for each key that somebody has read, and one for all keys with the same prefix.
func (t *trackingClient) encode(list []invalidation) []byte {
	s := t.session
	if list[0].asked {
		slices.SortStableFunc(list, func(a, b invalidation) int {
			return cmp.Or(strings.Compare(a.prefix, b.prefix), bytes.Compare(a.key, b.key))
		})
	}
	w := resp.Writer{Proto: s.proto}
	var keys [][]byte
	for i, one := range list {
		if n := len(keys); n == 0 || !bytes.Equal(keys[n-1], one.key) {
			keys = append(keys, one.key)
		}
		if one.asked && one.key != nil && i+1 < len(list) && list[i+1].asked && list[i+1].prefix == one.prefix {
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
		if one.key == nil {
			w.Null()
		} else {
			w.Array(len(keys))
			for _, key := range keys {
				w.Bulk(key)
			}
		}
		keys = keys[:0]
	}
	return w.Buf
}
