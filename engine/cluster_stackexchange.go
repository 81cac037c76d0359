package engine

import (
	"net/netip"
	"strings"
	"sync/atomic"
	"time"

	"hyperkv/resp"
)

// StackExchange.Redis has no option for clusters. It sends CLUSTER NODES to every server, and one list of nodes makes it refuse
// commands over several slots, and all databases but 0. So an application that is set up for Sentinel needs an error, from the
// master and from each replica. An application that is given a node's address needs the list, to find the leader.
//
// Both send the same handshake. They differ in that the first keeps a connection to a Sentinel port, of any node. So
// CLUSTER NODES of this library waits until the nodes have told whether the client's host uses their Sentinel port.

// The question is repeated after recheckPauseMin, and then after pauses that double up to recheckPauseMax; see recheckHost.
const recheckPauseMin, recheckPauseMax = 500 * time.Millisecond, 32 * time.Second

// A hostInquiry is that question to the nodes. usesSentinel may be read once answered is set.
type hostInquiry struct {
	answered     atomic.Bool
	usesSentinel bool
}

// isStackExchange also knows the default client name, since older versions send no library name, and wrappers replace it.
func (cs *clusterSession) isStackExchange() bool {
	s := cs.session
	return strings.Contains(*s.info.libName.Load(), "SE.Redis") || strings.Contains(s.Name(), "(SE.Redis-v")
}

// admitClusterProbe admits a CLUSTER NODES of StackExchange.Redis.
func (cs *clusterSession) admitClusterProbe(c *Command) outcome {
	e := cs.engine
	host := cs.host()
	if !host.IsValid() { // Sentinel names no Unix socket
		return commandProceeds
	}
	if !cs.drain() {
		return waitFor(waitPipeline)
	}
	seen, inquiry := e.cluster.changes.Load(), cs.sentinel.inquiry
	if inquiry == nil {
		inquiry = new(hostInquiry)
		cs.sentinel.inquiry = inquiry
		e.cluster.FindSentinelClient(host, func(found bool) {
			inquiry.usesSentinel = found
			inquiry.answered.Store(true)
			e.ClusterChanged()
		})
	}
	if !inquiry.answered.Load() {
		return cs.retryLater(seen)
	}
	if cs.sentinel.inquiry = nil; inquiry.usesSentinel {
		return cs.reject(c, resp.ErrNoCluster)
	}
	if !cs.sentinel.rechecks {
		cs.sentinel.rechecks = true
		cs.recheckHost(host, recheckPauseMin)
	}
	return commandProceeds
}

// recheckHost closes the connection of a client that has got the list of nodes, if its host turns out to use Sentinel. After an
// outage the library reconnects to its servers and Sentinels in any order, and would keep the list until the next handshake.
func (cs *clusterSession) recheckHost(host netip.Addr, pause time.Duration) {
	s := cs.session
	conclude := func(usesSentinel bool) {
		switch {
		case s.closed:
		case usesSentinel:
			cs.sentinel.misinformed = true
			cs.reviewMaster()
		case pause < recheckPauseMax:
			cs.recheckHost(host, 2*pause)
		}
	}
	time.AfterFunc(pause, func() {
		cs.engine.cluster.FindSentinelClient(host, func(found bool) { s.post(func() { conclude(found) }) })
	})
}

// noteRole is called when the node's role may have changed. StackExchange.Redis is connected to the master and to all replicas,
// and reads their roles when it connects, and then once a minute. Meanwhile it sends no write to a promoted replica. It relies
// on Redis Sentinel, which closes the clients of each server that it reconfigures.
func (cs *clusterSession) noteRole(state masterState) {
	client := &cs.sentinel
	changed := state == masterHere && !client.metMaster || state == masterElsewhere && client.metMaster
	client.misinformed = client.misinformed || changed && !cs.proxy.on && cs.isStackExchange()
}
