package engine

import (
	"net/netip"
	"time"

	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
	"hyperkv/resp"
)

// A former master keeps its subscribers, because messages reach every node and a reconnect would lose some. So after a failover
// the clients of Sentinel are spread over several nodes, and PUBLISH and PUBSUB have to count on all of them:
//
//  1. A node that has been the master, and has subscribers, says so in its report. WatchMaster lists these nodes and the master.
//  2. While other nodes are listed, the reply to a client that came for the master waits for their counts. The nodes count the
//     receivers of a PUBLISH as they deliver the message, and the client's next PUBLISH does not wait for that.
//  3. A client of Redis Cluster adds up the PUBSUB replies of all nodes, and most of its connections do not show what it is.
//     So PUBSUB counts only this node's subscribers if the client's host has acted as a cluster client at any node.
//
// A transaction or script cannot wait, and counts only this node's subscribers.

// A remoteReply is a reply that waits for the counts of other nodes. Owned by the session's loop.
type remoteReply struct {
	pending
	queued bool // in the pipeline
}

// HasMasterSubscribers reports whether the node may have subscribers that came to it as the master of Sentinel's clients.
// Safe for concurrent use.
func (e *Engine) HasMasterSubscribers() bool {
	return e.servesSentinelClients() && e.cluster.sentinel.namedUntil.Load() != 0 && e.clients.subscribers.Load() > 0
}

// listSubscriberNodes is step 1. master may be nil.
func (e *Engine) listSubscriberNodes(master *topology.Node) {
	var ids []string
	status := e.cluster.Status()
	for id, report := range status.Reports {
		if id != status.Self.ID && report.Reachable && (report.MasterSubscribers || master != nil && id == master.ID) {
			ids = append(ids, id)
		}
	}
	e.cluster.sentinel.subscriberNodes.Store(&ids)
}

// nodesToCount are the other nodes whose subscribers the reply to the command has to include.
func (c *Context) nodesToCount() []string {
	cs := c.Session.cluster
	if cs == nil || c.InTransaction || c.script != nil || c.Session.muted || !cs.sentinel.cameForMaster || !cs.mayFollowSentinel() {
		return nil
	}
	if ids := c.Engine.cluster.sentinel.subscriberNodes.Load(); ids != nil {
		return *ids
	}
	return nil
}

// replyLater drops the reply of the command at hand. Any goroutine calls the result once, with the function that then writes the
// reply on the loop.
func (cs *clusterSession) replyLater() (finish func(write func(*resp.Writer))) {
	s := cs.session
	r, loop, proto := &remoteReply{pending: pending{session: s, forwarded: true}}, s.loop, s.proto
	s.muted, cs.sentinel.lastRemote = true, r
	return func(write func(*resp.Writer)) {
		r.finished = func() {
			w := resp.Writer{Proto: proto}
			write(&w)
			r.reply = w.Buf
		}
		loop.complete(&r.pending)
	}
}

// queueRemoteReply gives a reply of replyLater its place behind the replies of the burst. It accepts a nil session.
func (cs *clusterSession) queueRemoteReply() {
	if cs == nil {
		return
	}
	if r := cs.sentinel.lastRemote; r != nil && !r.queued {
		r.queued = true
		cs.session.flush()
		cs.session.pipeline.wait(&r.pending, 0, false)
	}
}

// awaitsOnlyCounts reports whether the last reply under way is a remoteReply. Its command has run, and so have all commands
// before that one. It accepts a nil session.
func (cs *clusterSession) awaitsOnlyCounts() bool {
	if cs == nil || cs.sentinel.lastRemote == nil {
		return false
	}
	slots := cs.session.pipeline.slots
	return len(slots) > 0 && slots[len(slots)-1].pending == &cs.sentinel.lastRemote.pending
}

// publishAndCount sends a message to the other nodes, and answers with the receivers here and on some of those nodes.
func (c *Context) publishAndCount(kind ChannelKind, channel, message []byte, nodes []string, here int) {
	finish := c.Session.cluster.replyLater()
	c.Engine.cluster.PublishCounted(kind, channel, message, nodes, func(elsewhere int) {
		finish(func(w *resp.Writer) { _ = w.Int(int64(here + elsewhere)) })
	})
}

// RemoteSubscribers returns the subscribers on other nodes that a PUBSUB command has to include, by channel: of the given names,
// or without names of all channels that match the pattern. If known is false, the body must return at once: the body runs again
// when the nodes have answered.
func (c *Context) RemoteSubscribers(kind ChannelKind, names [][]byte, pattern []byte) (counts map[string]int, known bool) {
	if c.remoteSubscribers != nil {
		return c.remoteSubscribers, true
	}
	nodes := c.nodesToCount()
	if nodes == nil {
		return nil, true
	}
	again := &Context{Engine: c.Engine, Session: c.Session, Args: cloneArgs(c.Args), Command: c.Command}
	query := SubscriberQuery{Kind: kind, Names: cloneArgs(names), Pattern: append([]byte{}, pattern...), Host: c.Session.cluster.host()}
	finish := c.Session.cluster.replyLater()
	c.Engine.cluster.CountSubscribers(query, nodes, func(counts map[string]int) {
		finish(func(w *resp.Writer) {
			again.Reply, again.remoteSubscribers = w, counts
			if err := again.Command.Session(again); err != nil {
				w.Error(err)
			}
		})
	})
	return nil, false
}

// host is the client's IP address. It is not valid for a Unix socket, or a client inside the process.
func (cs *clusterSession) host() netip.Addr {
	remote, _ := netip.ParseAddrPort(cs.session.info.conn.RemoteAddr)
	return remote.Addr().Unmap()
}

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
