package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"hyperkv/internal/backoff"
	"hyperkv/internal/topology"
)

// A node that belongs to no cluster greets its seeds, and whomever these have met. If one of them is a member, it
// joins. Otherwise the one with the least ID founds a cluster, once every seed has answered, they are enough, and all
// have met the same nodes. So no two clusters are founded with a node in common: the later founder would have met
// the earlier.
//
// A node without seeds bootstraps a cluster by itself, with one replica of each group, and Place adds replicas as nodes
// join. But the node may be a member that has lost its data directory, so it first listens for loneRounds:
//
//	a member greets it ─────────────────► it joins, as above
//	it meets replication_factor nodes ──► they bootstrap together, as above, if their rules match: another may have counted it already
//	a call for another node arrives ────► it listens anew, since the caller is about to greet this address

const (
	// A node looks for others every seekEvery until it has a cluster, and every rediscoverEvery while members are missing.
	seekEvery       = 100 * time.Millisecond
	seekPauseMax    = 500 * time.Millisecond // while the search fails for the same reason
	rediscoverEvery = time.Second
	// loneRounds is for how many times seekEvery a node without seeds listens. Members call a missing node each helloEvery.
	loneRounds = 30
)

// A refusal is a reason why waiting is of no use.
type refusal struct{ error }

func (r refusal) Unwrap() error { return r.error }

// Probe looks around before Start, and says how many shards the node's cluster has; 0 if that is not known.
func (n *Node) Probe() (shards int, err error) {
	if t := n.o.Known; t != nil {
		return t.Rules.Shards, cmp.Or(n.agree(t.Rules, "in its cluster"), n.findTwin(t), n.findOutdated(t))
	}
	addresses, _ := n.resolveSeeds()
	answers, _ := n.greetAll(addresses, hello{})
	for _, h := range answers {
		if h.Cluster != "" {
			n.freshness.joining.Store(true)
			return h.Rules.Shards, n.agree(h.Rules, "in the cluster")
		}
	}
	return 0, nil
}

// findTwin refuses a copy of a data directory whose node still runs: both would vote under one name.
func (n *Node) findTwin(t *topology.Topology) error {
	if was := t.Node(n.id); was != nil && was.ClusterAddress() != n.o.Self.ClusterAddress() {
		if h, _ := n.greet(was.ClusterAddress(), hello{}); h.Node.ID == n.id {
			return fmt.Errorf("data_dir is a copy of that of the node at %s, which runs: a new node begins with an empty one", was.ClusterAddress())
		}
	}
	return nil
}

// discover finds a cluster, and then the members that have moved.
func (n *Node) discover() {
	for pauses := (backoff.Backoff{Min: seekEvery, Max: seekPauseMax}); n.offered.Load() == nil; {
		if err := n.seekCluster(); errors.As(err, new(refusal)) {
			n.host.Fail(err)
			return
		} else if err != nil && n.ctx.Err() == nil && *n.waiting.Swap(new(err.Error())) != err.Error() {
			n.log.Warn("the node belongs to no cluster yet", "reason", err)
			pauses.Reset()
		} else if err == nil || err == errListening { // which counts rounds
			pauses.Reset()
		}
		if n.forgetStrangers(); !Pause(n.ctx, pauses.Next(0), nil) {
			return
		}
	}
	_ = n.seekMembers() // they may be starting too: the next round complains
	n.freshness.greeted.Store(true)
	n.host.Changed()
	for complaint := ""; Tick(n.ctx, rediscoverEvery, nil); n.forgetStrangers() {
		if err := n.seekMembers(); err != nil && n.ctx.Err() == nil && err.Error() != complaint {
			complaint = err.Error()
			n.log.Warn("a member of the cluster is missing", "err", err)
		}
	}
}

