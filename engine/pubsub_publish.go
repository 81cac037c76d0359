package engine

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"

	"hyperkv/internal/glob"
	"hyperkv/resp"
)

// A message goes from the loop of its publisher to those of its subscribers. Its text is encoded
// once, whoever gets it. What comes before the text is encoded once for many messages to the same
// channel (pubsub_channels.go); there, the two protocols differ in the first byte.
//
//	PUBLISH ─► reach ─┬─► subscribers on this loop ─► outgoing of each ─► its connection
//	                  └─► parcel ─► mail of another loop ─► the same there
//
// A parcel has what a burst publishes to a loop. It is posted before anything else of the burst takes
// effect or is answered, so nobody can tell that it was not posted message by message.
//
// What a subscriber is sent gathers until the loop has done what it was woken for; when much is
// published, until the end of the loop's round: so one write takes many messages.
//
// The messages of one publisher reach each subscriber in their order. A loop looks at its mail
// before it delivers what was published on itself, and before anybody subscribes or unsubscribes,
// so that who does that after a message was published finds it delivered.

// mail is messages for the subscribers on a loop, in their order. The text is shared with other loops.
type mail struct {
	next    *mail
	letters []letter
	text    []byte
	// shared is what text lies in, if both are used again.
	shared *sharedText
	// promises says that it is about a change, which has to be kept before anybody hears of it.
	promises bool
	// about is the subject of a keyspace event.
	about *eventSubject
}

// A letter is one message: a part of the text of its mail.
type letter struct {
	to         []stop
	start, end int
}

// sharedText is the text of mail to several loops.
type sharedText struct {
	bytes   []byte
	readers atomic.Int32 // loops that have not delivered it yet
}

// Mail and its text are used again: to allocate them would be much of what a message costs.
var (
	mailPool = sync.Pool{New: func() any { return new(mail) }}
	textPool = sync.Pool{New: func() any { return new(sharedText) }}
)

// A parcel is mail that the loop has not posted yet.
type parcel struct {
	to *Loop
	*mail
}

const (
	// mailBytesMax is how much may wait for a loop before those who publish more wait for it.
	mailBytesMax = 16 << 20
	// mailRoom is what mail occupies there besides its text and its letters, of letterRoom each.
	mailRoom   = 64
	letterRoom = 40
	// parcelBytesMax is how much text may gather before it is posted.
	parcelBytesMax = 64 << 10
	// outgoingBytesMax is how much may gather for all subscribers of a loop.
	outgoingBytesMax = 1 << 20
	// outgoingLargeBytes is the size from which on a message is not copied for each subscriber.
	outgoingLargeBytes = 16 << 10
	// outgoingKeepBytes is the largest buffer that a subscriber keeps for its next messages.
	outgoingKeepBytes = 128 << 10

	// To wait for the end of the round costs as much as gatherWorth writes. Whether it saves them
	// is found out by trying, after gatherRetry times without; when gatherPatience rounds in a row
	// were not worth it, that ends.
	gatherWorth    = 2
	gatherRetry    = 64
	gatherPatience = 8
)

// outgoing is what a subscriber is about to be sent. Owned by its loop.
type outgoing struct {
	bytes    []byte
	promises bool // one of the messages does
	listed   bool // in deliveries.sessions
	used     bool // since the last tick
}

// deliveries is a loop's part in publishing. Owned by the loop.
type deliveries struct {
	sessions []*Session // that have something outgoing
	bytes    int        // of all of them

	gathers bool // messages wait for the end of the round
	tries   bool // those of this round do
	times   int  // that messages have come in this round
	poor    int  // rounds in a row that were not worth it
	direct  int  // times that messages have left at once since the last try

	// publisher is the session that runs a command at the moment, whose own messages have to
	// wait for the replies ahead of them.
	publisher *Session
	context   contextWithReply // of that command
	toWake    []*Loop          // with new mail

	reach   reach       // of the last message
	parcels []parcel    // of the burst at hand
	text    *sharedText // of the messages in parcels, and of the one at hand
	large   []byte      // a large message, as it is sent
	hearers []*Session  // of it
}

// The beginnings of messages.
var messageHeads = [channelKinds]string{
	PlainChannel: "*3\r\n$7\r\nmessage\r\n", Pattern: "*4\r\n$8\r\npmessage\r\n", ShardChannel: "*3\r\n$8\r\nsmessage\r\n",
}

// push is the first byte of a message in RESP3.
const push = '>'

