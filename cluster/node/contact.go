package node

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"sync"
	"syscall"
	"time"

	"hyperkv/cluster/peer"
	"hyperkv/internal/topology"
)

// A hello is what nodes say to each other regularly, and when something has changed. The answer is one too.
type hello struct {
	Node        topology.Node    `json:"node"`
	Cluster     string           `json:"cluster"`           // the ID of its topology, "" without one
	Lineage     topology.Lineage `json:"lineage,omitempty"` // of that topology
	Token       string           `json:"token"`
	Key         PublicKey        `json:"key,omitzero"`
	Sequence    uint64           `json:"sequence"` // within the run of that token
	ClockMillis int64            `json:"clock_ms"`
	Rules       topology.Rules   `json:"rules"`
	Report      topology.Report  `json:"report"`
	// Topology is in the answer to a member that has an older one, and that this node cannot call.
	Topology json.RawMessage `json:"topology,omitempty"`

	// Of one that belongs to no cluster: for how many shards it has room, and the addresses by ID of all such that
	// it has met.
	Room int               `json:"room,omitempty"`
	Met  map[string]string `json:"met,omitempty"`
}

const (
	helloEvery = time.Second
	// helloGap is the least time between two to one node, and helloTimeouts how many election timeouts one may take.
	helloGap      = 5 * time.Millisecond
	helloTimeouts = 4
	// ClockOffMax is by how much the clocks of two nodes may differ.
	ClockOffMax = 5 * time.Second
	// strangerKept is for how long a node is remembered that is no member.
	strangerKept = 10 * time.Second
)

// contacts are what a node has heard of others.
type contacts struct {
	mu       sync.Mutex // guards all of it
	byID     map[string]*contact
	sequence uint64
	clockOff bool // this node's
	// company says that the node, before it had a cluster, has heard a member of one, or enough nodes to bootstrap one.
	company bool
}

type contact struct {
	hello        hello // the last
	heard, since time.Time
	reachable    bool
	refused      bool          // the last hello found its port closed: the process has ended
	mismatched   bool          // see topology.Report
	displaced    bool          // see topology.Report
	trouble      string        // why the last hello has failed
	clockOff     bool          // against this node's
	pushing      bool          // a topology is on its way there
	bell         chan struct{} // of keepInTouch; nil unless that runs

	// turnedAway is when this node has last refused a call in the node's name, and turnedAwayFor why.
	turnedAway    time.Time
	turnedAwayFor string

	stream heardStream

	missedClientPort int       // that the last probe has not reached; 0 for none
	brokenSince      time.Time // see findLinks; zero while the link works both ways
}

// of is called under the lock.
func (c *contacts) of(id string) *contact {
	if c.byID[id] == nil {
		c.byID[id] = &contact{since: time.Now()}
	}
	return c.byID[id]
}

func (n *Node) hello() hello {
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	n.contacts.sequence++
	h := hello{Node: n.o.Self, Token: n.token, Sequence: n.contacts.sequence, ClockMillis: n.o.Now().UnixMilli(), Rules: n.o.Rules, Report: n.report()}
	if n.o.Key != nil {
		h.Key = PublicKey(n.o.Key.Public().(ed25519.PublicKey))
	}
	if t := n.offered.Load(); t != nil {
		h.Cluster, h.Rules, h.Lineage = t.ID, t.Rules, t.Lineage()
	} else if n.host != nil {
		h.Room, h.Met = n.bootstrapRoom(), n.met()
	}
	return h
}

func (n *Node) answerHello(_ context.Context, theirs hello) (hello, error) {
	if theirs.Node.ID != "" { // or else it only asks
		if err := n.hear(theirs); err != nil {
			return hello{}, err
		}
	}
	mine := n.hello()
	if t := n.Topology(); t != nil && theirs.Cluster == t.ID && theirs.Report.Epoch < t.Epoch && t.Node(theirs.Node.ID) != nil && mine.Report.Links.Misses(theirs.Node.ID) {
		if text := n.encodeFor(&theirs, t); len(text) <= answeredTopologyBytesMax {
			mine.Topology = text
		}
	}
	return mine, nil
}

// answeredTopologyBytesMax is the largest topology that an answer takes along.
const answeredTopologyBytesMax = 4 << 20

// hear takes in a hello. The error is topology.ErrBelowFloor.
func (n *Node) hear(h hello) error {
	t, id := n.Topology(), h.Node.ID
	rival := n.isRival(&h)
	switch {
	case !rival || !n.noteRival(h.Node.ClusterAddress()):
	case t != nil && h.Cluster == t.ID:
		n.log.Error("both sides of the cluster were recovered, and serve apart from each other: stop one side",
			"node", topology.Name(id), "address", h.Node.ClusterAddress())
	default:
		n.log.Warn("a node belongs to another cluster of the same name: a node that has lost its data_dir must start with cluster_join, or it bootstraps its own",
			"node", topology.Name(id), "address", h.Node.ClusterAddress())
	}
	if id == n.id || rival {
		return nil
	}
	if isOutcast(t, &h) {
		n.dismiss(t, h)
		return nil
	}
	if err := h.Node.CheckFloor(); err != nil {
		return err
	}
	if h.Topology != nil {
		_, _ = n.answerTopology(n.ctx, id, h.Topology) // as after a push
		h.Topology = nil
	}
	defer n.host.Changed()
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	c := n.contacts.of(id)
	if h.Token != c.hello.Token || h.Sequence > c.hello.Sequence {
		c.hello, c.heard = h, time.Now()
		c.stream.hear(&h)
		n.noteKey(&h)
	}
	if t == nil && (h.Cluster != "" || len(n.met()) >= n.o.Rules.Replicas && n.o.Rules.Match(h.Rules, "") == nil) {
		n.contacts.company = true
	}
	if !c.reachable && c.brokenSince.IsZero() { // or two nodes with a one-way link would hurry each other
		ring(c.bell)
	}
	if t != nil && h.Report.Epoch < t.Epoch && (h.Cluster != "" || t.Node(id) != nil) && !c.pushing {
		c.pushing = true
		go n.push(&h, t)
	}
	return nil
}