// seekMembers also greets where they were: one that has lost its data directory may be there, and know nobody.
func (n *Node) seekMembers() error {
	t, status := n.offered.Load(), n.Status()
	var addresses []string
	for _, member := range t.Nodes {
		if !status.Reports[member.ID].Reachable {
			addresses = append(addresses, member.ClusterAddress())
		}
	}
	if addresses == nil && status.Rivals == nil && !isLone(t) {
		return nil
	}
	seeds, _ := n.resolveSeeds()
	answers, err := n.greetAll(slices.Concat(addresses, seeds, status.Rivals), n.hello())
	if addresses == nil {
		err = nil
	}
	for _, h := range answers {
		if outdated := n.hear(h); outdated != nil {
			err = outdated
		} else if addresses != nil && h.Cluster != "" && h.Cluster != t.ID {
			err = fmt.Errorf("%s belongs to another cluster of the same name", h.Node.ClusterAddress())
		}
	}
	return err
}

// met are the nodes that this one has heard, and itself. It is called under the lock.
func (n *Node) met() map[string]string {
	met := map[string]string{n.id: n.o.Self.ClusterAddress()}
	for id, c := range n.contacts.byID {
		met[id] = c.hello.Node.ClusterAddress()
	}
	return met
}

// acquaintances are the addresses of those whom the node has met, and of those whom they have.
func (n *Node) acquaintances() (addresses []string) {
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	for _, c := range n.contacts.byID {
		addresses = slices.AppendSeq(append(addresses, c.hello.Node.ClusterAddress()), maps.Values(c.hello.Met))
	}
	return addresses
}

// seekCluster makes one attempt, and says what it waits for.
func (n *Node) seekCluster() error {
	seeds, unknown := n.resolveSeeds()
	asked := n.o.Now()
	answers, silent := n.greetAll(append(seeds, n.acquaintances()...), n.hello())
	var member *hello
	var outdated, clocks, rivals error
	for _, i := range rand.Perm(len(answers)) {
		h := &answers[i]
		if err := n.hear(*h); err != nil {
			outdated = err
		} else if off := n.clockDifference(*h, asked).Abs(); off > ClockOffMax {
			clocks = fmt.Errorf("the clocks of this node and of %q differ by more than %v: set them", topology.Name(h.Node.ID), ClockOffMax)
		} else if h.Cluster != "" {
			if member != nil && member.Cluster != h.Cluster {
				rivals = errRivalClusters
			}
			if member == nil || h.Report.Epoch > member.Report.Epoch { // which is never that of an outcast
				member = h
			}
		}
	}
	if member != nil && rivals == nil {
		err := n.join(member)
		n.freshness.joining.Store(err == nil)
		return err
	}
	if n.freshness.joining.Store(false); rivals != nil || outdated != nil {
		return cmp.Or(rivals, outdated)
	}
	if alone, err := n.bootstrapAlone(); alone {
		return err
	}
	if err := cmp.Or(clocks, unknown, silent); err != nil {
		return fmt.Errorf("a new cluster waits for all that cluster_join names: %w", err)
	}
	return n.found(answers)
}

var (
	errRivalClusters = errors.New("cluster_join names nodes of two clusters of the same name: " +
		"a node that starts without cluster_join bootstraps its own cluster, so stop the extra one, or take it out of cluster_join")
	errListening = fmt.Errorf("cluster_join is empty, so the node bootstraps a cluster by itself once no other cluster has called it for %v", loneRounds*seekEvery)
)

// isAlone reports whether the node is to bootstrap a cluster by itself. It is called under the lock of the contacts.
func (n *Node) isAlone() bool { return len(n.o.Seeds) == 0 && !n.contacts.company }

// bootstrapAlone is one round of a node that isAlone, and does nothing for any other node.
func (n *Node) bootstrapAlone() (alone bool, waiting error) {
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	rules := n.o.Rules
	if !n.isAlone() {
		return false, nil
	}
	if n.quietRounds.Add(1) <= loneRounds {
		return true, errListening
	}
	rules.Shards = n.bootstrapRoom()
	for _, c := range n.contacts.byID { // which are about to join
		if n.o.Rules.Shards == 0 && n.o.Rules.Match(c.hello.Rules, "") == nil {
			rules.Shards = min(rules.Shards, max(c.hello.Room, 1))
		}
	}
	n.log.Info("founding a cluster", "nodes", 1, "shards", rules.Shards)
	n.offer(topology.Found(topology.Hex(n.token), rules, []topology.Node{n.o.Self}))
	return true, nil
}