// Publish delivers a message to the subscribers of a channel, and to those of patterns that it
// fits, and says how many there are. Replicas of the server get it, too. If the count has to include other nodes, a later reply
// takes the place of the command's own; see cluster_subscribers.go.
func (c *Context) Publish(kind ChannelKind, channel, message []byte) (receivers int) {
	if c.script != nil {
		return c.script.publish(kind, c.Args)
	}
	if c.InTransaction && c.Engine.mayLoseUnits() {
		c.transaction.messages = append(c.transaction.messages, scriptMessage{kind, c.Args})
		return c.Engine.receivers(kind, channel)
	}
	if c.InTransaction { // this may not be the session's loop
		receivers = c.Engine.Publish(kind, channel, message)
		c.transaction.published = append(c.transaction.published, c.Args)
		return receivers
	}
	s := c.Session
	l := s.loop
	l.deliveries.publisher = s
	receivers, crowded := l.publish(kind, channel, message)
	l.deliveries.publisher = nil
	if crowded != nil {
		l.postParcels()
		crowded.awaitTasks(s)
	}
	if nodes := c.nodesToCount(); nodes != nil {
		c.publishAndCount(kind, channel, message, nodes, receivers)
	} else {
		c.Engine.propagateMessage(s, kind, c.Args)
	}
	return receivers
}

// receivers is how many subscribers a message to a channel would reach.
func (e *Engine) receivers(kind ChannelKind, name []byte) (n int) {
	n = e.Subscribers(kind, name)
	if kind == PlainChannel {
		e.channels.eachCandidate(name, func(c *channel) {
			if c.fits(name) {
				n += c.subscribers()
			}
		})
	}
	return n
}

// tellReplicas passes on a command that has changed nothing. Any goroutine may call it.
func (e *Engine) tellReplicas(from *Session, args [][]byte) {
	switch r := e.Replication().(type) {
	case ClientTeller:
		r.TellFrom(from.info.id, args)
	case Replication:
		r.Tell(args)
	}
}

// Publish delivers a message that comes from no client of this server. Any goroutine may call it.
func (e *Engine) Publish(kind ChannelKind, channel, message []byte) (receivers int) {
	p := posting{}
	p.publish(e, kind, channel, message)
	return p.receivers
}

// promise is Publish for a message about a change.
func (e *Engine) promise(channel, message []byte) {
	p := posting{promises: true}
	p.publish(e, PlainChannel, channel, message)
}

// publish delivers a message that a client of the loop has published: at once to the subscribers
// there, and in parcels to all others. crowded is a loop that has more mail than it should.
func (l *Loop) publish(kind ChannelKind, name, message []byte) (receivers int, crowded *Loop) {
	l.takeMail() // it was published before
	d := &l.deliveries
	d.reach.find(&l.engine.channels, kind, name)
	if len(d.reach.loops) == 0 {
		return 0, nil
	}
	if d.text != nil && len(d.text.bytes)+len(message) > parcelBytesMax {
		crowded = l.postParcels()
	}
	if d.text == nil {
		d.text = textPool.Get().(*sharedText)
	}
	w := resp.Writer{Buf: d.text.bytes}
	w.Bulk(message)
	start, end := len(d.text.bytes), len(w.Buf)
	d.text.bytes = w.Buf
	posts := false
	for i := range d.reach.loops {
		there := &d.reach.loops[i]
		n := there.subscribers()
		receivers += n
		switch {
		case n == 0:
		case there.loop == l:
			l.deliver(there.stops, w.Buf[start:end], false, nil)
		default:
			posts = true
			m := d.parcel(there.loop)
			m.letters = append(m.letters, letter{there.stops, start, end})
			if there.loop.mailBytes.Load() > mailBytesMax {
				crowded = there.loop
			}
		}
	}
	switch {
	case !posts:
		d.text.bytes = w.Buf[:start]
	case end > parcelBytesMax:
		if full := l.postParcels(); full != nil {
			crowded = full
		}
	}
	if d.bytes > outgoingBytesMax {
		l.sendOutgoing()
	}
	return receivers, crowded
}

// parcel is that for a loop.
func (d *deliveries) parcel(to *Loop) *mail {
	for i := range d.parcels {
		if d.parcels[i].to == to {
			return d.parcels[i].mail
		}
	}
	m := mailPool.Get().(*mail)
	d.parcels = append(d.parcels, parcel{to, m})
	return m
}

