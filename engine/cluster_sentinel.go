package engine

import (
	"context"
	"sync/atomic"
	"time"

	"hyperkv/internal/config"
	"hyperkv/internal/topology"
	"hyperkv/resp"
)

// With sentinel_port, the leader of the cluster's only shard group is the master for clients of Redis Sentinel. Such a client
// asks for the master's address only when it connects, and most error replies do not make it reconnect. So the node closes
// the connection wherever the client has to ask again:
//
//	another node is the master     sessions that have used keys on this node as the master, once all their commands are answered
//	the master counts as down      the same sessions, at once
//	commands stop waiting for one  subscribers too; and a command on keys closes its connection instead of getting CLUSTERDOWN
//	this node changes its role     sessions of StackExchange.Redis, once their commands are answered; see cluster_stackexchange.go
//	a command would get MOVED      the command gets READONLY, and then its connection is closed
//
// Connections of other nodes, of the console, and of cluster clients but StackExchange.Redis, are never closed for these reasons.

const (
	// The master counts as down after downTimeouts election timeouts without one, which is enough for a split vote. A node that
	// was the master itself is probably cut off, and lets its clients go after deposedTimeouts.
	downTimeouts    = 5
	deposedTimeouts = 2
	// The master is looked for after each change in the cluster, but at most every masterCheckGap; and at least every
	// masterCheckEvery, because a leader loses its majority without a change.
	masterCheckGap   = 5 * time.Millisecond
	masterCheckEvery = 100 * time.Millisecond
	// dismissalPatienceMillis is how long a former master waits for a gap in a client's pipeline. After that the former master
	// answers the commands that have begun, and drops the rest.
	dismissalPatienceMillis = 200
)

// A masterState is what a node knows of the master.
type masterState int32

const (
	masterAwaited masterState = iota // an election or a transfer is under way
	masterHere
	masterElsewhere
	masterDown // there has been none for longer than an election takes
	masterLost // there has been none for so long that commands do not wait any more
)

// sentinelMode is the engine's part in serving clients of Sentinel. Safe for concurrent use; only WatchMaster changes it.
type sentinelMode struct {
	changed chan struct{} // wakes WatchMaster
	state   atomic.Int32  // a masterState
	// stateSince is when the state has changed last, and namedUntil is until when other nodes may still name this node as
	// the master; both as quietMillis counts.
	stateSince, namedUntil atomic.Int64
	// subscriberNodes are the other nodes whose subscribers count here; see cluster_subscribers.go.
	subscriberNodes atomic.Pointer[[]string]
}

// newSentinelMode returns nil without sentinel_port.
func newSentinelMode(params *config.Params) *sentinelMode {
	if params.Int("sentinel_port") == 0 {
		return nil
	}
	return &sentinelMode{changed: make(chan struct{}, 1)}
}

// current is masterAwaited for a nil mode.
func (m *sentinelMode) current() masterState {
	if m == nil {
		return masterAwaited
	}
	return masterState(m.state.Load())
}

// wake accepts a nil mode.
func (m *sentinelMode) wake() {
	if m != nil {
		select {
		case m.changed <- struct{}{}:
		default:
		}
	}
}

func (e *Engine) servesSentinelClients() bool { return e.cluster != nil && e.cluster.sentinel != nil }

// Master is the node that clients of Sentinel are sent to, or nil. Then down reports whether there has been none for longer
// than an election takes. The server must have a sentinel_port.
func (e *Engine) Master() (master *topology.Node, down bool) {
	master, state := e.findMaster()
	return master, master == nil && max(state, e.cluster.sentinel.current()) >= masterDown
}

// findMaster never answers masterDown, which depends on the time that has passed.
func (e *Engine) findMaster() (*topology.Node, masterState) {
	switch leader, self, err := e.cluster.Leader(0); {
	case err != nil:
		return nil, masterLost
	case leader == nil, self && !e.cluster.HasMajority(0):
		return nil, masterAwaited
	case self:
		return leader, masterHere
	default:
		return leader, masterElsewhere
	}
}