func (n *Node) found(others []hello) error {
	nodes, rules := []topology.Node{n.o.Self}, n.o.Rules
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	rules.Shards = n.bootstrapRoom()
	for _, h := range others {
		if slices.Contains(nodes, h.Node) { // by two addresses
			continue
		}
		err := n.o.Rules.Match(h.Rules, fmt.Sprintf("on node %q", topology.Name(h.Node.ID)))
		for i := range nodes {
			err = cmp.Or(err, h.Node.Clash(&nodes[i]))
		}
		if err != nil {
			return err
		}
		nodes, rules.Shards = append(nodes, h.Node), min(rules.Shards, max(h.Room, 1))
	}
	if len(nodes) < rules.Replicas {
		return fmt.Errorf("replication_factor is %d, and %d of these nodes are there: start more, and name them in cluster_join; "+
			"or start the first node without cluster_join, and it serves by itself until the others join", rules.Replicas, len(nodes))
	}
	slices.SortFunc(nodes, func(a, b topology.Node) int { return cmp.Compare(a.ID, b.ID) })
	met := n.met()
	if nodes[0].ID == n.id && len(met) == len(nodes) && !slices.ContainsFunc(others, func(h hello) bool { return !maps.Equal(h.Met, met) }) {
		n.log.Info("founding a cluster", "nodes", len(nodes), "shards", rules.Shards)
		n.offer(topology.Found(topology.Hex(n.token), rules, nodes))
	}
	return nil
}

// join asks a member to add this node. The topology comes with the next hello.
func (n *Node) join(member *hello) error {
	if err := n.fits(member.Rules); err != nil {
		return refusal{err}
	}
	ctx, cancel := context.WithTimeout(n.ctx, 2*changePatience)
	defer cancel()
	refused, err := Ask[string](ctx, n, member.Node.ID, "join", n.o.Self)
	if refused != "" {
		return refusal{errors.New(refused)}
	}
	return err
}

// fits says why the node cannot be one of a cluster with some rules.
func (n *Node) fits(rules topology.Rules) error {
	return cmp.Or(n.agree(rules, "in the cluster"), n.checkRoom(rules))
}

func (n *Node) checkRoom(rules topology.Rules) error {
	if rules.Shards <= n.host.Shards() {
		return nil
	}
	return &RoomError{Shards: rules.Shards, Room: n.host.Shards()}
}

// answerJoin adds a node, or says why it never will.
func (n *Node) answerJoin(ctx context.Context, newcomer topology.Node) (refused string, err error) {
	if t := n.offered.Load(); t != nil && t.Node(newcomer.ID) != nil {
		return "", nil
	}
	err = n.Change(ctx, func(t *topology.Topology) error {
		if t.Node(newcomer.ID) != nil {
			return nil
		}
		if newcomer.Brings {
			return refusal{topology.ErrBringsData}
		}
		if err := t.AdmitsSite(newcomer.Site); err != nil {
			return refusal{err}
		}
		if err := newcomer.CheckFloor(); err != nil {
			return refusal{err}
		}
		if newcomer.Level < t.Level {
			return refusal{fmt.Errorf("the cluster is at feature level %d, and this node knows %d: upgrade it", t.Level, newcomer.Level)}
		}
		for _, old := range t.Nodes {
			if clash := newcomer.Clash(&old); clash != nil && (old.ID == n.id || n.sayHello(old.ID)) {
				return refusal{clash}
			}
		}
		t.Add(newcomer)
		return nil
	})
	if errors.As(err, new(refusal)) {
		n.log.Warn("a node is refused", "err", err)
		return err.Error(), nil
	}
	return "", err
}
