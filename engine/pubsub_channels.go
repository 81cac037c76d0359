package engine

import (
	"hash/maphash"
	"sync"
	"sync/atomic"

	"hyperkv/internal/glob"
)

// A ChannelKind is one of the three spaces of names that clients subscribe to.
type ChannelKind uint8

const (
	PlainChannel ChannelKind = iota // SUBSCRIBE
	Pattern                         // PSUBSCRIBE
	ShardChannel                    // SSUBSCRIBE
	channelKinds = iota
)

// channels knows who subscribes to what. A publisher takes no lock to find out: what it reads
// is either immutable or a single word.
//
//	name ──► channel ──► audience of a loop ──► audience of another
//	                          │
//	                          └─► sessions       only that loop sends to them
//
// Safe for concurrent use.
type channels struct {
	tables [channelKinds]channelTable
	names  atomic.Int64 // in all of them
	// patterns has the patterns again, by their literal prefix, so that a message is compared only with those
	// that begin as its channel does. The lock of the patterns' stripe guards changes.
	patterns prefixTree[channelStripe]
}

// channelStripes is how many parts a table of channels has, so that clients that subscribe seldom
// wait for each other, and none for long while a part grows. Patterns are one part: a new one may
// concern any message.
const channelStripes = 64

func (c *channels) init() {
	for kind := range c.tables {
		c.tables[kind] = channelTable{stripes: make([]channelStripe, channelStripes), seed: maphash.MakeSeed()}
	}
	patterns := &c.tables[Pattern]
	patterns.stripes = patterns.stripes[:1]
}

// channelTable is the names of one kind that have subscribers.
type channelTable struct {
	stripes []channelStripe
	seed    maphash.Seed // names are chosen by clients
	count   atomic.Int64
}

// channelStripe is a part of them: a hash table that is read without a lock.
type channelStripe struct {
	mu sync.Mutex // held by whoever adds or removes a subscriber
	// changes counts audiences that have come, behind the fact; see reach.
	changes atomic.Uint64
	// slots are searched from the place of the hash up to the first empty one. A channel
	// never moves within them; to grow they are replaced.
	slots atomic.Pointer[[]atomic.Pointer[channel]]
	live  int // channels in slots; guarded by mu
	used  int // slots that are not empty; guarded by mu
}

// channelSlotsMin is the least number of slots.
const channelSlotsMin = 8

// removedChannel is left where a channel was.
var removedChannel = new(channel)

// A channel is a name or a pattern that somebody subscribes to.
type channel struct {
	name string
	hash uint64
	// first is the audience of some loop; the others follow it.
	first atomic.Pointer[audience]
}

// An audience is those subscribers of a channel that are on one loop.
type audience struct {
	channel *channel
	loop    *Loop
	next    atomic.Pointer[audience]
	count   atomic.Int32 // len(sessions)

	// mu guards what follows: the loop reads it, and an EXEC that subscribes may run elsewhere.
	mu       sync.Mutex
	sessions []*Session
	places   []*subscription // of the same sessions
}

// A subscription is a session's place in an audience.
type subscription struct {
	audience *audience
	at       int // guarded by audience.mu
}

func (t *channelTable) stripe(hash uint64) *channelStripe {
	return &t.stripes[hash>>32%uint64(len(t.stripes))]
}

// find returns the channel of a name, nil if nobody subscribes to it.
func (t *channelTable) find(name []byte) *channel {
	if t.count.Load() == 0 {
		return nil
	}
	hash := maphash.Bytes(t.seed, name)
	return t.stripe(hash).find(hash, name)
}

func (s *channelStripe) find(hash uint64, name []byte) *channel {
	slots := s.slots.Load()
	if slots == nil {
		return nil
	}
	mask := uint64(len(*slots) - 1)
	for i := hash & mask; ; i = (i + 1) & mask {
		c := (*slots)[i].Load()
		if c == nil {
			return nil
		}
		if c.hash == hash && c.name == string(name) && c != removedChannel {
			return c
		}
	}
}

// each visits all channels. One that comes or goes meanwhile may be missed.
func (t *channelTable) each(visit func(*channel)) {
	for i := range t.stripes {
		t.stripes[i].each(visit)
	}
}

func (s *channelStripe) each(visit func(*channel)) {
	slots := s.slots.Load()
	if slots == nil {
		return
	}
	for i := range *slots {
		if c := (*slots)[i].Load(); c != nil && c != removedChannel {
			visit(c)
		}
	}
}

