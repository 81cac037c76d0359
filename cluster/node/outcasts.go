package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"hyperkv/internal/topology"
)

// An outcast is a node that a recovery has left behind: a lost node, or one that has joined the lost nodes since. Outcasts
// have the cluster's ID, and may have a majority and any epoch. They are kept from harming the recovered cluster:
//
//	offer    takes no topology whose lineage does not continue the node's own
//	handle   takes only greetings and topologies from nodes that are no members
//	hear     forgets what an outcast reports, and sends it a farewell, at which it stops and keeps its logs
//
// Two sides that were both recovered are rivals, as two clusters are: neither can tell the other to stop.

const (
	// The addresses of lost nodes are greeted every seekOutcastsEvery, until seekOutcastsFor after their recovery. An outcast
	// also greets the survivors, unless these have moved.
	seekOutcastsEvery = 5 * time.Second
	seekOutcastsFor   = 24 * time.Hour
)

var errNoMember = errors.New("the sender is no member of the recovered cluster")

// isRival reports whether a hello comes from another cluster, or from a side of this one that has had another recovery.
func (n *Node) isRival(h *hello) bool {
	t := n.Topology()
	if t == nil || h.Cluster == "" {
		return false
	}
	own := t.Lineage()
	return h.Cluster != t.ID || !own.Continues(h.Lineage) && !h.Lineage.Continues(own)
}

// isOutcast is asked about a hello that is not a rival's.
func isOutcast(t *topology.Topology, h *hello) bool {
	return t != nil && h.Cluster != "" && len(h.Lineage) < len(t.Recoveries) && t.Node(h.Node.ID) == nil
}

// whyRemoved is ErrRemoved, with the cause if that is a recovery.
func (n *Node) whyRemoved(old, t *topology.Topology) error {
	lost := slices.ContainsFunc(t.Recoveries, func(r topology.Recovery) bool { return slices.Contains(r.Lost, n.id) })
	if lost || old != nil && len(old.Recoveries) < len(t.Recoveries) {
		return fmt.Errorf("a recovery has given this node up: %w", ErrRemoved)
	}
	return ErrRemoved
}

// admits reports whether a request is handled. A member that this node has yet to hear of tries again.
func (n *Node) admits(from string, request []byte) bool {
	t := n.offered.Load()
	return t == nil || len(t.Recoveries) == 0 || t.Node(from) != nil || isForStrangers(request)
}

// dismiss is hear for an outcast.
func (n *Node) dismiss(t *topology.Topology, h hello) {
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	c, epoch := n.contacts.of(h.Node.ID), h.Report.Epoch
	if c.hello.Token != h.Token {
		n.log.Warn("a node that a recovery has given up is back: it is told to stop", "node", topology.Name(h.Node.ID), "address", h.Node.ClusterAddress())
	}
	h.Report = topology.Report{}
	c.hello, c.heard = h, time.Now() // dial needs the address
	if c.pushing {
		return
	}
	c.pushing = true
	go func() {
		ctx, cancel := context.WithTimeout(n.ctx, changePatience)
		defer cancel()
		if farewell := t.Farewell(n.o.Self, h.Rules, epoch); farewell != nil {
			_, _ = n.Call(ctx, h.Node.ID, "topology", farewell.Encode()) // the next hello brings another try
		}
		n.contacts.mu.Lock()
		defer n.contacts.mu.Unlock()
		c.pushing = false
	}()
}

// seekOutcasts greets the addresses of lost nodes, and the seeds that are no members. It does not introduce this node, so a new
// cluster that is bootstrapped at these addresses is left alone.
func (n *Node) seekOutcasts() {
	for Tick(n.ctx, seekOutcastsEvery, nil) {
		t := n.Topology()
		if t == nil || len(t.Recoveries) == 0 {
			continue
		}
		addresses, _ := n.resolveSeeds()
		addresses = slices.DeleteFunc(addresses, func(address string) bool { _, err := t.Find(address); return err == nil })
		for _, r := range t.Recoveries {
			if n.o.Now().Sub(time.UnixMilli(r.AtMillis)) < seekOutcastsFor {
				addresses = append(addresses, r.Addresses...)
			}
		}
		answers, _ := n.greetAll(addresses, hello{}) // silence is what is hoped for
		for _, h := range answers {
			if h.Cluster == t.ID && (n.isRival(&h) || isOutcast(t, &h)) {
				_ = n.hear(h) // which refuses neither
			}
		}
	}
}
