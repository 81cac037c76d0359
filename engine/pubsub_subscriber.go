package engine

import (
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"hyperkv/resp"
)

// A subscriber is a session's subscriptions, and the messages on their way to it. Session.subscriber is nil until the client
// first subscribes.
type subscriber struct {
	session *Session
	// subscriptions are owned by the session, like its other state.
	subscriptions [channelKinds]map[string]*subscription
	room          int // what they occupy

	outgoing
}

const (
	errChannelsMax    resp.Error = "ERR max number of channels reached (pubsub_max_channels)"
	errSubscribersMax resp.Error = "ERR max number of subscribers of this channel reached (pubsub_max_subscribers_per_channel)"
)

// subscriptionRoom is about what a subscription occupies besides its name: its places in the
// tables of the session and of all channels.
const subscriptionRoom = 256

// subscribedBytesFree is how much a client may subscribe to on a full server, whose workers and monitors still have to connect.
const subscribedBytesFree = 64 << 10

// Subscribe makes the session a subscriber. It changes nothing if it is one. By its loop, or by
// the transaction that it waits for.
func (s *Session) Subscribe(kind ChannelKind, name []byte) error {
	if s.subscriber == nil {
		s.subscriber = &subscriber{session: s}
	}
	sub := s.subscriber
	if sub.subscriptions[kind][string(name)] != nil {
		return nil
	}
	if err := s.memory.refuseMore(int64(subscriptionRoom + len(name))); err != nil {
		return err
	}
	if sub.room+len(name) > subscribedBytesFree && s.engine.outOfMemory() {
		return resp.ErrOOM
	}
	added, err := s.engine.channels.add(kind, s, name)
	if err != nil {
		return err
	}
	if sub.subscriptions[kind] == nil {
		sub.subscriptions[kind] = make(map[string]*subscription)
	}
	sub.subscriptions[kind][added.audience.channel.name] = added
	s.subscriber.recount(kind, subscriptionRoom+len(name))
	return nil
}

// Unsubscribe ends a subscription, if there is one. By whoever may call Subscribe.
func (s *Session) Unsubscribe(kind ChannelKind, name []byte) {
	if s.subscriber == nil {
		return
	}
	subscriptions := s.subscriber.subscriptions[kind]
	found := subscriptions[string(name)]
	if found == nil {
		return
	}
	delete(subscriptions, string(name))
	if len(subscriptions) == 0 {
		s.subscriber.subscriptions[kind] = nil
	}
	s.engine.channels.remove(kind, found)
	s.subscriber.recount(kind, -subscriptionRoom-len(name))
}

// unsubscribeAll ends all subscriptions. sub may be nil.
func (sub *subscriber) unsubscribeAll() {
	if sub == nil {
		return
	}
	for kind, subscriptions := range sub.subscriptions {
		for name := range subscriptions {
			sub.session.Unsubscribe(ChannelKind(kind), []byte(name))
		}
	}
}

// recount publishes the number and the memory of the subscriptions, after one has come or gone.
func (sub *subscriber) recount(kind ChannelKind, room int) {
	s := sub.session
	sub.room += room
	s.memory.occupy(roomSubscriptions, sub.room)
	s.info.subscriptions[kind].Store(int32(len(sub.subscriptions[kind])))
	subscribes := slices.ContainsFunc(sub.subscriptions[:], func(names map[string]*subscription) bool { return len(names) > 0 })
	if subscribes == s.isSubscriber() {
		return
	}
	s.setFlag(flagSubscriber, subscribes)
	if subscribes {
		s.engine.clients.subscribers.Add(1)
	} else {
		s.engine.clients.subscribers.Add(-1)
	}
}

// isSubscriber says whether there is anything that the session subscribes to. Safe for
// concurrent use.
func (s *Session) isSubscriber() bool { return s.info.flags.Load()&flagSubscriber != 0 }

// Restricted reports whether the client subscribes to something and speaks RESP2. Such a client could not tell a message from
// a reply, so it may send only what has to do with subscriptions.
func (s *Session) Restricted() bool { return s.proto != 3 && s.isSubscriber() }

// Subscriptions are the names of a kind that the session subscribes to.
func (s *Session) Subscriptions(kind ChannelKind) []string {
	if s.subscriber == nil {
		return nil
	}
	return slices.SortedFunc(maps.Keys(s.subscriber.subscriptions[kind]), strings.Compare)
}

// SubscriptionCount is how many there are.
func (s *Session) SubscriptionCount(kind ChannelKind) int {
	return int(s.info.subscriptions[kind].Load())
}

// RepliesOnly says that whoever uses the session reads one reply for each command, and would
// take a message for one.
func (s *Session) RepliesOnly() bool { return s.repliesOnly }

// Answer has the client hear the command at hand even if it wants no replies.
func (s *Session) Answer() { s.muted = false }

// subscriptionCounts are for whoever describes the session.
type subscriptionCounts [channelKinds]atomic.Int32

// messageKind is the first byte of a message to the subscriber.
func (sub *subscriber) messageKind() byte {
	if sub.session.info.proto.Load() == 3 {
		return push
	}
	return '*'
}

// enqueue adds a message to what the subscriber is about to be sent.
func (sub *subscriber) enqueue(head string, text []byte, promises bool) {
	s := sub.session
	if s.closed || s.closing || s.Killed() {
		return
	}
	d, at := &s.loop.deliveries, len(sub.bytes)
	sub.bytes = append(append(sub.bytes, head...), text...)
	sub.bytes[at] = sub.messageKind()
	sub.promises = sub.promises || promises
	d.bytes += len(head) + len(text)
	if !sub.listed {
		sub.listed = true
		d.sessions = append(d.sessions, s)
	}
}

// flush sends the messages that have gathered. It must not be called while a command of the session runs.
func (sub *subscriber) flush() {
	p := sub.bytes
	if len(p) == 0 {
		return
	}
	sub.bytes, sub.used = p[:0], true
	if cap(p) > outgoingKeepBytes {
		sub.bytes = nil
	}
	promises := sub.promises
	sub.promises = false
	sub.session.replies.push(p, promises)
}