// postParcels sends what the burst has published to other loops so far. crowded is one that has more
// mail than it should.
func (l *Loop) postParcels() (crowded *Loop) {
	d := &l.deliveries
	if len(d.parcels) == 0 {
		return nil
	}
	d.text.readers.Store(int32(len(d.parcels)))
	for i, p := range d.parcels {
		p.text, p.shared = d.text.bytes, d.text
		if p.to.send(p.mail) > mailBytesMax {
			crowded = p.to
		}
		if !slices.Contains(d.toWake, p.to) {
			d.toWake = append(d.toWake, p.to)
		}
		d.parcels[i] = parcel{}
	}
	d.parcels, d.text = d.parcels[:0], nil
	return crowded
}

// posting is a message that no loop has published: a transaction has, or a change.
type posting struct {
	text      []byte
	promises  bool
	about     *eventSubject
	receivers int
}

// publish hands a message to everybody whom it concerns.
func (p *posting) publish(e *Engine, kind ChannelKind, name, message []byte) {
	if c := e.channels.tables[kind].find(name); c != nil {
		p.text = appendHead(p.text[:0], kind, c, name)
		p.to(c, name, message)
	}
	if kind == PlainChannel {
		e.channels.eachCandidate(name, func(c *channel) {
			if c.fits(name) {
				p.text = appendHead(p.text[:0], Pattern, c, name)
				p.to(c, name, message)
			}
		})
	}
}

// appendHead appends what comes before the text of a message to a channel, for those who subscribe to c.
func appendHead(b []byte, kind ChannelKind, c *channel, name []byte) []byte {
	w := resp.Writer{Buf: append(b, messageHeads[kind]...)}
	if kind == Pattern {
		w.BulkString(c.name)
	}
	w.Bulk(name)
	return w.Buf
}

// fits says whether the channel, which is a pattern, stands for a name.
func (c *channel) fits(name []byte) bool {
	return glob.Match([]byte(c.name), name)
}

// postedMail is mail with one letter, for one audience.
type postedMail struct {
	mail
	letter [1]letter
	stop   [1]stop
}

// to hands the message, whose head is in p.text, to the audiences of a channel.
func (p *posting) to(c *channel, name, message []byte) {
	if p.about == nil {
		p.about = subjectOf(name, message)
	}
	var text []byte
	for a := c.first.Load(); a != nil; a = a.next.Load() {
		n := int(a.count.Load())
		if n == 0 {
			continue
		}
		p.receivers += n
		if text == nil {
			w := resp.Writer{Buf: p.text}
			w.Bulk(message)
			p.text = w.Buf
			text = bytes.Clone(p.text)
		}
		m := &postedMail{stop: [1]stop{{audience: a}}}
		m.letter[0] = letter{m.stop[:], 0, len(text)}
		m.mail = mail{letters: m.letter[:], text: text, promises: p.promises, about: p.about}
		a.loop.send(&m.mail)
		a.loop.wakeForMail()
	}
}

// send adds to the loop's mail and says how much there is. Any goroutine may call it.
func (l *Loop) send(m *mail) (bytes int64) {
	bytes = l.mailBytes.Add(m.room())
	for {
		head := l.mail.Load()
		m.next = head
		if l.mail.CompareAndSwap(head, m) {
			return bytes
		}
	}
}

// room is what the mail occupies.
func (m *mail) room() int64 { return int64(mailRoom + len(m.text) + letterRoom*len(m.letters)) }

// free gives back mail that was delivered.
func (m *mail) free() {
	text := m.shared
	if text == nil {
		return
	}
	if cap(m.letters) <= burstMax {
		clear(m.letters)
		*m = mail{letters: m.letters[:0]}
		mailPool.Put(m)
	}
	if text.readers.Add(-1) == 0 && cap(text.bytes) <= 2*parcelBytesMax {
		text.bytes = text.bytes[:0]
		textPool.Put(text)
	}
}

// wakeForMail has the loop look at its mail. Any goroutine may call it.
func (l *Loop) wakeForMail() {
	if !l.active.Load() {
		l.wake()
	}
}

// takeMail delivers what was published elsewhere.
func (l *Loop) takeMail() {
	if l.mail.Load() == nil {
		return
	}
	var first *mail
	for m := l.mail.Swap(nil); m != nil; {
		next := m.next
		m.next = first
		first, m = m, next
	}
	for m := first; m != nil; {
		for _, message := range m.letters {
			l.deliver(message.to, m.text[message.start:message.end], m.promises, m.about)
			if l.deliveries.bytes > outgoingBytesMax {
				l.sendOutgoing()
			}
		}
		l.mailBytes.Add(-m.room())
		next := m.next
		m.free()
		m = next
	}
}