// eachCandidate visits the patterns that may fit a name.
func (c *channels) eachCandidate(name []byte, visit func(*channel)) {
	c.patterns.eachPrefixOf(name, func(s *channelStripe) { s.each(visit) })
}

// indexPattern files a new pattern under its literal prefix. The lock of the patterns' stripe is held.
func (c *channels) indexPattern(ch *channel) {
	prefix := glob.LiteralPrefix(ch.name)
	s := c.patterns.get(prefix)
	if s == nil {
		s = new(channelStripe)
		c.patterns.set(prefix, s)
	}
	s.add(ch)
}

// unindexPattern undoes indexPattern.
func (c *channels) unindexPattern(ch *channel) {
	prefix := glob.LiteralPrefix(ch.name)
	s := c.patterns.get(prefix)
	if s.remove(ch); s.live == 0 {
		c.patterns.set(prefix, nil)
	}
}

// add adds a channel. s.mu is held.
func (s *channelStripe) add(c *channel) {
	slots := s.slots.Load()
	if slots == nil || 4*(s.used+1) > 3*len(*slots) {
		slots = s.rebuild(s.live + 1)
	}
	s.live++
	if put(*slots, c) {
		s.used++
	}
}

// put puts a channel into the first slot that is free, and says whether that was empty.
func put(slots []atomic.Pointer[channel], c *channel) (wasEmpty bool) {
	mask := uint64(len(slots) - 1)
	for i := c.hash & mask; ; i = (i + 1) & mask {
		if was := slots[i].Load(); was == nil || was == removedChannel {
			slots[i].Store(c)
			return was == nil
		}
	}
}

// rebuild replaces the slots by as many as so many channels need. s.mu is held.
func (s *channelStripe) rebuild(channels int) *[]atomic.Pointer[channel] {
	size := channelSlotsMin
	for size < 2*channels {
		size *= 2
	}
	slots := make([]atomic.Pointer[channel], size)
	if old := s.slots.Load(); old != nil {
		for i := range *old {
			if c := (*old)[i].Load(); c != nil && c != removedChannel {
				put(slots, c)
			}
		}
	}
	s.used = s.live
	s.slots.Store(&slots)
	return &slots
}

// remove removes a channel. s.mu is held.
func (s *channelStripe) remove(c *channel) {
	slots := *s.slots.Load()
	mask := uint64(len(slots) - 1)
	i := c.hash & mask
	for slots[i].Load() != c {
		i = (i + 1) & mask
	}
	slots[i].Store(removedChannel)
	s.live--
	switch {
	case s.live == 0:
		s.slots.Store(nil)
		s.used = 0
	case len(slots) > channelSlotsMin && 8*s.live < len(slots):
		s.rebuild(s.live)
	}
}

// subscribers is how many there are, on all loops.
func (c *channel) subscribers() (n int) {
	for a := c.first.Load(); a != nil; a = a.next.Load() {
		n += int(a.count.Load())
	}
	return n
}

// audience is that of a loop, nil if there is none.
func (c *channel) audience(l *Loop) *audience {
	for a := c.first.Load(); a != nil; a = a.next.Load() {
		if a.loop == l {
			return a
		}
	}
	return nil
}

