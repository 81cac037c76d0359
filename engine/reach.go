package engine

import "hash/maphash"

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