// push gives a node a newer topology. If that fails, its next hello brings another try.
func (n *Node) push(h *hello, t *topology.Topology) {
	to := h.Node.ID
	ctx, cancel := context.WithTimeout(n.ctx, changePatience)
	defer cancel()
	_, _ = n.Call(ctx, to, "topology", n.encodeFor(h, t))
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	c := n.contacts.of(to)
	if c.pushing = false; n.Topology() != t {
		ring(c.bell)
	}
}

// keepInTouch says hello to a node while it is a member, and once more to tell it that it is none.
func (n *Node) keepInTouch(id string, bell <-chan struct{}) {
	for last := time.Now(); n.Topology().Node(id) != nil && Pause(n.ctx, helloGap-time.Since(last), nil); {
		n.sayHello(id)
		last = time.Now()
		Tick(n.ctx, helloEvery, bell)
	}
	n.sayHello(id)
}

// sayHello says whether the node has answered.
func (n *Node) sayHello(id string) bool {
	ctx, cancel := context.WithTimeout(n.ctx, helloTimeouts*n.ownTimeout())
	defer cancel()
	sent := n.o.Now()
	h, err := Ask[hello](ctx, n, id, "hello", n.hello())
	if n.ctx.Err() != nil {
		return false
	}
	if err == nil {
		err = n.hear(h) // before the node counts as reachable: see isBehind
	}
	defer n.host.Changed()
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	c := n.contacts.of(id)
	c.refused, c.displaced = errors.Is(err, syscall.ECONNREFUSED), peer.IsMisdirected(err, id)
	c.mismatched = peer.IsMismatch(err, id) || errors.Is(err, topology.ErrBelowFloor)
	if c.trouble = ""; err != nil {
		c.trouble = fmt.Sprintf("%.300s", err)
	}
	if reachable := err == nil; reachable != c.reachable {
		if c.reachable, c.since = reachable, time.Now(); reachable {
			n.log.Info("a node is in reach", "node", topology.Name(id), "address", h.Node.ClusterAddress())
		} else {
			n.log.Warn("a node is out of reach", "node", topology.Name(id), "err", err)
		}
	}
	c.clockOff = err == nil && n.clockDifference(h, sent).Abs() > ClockOffMax
	n.judgeClock()
	return err == nil
}

// Reaches reports how the last hello to another node has gone: whether it was answered, or found the port closed.
func (n *Node) Reaches(id string) (reachable, refused bool) {
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	c := n.contacts.byID[id]
	return c != nil && c.reachable, c != nil && c.refused
}

// clockDifference is by how much the clock of a hello is ahead at least, or behind, given when it was asked for.
func (n *Node) clockDifference(h hello, asked time.Time) time.Duration {
	theirs := time.UnixMilli(h.ClockMillis)
	return max(theirs.Sub(n.o.Now()), 0) + min(theirs.Sub(asked), 0)
}

// judgeClock is called under the lock.
func (n *Node) judgeClock() {
	nodes, differing := n.Topology().Nodes, 0
	for _, other := range nodes {
		if c := n.contacts.byID[other.ID]; c != nil && c.clockOff {
			differing++
		}
	}
	off := 2*differing >= len(nodes)
	if off && !n.contacts.clockOff {
		n.log.Error("the clock of this node is off against those of the others: it gives up its leads until it is set", "more_than", ClockOffMax)
	}
	n.contacts.clockOff = off
}

// tellAll has hellos said soon.
func (n *Node) tellAll() {
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	for _, c := range n.contacts.byID {
		ring(c.bell)
	}
}

// meetMembers keeps in touch with those that are new.
func (n *Node) meetMembers(t *topology.Topology) {
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	for _, member := range t.Nodes {
		if member.ID == n.id {
			continue
		}
		if c := n.contacts.of(member.ID); c.bell == nil {
			bell := make(chan struct{}, 1)
			c.bell = bell
			n.running.Go(func() { n.keepInTouch(member.ID, bell) })
		}
	}
}

func (n *Node) forgetStrangers() {
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	t := n.offered.Load()
	maps.DeleteFunc(n.contacts.byID, func(id string, c *contact) bool {
		return time.Since(c.heard) > strangerKept && (t == nil || t.Node(id) == nil)
	})
}

// Card is what a node has said of itself last, which the topology may not know yet, and the token of its run.
func (n *Node) Card(id string) (card topology.Card, token string) {
	if id == n.id {
		return n.o.Self.Card, n.token
	}
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	if c := n.contacts.byID[id]; c != nil && c.hello.Token != "" {
		return c.hello.Node.Card, c.hello.Token
	}
	if t := n.offered.Load(); t != nil && t.Node(id) != nil {
		card = t.Node(id).Card
	}
	return card, ""
}

// dial is peer.Options.Dial.
func (n *Node) dial(ctx context.Context, id string) (net.Conn, error) {
	card, _ := n.Card(id)
	if card.Host == "" {
		return nil, errors.New("its address is not known")
	}
	return n.o.Dial(ctx, card.ClusterAddress())
}