// add makes a session a subscriber, unless there are too many channels, or subscribers of
// this one. By the session's loop, or by the transaction that it waits for.
func (c *channels) add(kind ChannelKind, s *Session, name []byte) (*subscription, error) {
	t := &c.tables[kind]
	limits := &s.engine.limits
	hash := maphash.Bytes(t.seed, name)
	stripe := t.stripe(hash)
	stripe.mu.Lock()
	defer stripe.mu.Unlock()
	ch := stripe.find(hash, name)
	if ch == nil {
		if max := limits.channelsMax.Load(); c.names.Add(1) > max && max > 0 {
			c.names.Add(-1)
			return nil, errChannelsMax
		}
		ch = &channel{name: string(name), hash: hash}
		t.count.Add(1)
		stripe.add(ch)
		if kind == Pattern {
			c.indexPattern(ch)
		}
	} else if max := limits.subscribersMax.Load(); max > 0 && int64(ch.subscribers()) >= max {
		return nil, errSubscribersMax
	}
	a := ch.audience(s.loop)
	if a == nil {
		a = &audience{channel: ch, loop: s.loop}
		a.next.Store(ch.first.Load())
		ch.first.Store(a)
		stripe.changes.Add(1)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	place := &subscription{audience: a, at: len(a.sessions)}
	a.sessions, a.places = append(a.sessions, s), append(a.places, place)
	a.count.Store(int32(len(a.sessions)))
	return place, nil
}

// remove ends a subscription, and forgets the channel if it was the last.
func (c *channels) remove(kind ChannelKind, place *subscription) {
	t, a := &c.tables[kind], place.audience
	ch := a.channel
	stripe := t.stripe(ch.hash)
	stripe.mu.Lock()
	defer stripe.mu.Unlock()
	if a.drop(place) > 0 {
		return
	}
	for link := &ch.first; ; link = &link.Load().next {
		if link.Load() == a {
			link.Store(a.next.Load())
			break
		}
	}
	if ch.first.Load() == nil {
		stripe.remove(ch)
		if kind == Pattern {
			c.unindexPattern(ch)
		}
		t.count.Add(-1)
		c.names.Add(-1)
	}
}

// drop takes a session out of the audience, and says how many are left.
func (a *audience) drop(place *subscription) (left int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	last := len(a.sessions) - 1
	a.sessions[place.at], a.places[place.at] = a.sessions[last], a.places[last]
	a.places[place.at].at = place.at
	a.sessions[last], a.places[last] = nil, nil
	a.sessions, a.places = a.sessions[:last], a.places[:last]
	a.count.Store(int32(last))
	return last
}

// ChannelCount is how many names of a kind have subscribers. Safe for concurrent use.
func (e *Engine) ChannelCount(kind ChannelKind) int64 { return e.channels.tables[kind].count.Load() }

// EachChannel visits the names of a kind that have subscribers. Safe for concurrent use.
func (e *Engine) EachChannel(kind ChannelKind, visit func(name string)) {
	e.channels.tables[kind].each(func(c *channel) { visit(c.name) })
}

// Subscribers is how many clients subscribe to a name. Safe for concurrent use.
func (e *Engine) Subscribers(kind ChannelKind, name []byte) int {
	if c := e.channels.tables[kind].find(name); c != nil {
		return c.subscribers()
	}
	return 0
}

// A reach is whom the messages to a channel reach. A loop keeps that of its last message, since most
// publishers send several to the same channel, and patterns need not be compared with its name again.
type reach struct {
	kind ChannelKind
	name []byte
	// stripe is the part of the table of channels that the name belongs to, nil at first. What is here
	// holds as long as no audience has come to it or to the patterns since they were looked at. One that
	// has gone is empty, and does no harm.
	stripe                  *channelStripe
	changes, patternChanges uint64

	loops []reachedLoop
}

// A reachedLoop is a loop on which there are subscribers.
type reachedLoop struct {
	loop *Loop
	// stops are the channel's subscribers, then those of patterns. The loop may read it at any time,
	// so it is immutable once the reach was found.
	stops []stop
}

// A stop is subscribers of the same name, and what comes before the text of each message to them.
type stop struct {
	audience *audience
	head     string
}

// find makes it the reach of the given channel.
func (r *reach) find(c *channels, kind ChannelKind, name []byte) {
	patternStripe := &c.tables[Pattern].stripes[0]
	if r.stripe != nil && r.kind == kind && string(r.name) == string(name) &&
		r.stripe.changes.Load() == r.changes && patternStripe.changes.Load() == r.patternChanges {
		return
	}
	t := &c.tables[kind]
	hash := maphash.Bytes(t.seed, name)
	r.kind, r.name, r.stripe = kind, append(r.name[:0], name...), t.stripe(hash)
	r.changes, r.patternChanges = r.stripe.changes.Load(), patternStripe.changes.Load()
	clear(r.loops)
	r.loops = r.loops[:0]
	if ch := r.stripe.find(hash, name); ch != nil {
		r.add(kind, ch)
	}
	if kind == PlainChannel {
		c.eachCandidate(name, func(ch *channel) {
			if ch.fits(name) {
				r.add(Pattern, ch)
			}
		})
	}
}

// add adds the subscribers of a channel or a pattern.
func (r *reach) add(kind ChannelKind, c *channel) {
	var room [128]byte
	head := string(appendHead(room[:0], kind, c, r.name))
	for a := c.first.Load(); a != nil; a = a.next.Load() {
		at := 0
		for at < len(r.loops) && r.loops[at].loop != a.loop {
			at++
		}
		if at == len(r.loops) {
			r.loops = append(r.loops, reachedLoop{loop: a.loop})
		}
		r.loops[at].stops = append(r.loops[at].stops, stop{a, head})
	}
}

// subscribers is how many there are on the loop, each counted as often as it hears a message.
func (r *reachedLoop) subscribers() (n int) {
	for i := range r.stops {
		n += int(r.stops[i].audience.count.Load())
	}
	return n
}