// awaitTasks suspends a session of another loop until this loop has come to all that waits for it. On the session's loop.
func (l *Loop) awaitTasks(s *Session) {
	p := &pending{session: s}
	s.pipeline.wait(p, 0, false)
	s.suspend(waitPipeline)
	home := s.loop
	l.post(func() { home.complete(p) })
}

// deliver gives a message to subscribers of the loop.
func (l *Loop) deliver(to []stop, text []byte, promises bool, about *eventSubject) {
	for i := range to {
		a, head := to[i].audience, to[i].head
		if len(text) >= outgoingLargeBytes {
			l.deliverLarge(a, head, text, promises, about)
			continue
		}
		a.mu.Lock()
		for _, s := range a.sessions {
			if !about.isHiddenFrom(s) {
				s.subscriber.enqueue(head, text, promises)
			}
		}
		a.mu.Unlock()
	}
}

// deliverLarge is deliver for a message that is not copied for each subscriber. To send it may end
// subscriptions.
func (l *Loop) deliverLarge(a *audience, head string, text []byte, promises bool, about *eventSubject) {
	d := &l.deliveries
	a.mu.Lock()
	d.hearers = append(d.hearers[:0], a.sessions...)
	a.mu.Unlock()
	d.large = append(append(d.large[:0], head...), text...)
	for _, s := range d.hearers {
		switch {
		case s.closed || s.closing || s.Killed() || about.isHiddenFrom(s):
		case s == d.publisher:
			s.subscriber.enqueue(head, text, promises)
		default:
			s.subscriber.flush()
			d.large[0] = s.subscriber.messageKind()
			s.replies.push(d.large, promises)
		}
	}
	clear(d.hearers)
}

// settleDeliveries is called when the loop has done what it was woken for; roundOver says that
// all sockets have been looked at since messages began to gather.
func (l *Loop) settleDeliveries(roundOver bool) {
	d := &l.deliveries
	for i, other := range d.toWake {
		other.wakeForMail()
		d.toWake[i] = nil
	}
	d.toWake = d.toWake[:0]
	if len(d.sessions) == 0 {
		return
	}
	if !roundOver {
		d.times++
		if !d.gathers && !d.tries {
			if d.direct++; d.direct < gatherRetry {
				l.sendOutgoing()
				d.times = 0
				return
			}
			d.tries, d.direct = true, 0
		}
		l.wake() // which ends the round
		return
	}
	if saved := (d.times - 1) * len(d.sessions); saved >= gatherWorth {
		d.gathers, d.poor = true, 0
	} else if d.poor++; d.poor >= gatherPatience {
		d.gathers = false
	}
	d.tries, d.times = false, 0
	l.sendOutgoing()
}

// sendOutgoing sends what has gathered, but for what the publisher is to hear itself.
func (l *Loop) sendOutgoing() {
	d := &l.deliveries
	kept := 0
	d.bytes = 0
	for _, s := range d.sessions {
		if s == d.publisher {
			d.sessions[kept] = s
			kept++
			continue
		}
		s.subscriber.listed = false
		s.subscriber.flush()
	}
	clear(d.sessions[kept:])
	d.sessions = d.sessions[:kept]
}

// deliverBeforeReply puts the messages that were published so far between the replies before the session's command at hand
// and the reply of that command. All earlier commands have been answered.
func (l *Loop) deliverBeforeReply(s *Session) {
	if l.mail.Load() != nil {
		l.deliveries.publisher = s
		l.takeMail()
		l.deliveries.publisher = nil
	}
	if sub := s.subscriber; sub != nil && len(sub.bytes) > 0 {
		l.output = append(l.output, sub.bytes...)
		s.replies.promises = s.replies.promises || sub.promises
		sub.promises, sub.bytes = false, sub.bytes[:0]
	}
}

// trim gives up what the session has not needed since the last tick.
func (o *outgoing) trim() {
	if !o.used && len(o.bytes) == 0 {
		o.bytes = nil
	}
	o.used = false
}

// trim gives up the memory that only large messages need.
func (d *deliveries) trim() {
	d.large, d.reach, d.context = nil, reach{}, contextWithReply{}
	if len(d.parcels) == 0 {
		d.text = nil
	}
	if len(d.sessions) == 0 && cap(d.sessions) > burstMax {
		d.sessions = nil
	}
	if cap(d.hearers) > burstMax {
		d.hearers = nil
	}
}
