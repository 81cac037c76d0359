package sentinel

import (
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"hyperkv/internal/topology"
)

const (
	// eventsMax is how many events may wait for a subscriber. At the next one the subscriber is closed, and so asks anew.
	eventsMax = 64
	// reviewEvery is how often the server looks for replicas and Sentinels that have come, gone down or returned.
	reviewEvery = 500 * time.Millisecond
)

// An event is a message for subscribers. Its text depends on the subscriber, as addresses do. Immutable.
type event struct {
	channel string
	status  *topology.Status
	// subject is the node that the event is about in its role: for switchMaster, the old master.
	master, subject *topology.Node
	role            string
}

const (
	switchMaster, wentDown, cameBack = "+switch-master", "+sdown", "-sdown"

	roleMaster, roleReplica, roleSentinel = "master", "slave", "sentinel"
)

// closesSubscribers reports whether the node has lost the master. The node may be cut off, and would then never announce the
// next master. A client that listens to one Sentinel only, as rueidis does, goes to another when its connection ends.
func (e event) closesSubscribers() bool { return e.role == roleMaster && e.channel == wentDown }

// text is empty if the event means nothing to the client: a new master has the address of the old one.
func (e event) text(c *client) string {
	v, name := view{Status: e.status, client: c}, c.server.o.MasterName
	host, port := v.address(e.subject)
	masterHost, masterPort := v.address(e.master)
	switch {
	case e.role == roleReplica:
		return strings.Join([]string{e.role, net.JoinHostPort(host, port), host, port, "@", name, masterHost, masterPort}, " ")
	case e.role == roleSentinel:
		port = number(v.Reports[e.subject.ID].ForClients.SentinelPort)
		return strings.Join([]string{e.role, topology.Hex(e.subject.ID), host, port, "@", name, masterHost, masterPort}, " ")
	case e.channel != switchMaster:
		return strings.Join([]string{e.role, name, host, port}, " ")
	case host == masterHost && port == masterPort:
		return ""
	}
	return strings.Join([]string{name, host, port, masterHost, masterPort}, " ")
}

// An announcement is the master that subscribers know of.
type announcement struct {
	master      *topology.Node // nil before the first
	epoch, term uint64
}

// supersedes reports whether a is at least as new as old. Some clients believe every +switch-master, so a node must never
// announce a master of an earlier term. Terms count within one topology, since a recovery may start them anew.
func (a announcement) supersedes(old announcement) bool {
	return old.master == nil || a.epoch > old.epoch || a.term > old.term || a.master.ID == old.master.ID && a.term == old.term
}

func (s *Server) lastMaster() *topology.Node {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.announced.master
}

// publishEvents runs until Close.
func (s *Server) publishEvents() {
	ticker := time.NewTicker(reviewEvery)
	defer ticker.Stop()
	told := health{replicasUp: map[string]bool{}, sentinelsUp: map[string]bool{}}
	for {
		s.announceChanges(&told)
		select {
		case <-s.changed:
		case now := <-ticker.C:
			s.hosts.expire(now)
		case <-s.ctx.Done():
			return
		}
	}
}

// health is what subscribers were told of the servers. Owned by publishEvents.
type health struct {
	masterDown              bool
	replicasUp, sentinelsUp map[string]bool // by node ID
}

// announceChanges publishes how the cluster differs from told, and updates told.
func (s *Server) announceChanges(told *health) {
	master, down := s.o.Cluster.Master()
	status, last := s.o.Cluster.Status(), s.lastMaster()
	if master == nil && down && last != nil && !told.masterDown {
		told.masterDown = true
		s.publish(event{channel: wentDown, status: status, master: last, subject: last, role: roleMaster})
	}
	if master == nil || status.Topology == nil || !s.announceMaster(status, master) {
		return
	}
	if told.masterDown && master.ID == last.ID {
		s.publish(event{channel: cameBack, status: status, master: master, subject: master, role: roleMaster})
	}
	told.masterDown = false
	v := view{Status: status, master: master}
	s.announceNodes(v, roleReplica, v.replicas(), told.replicasUp, func(id string) bool { return v.Ready(id, shardGroup) })
	s.announceNodes(v, roleSentinel, v.otherSentinels(), told.sentinelsUp, func(id string) bool { return v.Reports[id].Reachable })
}

// announceMaster publishes a change of the master. It reports false if the master is older than the announced one.
func (s *Server) announceMaster(status *topology.Status, master *topology.Node) bool {
	next := announcement{master: master, epoch: status.Topology.Epoch, term: termOf(status, master.ID)}
	s.mu.Lock()
	old := s.announced
	isCurrent := next.supersedes(old)
	if isCurrent {
		s.announced = next
	}
	s.mu.Unlock()
	if isCurrent && old.master != nil && (old.master.ID != master.ID || old.master.Card != master.Card) {
		s.o.Log.Info("clients of Sentinel are sent to a new master", "node", topology.Name(master.ID), "term", next.term)
		s.publish(event{channel: switchMaster, status: status, master: master, subject: old.master, role: roleMaster})
	}
	return isCurrent
}

// announceNodes publishes how the nodes in a role differ from up, and updates up.
func (s *Server) announceNodes(v view, role string, nodes []*topology.Node, up map[string]bool, isUp func(id string) bool) {
	maps.DeleteFunc(up, func(id string, _ bool) bool {
		return !slices.ContainsFunc(nodes, func(n *topology.Node) bool { return n.ID == id })
	})
	for _, n := range nodes {
		tell := func(channel string) {
			s.publish(event{channel: channel, status: v.Status, master: v.master, subject: n, role: role})
		}
		wasUp, known := up[n.ID]
		if !known {
			wasUp = true
			tell("+" + role)
		}
		if up[n.ID] = isUp(n.ID); wasUp && !up[n.ID] {
			tell(wentDown)
		} else if !wasUp && up[n.ID] {
			tell(cameBack)
		}
	}
}

func (s *Server) publish(e event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.clients {
		if !c.subscriptions.delivering.Load() {
			continue
		}
		select {
		case c.events <- e:
		default:
			c.hangUp()
		}
	}
}
