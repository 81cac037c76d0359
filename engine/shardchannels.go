package engine

import (
	"time"

	"hyperkv/internal/slot"
	"hyperkv/resp"
)

// In a cluster the messages of a shard channel reach the nodes that have a replica of its slot. CLUSTER SLOTS lists only
// some of these nodes, and a cluster client subscribes again wherever its map sends it. So a subscription at a listed
// node ends when the node is no longer listed, or the client would get each message twice. A client that subscribes at
// an unlisted node does not go by the map, nor does any with cluster_proxy all: these stay while the node has the replica.

// admitChannel says where a command on the shard channels of a slot belongs, if not here.
func (s *Session) admitChannel(c *Command, at int) error {
	cluster, group := s.engine.cluster, s.groupOf(at)
	subscribes := c.fullName == "ssubscribe"
	if cluster.Hosts(group) && (!subscribes || s.admitSubscriber(at)) || !subscribes && (c.Is(Subscribing) || !s.followsMoved()) {
		return nil
	}
	switch leader, self, _ := cluster.Leader(group); {
	case leader != nil && !self:
		return s.moved(at, leader)
	case subscribes && !cluster.Hosts(group):
		return resp.ErrClusterDown
	}
	return nil
}

// admitSubscriber reports whether the session may subscribe to a slot of which the node has a replica.
func (s *Session) admitSubscriber(at int) bool {
	group := s.groupOf(at)
	if t := s.engine.Tenure(group); (t == nil || t.Lead == nil) && !s.engine.listedGroups().has(group) {
		delete(s.visit.mappedSlots, at)
		return !s.followsMoved()
	}
	if s.engine.cluster.proxy.Load() == proxyAll && !s.visit.speaksCluster {
		return true
	}
	if s.visit.mappedSlots == nil {
		s.visit.mappedSlots = map[int]struct{}{}
	}
	s.visit.mappedSlots[at] = struct{}{}
	return true
}

// ReviewShardChannels ends the subscriptions to those whose slots have left the node, and tells their clients.
func (e *Engine) ReviewShardChannels() {
	if e.ChannelCount(ShardChannel) == 0 {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, l := range e.loops {
		l.post(func() {
			listed := e.listedGroups() // on the loop, so that it is no older than any subscription there
			for s := range l.sessions {
				s.reviewShardChannels(listed)
			}
		})
	}
}

// listedGroups are those for which CLUSTER SLOTS lists the node, or may after an election.
func (e *Engine) listedGroups() groupSet {
	listed, undecided := e.cluster.Status().Listed()
	return groupSet(listed | undecided)
}

func (s *Session) reviewShardChannels(listed groupSet) {
	if s.hold == holdExec { // a transaction has the subscriptions
		time.AfterFunc(unblockRetry, func() { s.post(func() { s.reviewShardChannels(s.engine.listedGroups()) }) })
		return
	}
	names := s.Subscriptions(ShardChannel)
	if len(names) == 0 {
		s.visit.mappedSlots = nil
		return
	}
	for _, name := range names {
		at := slot.Of([]byte(name))
		_, mapped := s.visit.mappedSlots[at]
		if group := s.groupOf(at); s.engine.cluster.Hosts(group) && (!mapped || listed.has(group)) {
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
