package pubsub

import "hyperkv/engine"

// Flags that many of the commands share.
const (
	ofMessages      = engine.PubSub | engine.Loading | engine.Stale
	ofSubscriptions = ofMessages | engine.NoScript | engine.Subscribing
	ofPublishers    = ofMessages | engine.Fast | engine.MayReplicate | engine.Follows
)

// Family is the table of all commands of this package.
var Family = engine.Family{Name: "pubsub", Commands: []engine.Command{{
	Name: "SUBSCRIBE", Arity: -2, Session: subscribe(engine.PlainChannel), Flags: ofSubscriptions,
	Summary: "Listens to the messages that are published to channels.",
	Since:   "2.0.0", Complexity: "O(N) where N is the number of channels to subscribe to.",
	Syntax: "channel [channel ...]",
}, {
	Name: "UNSUBSCRIBE", Arity: -1, Session: unsubscribe(engine.PlainChannel), Flags: ofSubscriptions,
	Summary: "Stops listening to channels, or to all of them.",
	Since:   "2.0.0", Complexity: "O(N) where N is the number of channels to unsubscribe.",
	Syntax: "[channel [channel ...]]",
}, {
	Name: "PSUBSCRIBE", Arity: -2, Session: subscribe(engine.Pattern), Flags: ofSubscriptions,
	Summary: "Listens to the messages that are published to channels whose names match patterns.",
	Since:   "2.0.0", Complexity: "O(N) where N is the number of patterns to subscribe to.",
	Syntax: "(pattern) [pattern ...]",
}, {
	Name: "PUNSUBSCRIBE", Arity: -1, Session: unsubscribe(engine.Pattern), Flags: ofSubscriptions,
	Summary: "Stops listening to patterns, or to all of them.",
	Since:   "2.0.0", Complexity: "O(N) where N is the number of patterns to unsubscribe.",
	Syntax: "[pattern [pattern ...]]",
}, {
	Name: "SSUBSCRIBE", Arity: -2, Session: subscribe(engine.ShardChannel), Flags: ofSubscriptions,
	Keys:    engine.KeyRange(1, -1, 1, "not_key"),
	Summary: "Listens to the messages that are published to shard channels.",
	Since:   "7.0.0", Complexity: "O(N) where N is the number of shard channels to subscribe to.",
	Syntax: "shardchannel [shardchannel ...]",
}, {
	Name: "SUNSUBSCRIBE", Arity: -1, Session: unsubscribe(engine.ShardChannel), Flags: ofSubscriptions,
	Keys:    engine.KeyRange(1, -1, 1, "not_key"),
	Summary: "Stops listening to shard channels, or to all of them.",
	Since:   "7.0.0", Complexity: "O(N) where N is the number of shard channels to unsubscribe.",
	Syntax: "[shardchannel [shardchannel ...]]",
}, {
	Name: "PUBLISH", Arity: 3, Session: publish(engine.PlainChannel), Relayed: relayed(engine.PlainChannel), Flags: ofPublishers,
	Summary: "Sends a message to the subscribers of a channel, and answers how many there are.",
	Since:   "2.0.0", Complexity: "O(N+M) where N is the number of clients subscribed to the receiving channel and M is the total number of subscribed patterns (by any client).",
	Syntax: "channel message",
}, {
	Name: "SPUBLISH", Arity: 3, Session: publish(engine.ShardChannel), Relayed: relayed(engine.ShardChannel), Flags: ofPublishers,
	Keys:    engine.KeyAt(1, "not_key"),
	Summary: "Sends a message to the subscribers of a shard channel, and answers how many there are.",
	Since:   "7.0.0", Complexity: "O(N) where N is the number of clients subscribed to the receiving shard channel.",
	Syntax: "shardchannel message",
}, list}}

// PUBLISH channel message
func publish(kind engine.ChannelKind) func(c *engine.Context) error {
	return func(c *engine.Context) error {
		return c.Reply.Int(int64(c.Publish(kind, c.Args[1], c.Args[2])))
	}
}

// relayed is what a message does on a replica.
func relayed(kind engine.ChannelKind) func(e *engine.Engine, args [][]byte) {
	return func(e *engine.Engine, args [][]byte) { e.Publish(kind, args[1], args[2]) }
}
