package engine

import (
	"time"

	"hyperkv/internal/slot"
	"hyperkv/resp"
)

// In a cluster the messages of a shard channel reach the nodes that have a replica of its slot.

// admitChannel says where a command on the shard channels of a slot belongs, if not here.
func (s *Session) admitChannel(c *Command, at int) error {
	cluster, group := s.engine.cluster, s.groupOf(at)
	subscribes := c.fullName == "ssubscribe"
	if cluster.Hosts(group) || !subscribes && (c.Is(Subscribing) || !s.followsMoved()) {
		return nil
	}
	switch leader, self, _ := cluster.Leader(group); {
	case leader != nil && !self:
		return s.moved(at, leader)
	case subscribes:
		return resp.ErrClusterDown
	}
	return nil
}

// ReviewShardChannels ends the subscriptions to those whose slots have left the node, and tells their clients.
func (e *Engine) ReviewShardChannels() {
	if e.ChannelCount(ShardChannel) > 0 {
		e.eachSession((*Session).reviewShardChannels)
	}
}

func (s *Session) reviewShardChannels() {
	if s.hold == holdExec { // a transaction has the subscriptions
		time.AfterFunc(unblockRetry, func() { s.post(s.reviewShardChannels) })
		return
	}
	for _, name := range s.Subscriptions(ShardChannel) {
		if s.engine.cluster.Hosts(s.groupOf(slot.Of([]byte(name)))) {
			continue
		}
		s.sendMessages()
		s.Unsubscribe(ShardChannel, []byte(name))
		w := resp.Writer{Proto: s.proto}
		w.Push(3)
		w.BulkString("sunsubscribe")
		w.BulkString(name)
		w.Int(int64(s.SubscriptionCount(ShardChannel)))
		s.interject(w.Buf, false)
	}
}
