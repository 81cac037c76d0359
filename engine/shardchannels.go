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
func (cs *clusterSession) admitChannel(c *Command, at int) error {
	cluster, group := cs.engine.cluster, cs.groupOf(at)
	subscribes := c.fullName == "ssubscribe"
	if cluster.Hosts(group) && (!subscribes || cs.admitSubscriber(at)) || !subscribes && (c.Is(Subscribing) || !cs.followsMoved()) {
		return nil
	}
	switch leader, self, _ := cluster.Leader(group); {
	case leader != nil && !self:
		return cs.moved(at, leader)
	case subscribes && !cluster.Hosts(group):
		return resp.ErrClusterDown
	}
	return nil
}

// admitSubscriber reports whether the session may subscribe to a slot of which the node has a replica.
func (cs *clusterSession) admitSubscriber(at int) bool {
	group := cs.groupOf(at)
	if t := cs.engine.Tenure(group); (t == nil || t.Lead == nil) && !cs.engine.listedGroups().has(group) {
		delete(cs.mappedSlots, at)
		return !cs.followsMoved()
	}
	if cs.engine.cluster.proxy.Load() == proxyAll && !cs.clusterAware {
		return true
	}
	if cs.mappedSlots == nil {
		cs.mappedSlots = map[int]struct{}{}
	}
	cs.mappedSlots[at] = struct{}{}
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
				s.cluster.reviewShardChannels(listed)
			}
		})
	}
}

// listedGroups are those for which CLUSTER SLOTS lists the node, or may after an election.
func (e *Engine) listedGroups() groupSet {
	listed, undecided := e.cluster.Status().Listed()
	return groupSet(listed | undecided)
}

func (cs *clusterSession) reviewShardChannels(listed groupSet) {
	s := cs.session
	if s.suspended == waitTransaction { // which owns the subscriptions
		time.AfterFunc(unblockRetry, func() { s.post(func() { cs.reviewShardChannels(cs.engine.listedGroups()) }) })
		return
	}
	names := s.Subscriptions(ShardChannel)
	if len(names) == 0 {
		cs.mappedSlots = nil
		return
	}
	for _, name := range names {
		at := slot.Of([]byte(name))
		_, mapped := cs.mappedSlots[at]
		if group := cs.groupOf(at); cs.engine.cluster.Hosts(group) && (!mapped || listed.has(group)) {
			continue
		}
		s.subscriber.flush()
		s.Unsubscribe(ShardChannel, []byte(name))
		w := resp.Writer{Proto: s.proto}
		w.Push(3)
		w.BulkString("sunsubscribe")
		w.BulkString(name)
		w.Int(int64(s.SubscriptionCount(ShardChannel)))
		s.replies.push(w.Buf, false)
	}
}