// WatchMaster closes the connections of clients that have to look for the master again, until ctx ends. It calls changed
// whenever Master may answer otherwise. A server with a sentinel_port calls it once.
func (e *Engine) WatchMaster(ctx context.Context, changed func()) {
	m := e.cluster.sentinel
	ticker := time.NewTicker(masterCheckEvery)
	defer ticker.Stop()
	var lastID string
	for downAt := quietMillis() + downTimeouts*e.cluster.ElectionTimeout().Milliseconds(); ; time.Sleep(masterCheckGap) {
		master, state := e.findMaster()
		e.listSubscriberNodes(master)
		now, timeoutMillis, id := quietMillis(), e.cluster.ElectionTimeout().Milliseconds(), ""
		switch {
		case state == masterHere:
			id, downAt = master.ID, now+deposedTimeouts*timeoutMillis
			m.namedUntil.Store(downAt)
		case state == masterElsewhere:
			id, downAt = master.ID, now+downTimeouts*timeoutMillis
		case state == masterAwaited && now > downAt:
			state = masterDown
		}
		if state != m.current() || id != lastID {
			lastID = id
			m.stateSince.Store(now)
			m.state.Store(int32(state))
			changed()
			if state != masterAwaited {
				e.eachSession(func(s *Session) { s.cluster.reviewMaster() })
			}
		}
		if state == masterAwaited {
			m.wake()
		}
		select {
		case <-m.changed:
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// A sentinelClient is what a session has had to do with the master. Owned by the session's loop.
type sentinelClient struct {
	// cameForMaster reports whether the client has been connected while this node could be named as the master.
	cameForMaster bool
	// needsMaster reports whether the client has used keys here while this node was the leader, or came for the master and writes.
	needsMaster bool
	// metMaster reports whether this node was the master when the client connected. misinformed reports whether the client
	// remembers something from its handshake that is wrong now, and rechecks whether recheckHost has begun.
	metMaster, misinformed, rechecks bool
	// inquiry is the one for which the command at hand waits; see cluster_stackexchange.go.
	inquiry *hostInquiry
	// lastRemote is the last reply that has needed the counts of other nodes.
	lastRemote *remoteReply
}

// newClient accepts a nil mode.
func (m *sentinelMode) newClient() sentinelClient {
	return sentinelClient{cameForMaster: m != nil && quietMillis() < m.namedUntil.Load(), metMaster: m.current() == masterHere}
}

// noteFollower is called for each command that cannot run on this node, because the node does not lead.
func (c *sentinelClient) noteFollower(flags Flags) {
	c.needsMaster = c.needsMaster || c.cameForMaster && !onlyReads(flags)
}

// mayFollowSentinel reports whether the client could be one of Sentinel. It accepts a nil session.
func (cs *clusterSession) mayFollowSentinel() bool {
	if cs == nil || !cs.engine.servesSentinelClients() {
		return false
	}
	s := cs.session
	return !cs.proxy.on && !cs.clusterAware && !s.info.conn.Relayed && s.loop.index >= 0 && s.info.flags.Load()&(flagMonitor|flagReplica) == 0
}

// reviewMasterSoon is called whenever the session has sent replies. It accepts a nil session.
func (cs *clusterSession) reviewMasterSoon() {
	if cs != nil && (cs.sentinel.misinformed || cs.sentinel.needsMaster && cs.engine.cluster.sentinel.current() >= masterElsewhere) {
		cs.session.post(cs.reviewMaster) // the caller may be in the middle of the input
	}
}

// reviewMaster closes the connection if the client has to look for the master again. On the loop, between commands.
func (cs *clusterSession) reviewMaster() {
	s, m := cs.session, cs.engine.cluster.sentinel
	state := m.current()
	cs.noteRole(state)
	if state == masterHere { // another node may have named this one before WatchMaster knew
		cs.sentinel.cameForMaster = true
	}
	if s.closed || s.closing || s.suspended == waitTransaction {
		return // a transaction owns the session, and its reply brings another review
	}
	if !cs.sentinel.misinformed && (state == masterHere || !cs.mayFollowSentinel()) {
		return
	}
	if master, now := cs.engine.findMaster(); now == masterHere && state != masterHere || master != nil && state >= masterDown {
		return // WatchMaster is a moment behind
	}
	concerned := cs.sentinel.needsMaster && !s.isSubscriber()
	switch {
	case state >= masterDown && concerned, state == masterLost && s.isSubscriber():
		cs.abandonClient()
	case (state == masterElsewhere && concerned || cs.sentinel.misinformed) && cs.mayDismiss(quietMillis()-m.stateSince.Load()):
		if cs.dismiss(); s.pipeline.empty() {
			s.hangUp()
		}
	}
}

// mayDismiss reports whether closing the connection interrupts nothing that the client has begun. Some clients would send the
// rest of a transaction on their next connection, without its WATCH.
func (cs *clusterSession) mayDismiss(waitedMillis int64) bool {
	s := cs.session
	last := s.info.command.Load() // a forwarded WATCH is not in cs.watch until its reply is there
	if s.multi != nil || cs.watch.any() || last != nil && last.watches || s.blocked.waitsForOthers() || cs.blocksElsewhere() {
		return false
	}
	return s.idle() || waitedMillis > dismissalPatienceMillis
}

// dismiss lets no further command begin, and has the connection closed behind the replies of those that have begun.
func (cs *clusterSession) dismiss() {
	s := cs.session
	if out, ok := s.out.(interface{ WantOrderlyClose() }); ok {
		out.WantOrderlyClose()
	}
	s.CloseAfterReply()
}

// abandonClient closes the connection without waiting for the replies that only a majority could release.
func (cs *clusterSession) abandonClient() {
	s := cs.session
	if cs.sendHeld(); cs.held.any() || cs.forward != nil {
		cs.engine.Totals.UndecidedClosed.Add(1)
	}
	cs.dismiss()
	s.cancelWait()
	s.close()
	s.out.Close()
}

// dismissInsteadOf closes the connection of a client of Sentinel in place of an error that the client would not act on, and
// reports whether it has. The command c has not run, and gets no reply. It accepts a nil session.
func (cs *clusterSession) dismissInsteadOf(c *Command, err error) bool {
	if err != resp.ErrUnblockedRole && err != resp.ErrClusterDown || c == nil || !cs.mayFollowSentinel() {
		return false
	}
	usesKeys := c.Flags&(Read|Write) != 0 || c.Script != nil || c.aborts || c.watches
	if usesKeys {
		cs.dismiss()
	}
	return usesKeys
}

// refuseAsReplica is what a client of Sentinel gets in place of MOVED.
func (cs *clusterSession) refuseAsReplica() error {
	cs.dismiss()
	return resp.ErrReadOnly
}

// ShownRole is ReplicationState as ROLE, INFO and HELLO show it. With sentinel_port it has the roles of Raft, and byRaft is true:
// the leader is the master, and its followers are its replicas. A node that follows a primary by REPLICAOF shows that primary.
func (e *Engine) ShownRole() (state ReplicationState, byRaft bool) {
	state = e.ReplicationState()
	if state.Replica || !e.servesSentinelClients() {
		return state, false
	}
	status := e.cluster.Status()
	address := func(n *topology.Node) (string, int) {
		card := status.Reports[n.ID].ForClients.Over(n.Card)
		return card.Host, card.ClientPort(false)
	}
	// The followers of the cluster's stream are no replicas for WAIT or for reads.
	state.Position, state.Replicas = int64(status.Replica(status.Self.ID, 0).Applied), nil
	switch leader, self, _ := e.cluster.Leader(0); {
	case leader == nil || status.Topology == nil:
		state.Replica, state.Host, state.Link, state.LinkPosition = true, "?", "connect", -1
	case !self:
		state.Replica, state.Link, state.LinkPosition = true, "connected", state.Position
		state.Host, state.Port = address(leader)
	default:
		for _, id := range status.Topology.Groups[0].Replicas {
			if id != leader.ID && status.Ready(id, 0) {
				follower := ReplicaState{State: "online", Position: int64(status.Replica(id, 0).Applied)}
				follower.Host, follower.Port = address(status.Topology.Node(id))
				state.Replicas = append(state.Replicas, follower)
			}
		}
	}
	return state, true
}

// IsShownAsReplica is that of ShownRole. A primary answers without the locks of replication, since most clients ask when they connect.
func (e *Engine) IsShownAsReplica() bool {
	if e.cluster == nil && !e.appliesReplicationStream() {
		return false
	}
	role, _ := e.ShownRole()
	return role.Replica
}
