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
	eventsMax = 16
	// reviewEvery is how often the server looks for replicas that have come, gone down or returned.
	reviewEvery = 500 * time.Millisecond
)

// An event is a message for subscribers. Its text depends on the subscriber, as addresses do. Immutable.
type event struct {
	channel string
	status  *topology.Status
	// subject is the old master or the replica that the event is about.
	master, subject *topology.Node
}

const switchMaster = "+switch-master"

// text is empty if the event means nothing to the client: a new master has the address of the old one.
func (e event) text(c *client) string {
	v, name := view{Status: e.status, client: c}, c.server.o.MasterName
	host, port := v.address(e.subject)
	masterHost, masterPort := v.address(e.master)
	switch {
	case e.channel != switchMaster:
		return strings.Join([]string{"slave", net.JoinHostPort(host, port), host, port, "@", name, masterHost, masterPort}, " ")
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
	replicasUp := map[string]bool{} // by node ID, as subscribers were told
	for {
		if master, _ := s.o.Cluster.Master(); master != nil {
			if status := s.o.Cluster.Status(); status.Topology != nil && s.announceMaster(status, master) {
				s.announceReplicas(view{Status: status, master: master}, replicasUp)
			}
		}
		select {
		case <-s.changed:
		case now := <-ticker.C:
			s.hosts.expire(now)
		case <-s.ctx.Done():
			return
		}
	}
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
		s.publish(event{channel: switchMaster, status: status, master: master, subject: old.master})
	}
	return isCurrent
}

// announceReplicas publishes how the replicas differ from up, and updates up.
func (s *Server) announceReplicas(v view, up map[string]bool) {
	replicas := v.replicas()
	maps.DeleteFunc(up, func(id string, _ bool) bool {
		return !slices.ContainsFunc(replicas, func(n *topology.Node) bool { return n.ID == id })
	})
	for _, n := range replicas {
		tell := func(channel string) {
			s.publish(event{channel: channel, status: v.Status, master: v.master, subject: n})
		}
		wasUp, known := up[n.ID]
		if !known {
			wasUp = true
			tell("+slave")
		}
		if up[n.ID] = v.Ready(n.ID, shardGroup); wasUp && !up[n.ID] {
			tell("+sdown")
		} else if !wasUp && up[n.ID] {
			tell("-sdown")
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
