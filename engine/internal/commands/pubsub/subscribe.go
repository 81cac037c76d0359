package pubsub

import (
	"strings"

	"hyperkv/engine"
	"hyperkv/resp"
)

// The words of the replies.
var (
	subscribed   = [...]string{engine.PlainChannel: "subscribe", engine.Pattern: "psubscribe", engine.ShardChannel: "ssubscribe"}
	unsubscribed = [...]string{engine.PlainChannel: "unsubscribe", engine.Pattern: "punsubscribe", engine.ShardChannel: "sunsubscribe"}
)

// SUBSCRIBE channel [channel ...]
//
// A channel that is refused is answered with the error, and does not keep the others from being
// subscribed to.
func subscribe(kind engine.ChannelKind) func(c *engine.Context) error {
	return func(c *engine.Context) error {
		if c.Session.RepliesOnly() {
			return resp.Error("ERR " + strings.ToUpper(subscribed[kind]) + " isn't allowed for a DENY BLOCKING client")
		}
		for _, name := range c.Args[1:] {
			if err := c.Session.Subscribe(kind, name); err != nil {
				c.Reply.Error(err)
				continue
			}
			answer(c, kind, subscribed[kind], name)
		}
		c.Session.Answer()
		return nil
	}
}

// UNSUBSCRIBE [channel [channel ...]]
//
// Who subscribes to nothing is answered as well.
func unsubscribe(kind engine.ChannelKind) func(c *engine.Context) error {
	return func(c *engine.Context) error {
		names := c.Args[1:]
		if len(names) == 0 {
			for _, name := range c.Session.Subscriptions(kind) {
				names = append(names, []byte(name))
			}
		}
		if len(names) == 0 {
			answer(c, kind, unsubscribed[kind], nil)
		}
		for _, name := range names {
			c.Session.Unsubscribe(kind, name)
			answer(c, kind, unsubscribed[kind], name)
		}
		c.Session.Answer()
		return nil
	}
}

// answer tells the client how many subscriptions it has now: shard channels are counted by
// themselves. The name is nil if there is none.
func answer(c *engine.Context, kind engine.ChannelKind, word string, name []byte) {
	w, s := c.Reply, c.Session
	count := s.SubscriptionCount(engine.ShardChannel)
	if kind != engine.ShardChannel {
		count = s.SubscriptionCount(engine.PlainChannel) + s.SubscriptionCount(engine.Pattern)
	}
	w.Push(3)
	w.BulkString(word)
	if name == nil {
		w.Null()
	} else {
		w.Bulk(name)
	}
	w.Int(int64(count))
}
