package node

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"sync"
	"time"

	"hyperkv/cluster/group"
	"hyperkv/internal/diskspace"
	"hyperkv/internal/topology"
)

// steerEvery is how often a node compares what is with what should be.
const steerEvery = 200 * time.Millisecond

// steer adopts topologies, and has the groups that the node leads follow them.
func (n *Node) steer() {
	clientCards := n.o.ClientCards
	for wasCalm := true; Tick(n.ctx, steerEvery, n.wake); {
		// A topology for which the disk has no room stays offered.
		if err := cmp.Or(n.resumeReplicas(), n.adoptOffered()); err != nil && !diskspace.Exhausted(err) {
			n.host.Fail(err)
			return
		}
		t, now, calm := n.Topology(), time.Now(), true
		for number := 0; t != nil && number < len(t.Groups); number++ {
			r := n.replicaOf(t, number)
			if n.leaderOf(t, number) != "" {
				r.leaderSeen.Store(&now)
			}
			running := r.running.Load()
			n.noteLeaderless(r, number != t.Meta() && running != nil && running.Leader() == "")
			calm = calm && r.leaderSeen.Load() == &now && (running == nil || unready(running, running.Status()) == "")
			if r.leadingSince.Load() != 0 && !inPlace(running, &t.Groups[number]) && !r.changing.Swap(true) {
				n.running.Go(func() {
					defer r.changing.Store(false)
					if err := n.changeMembers(running, t.LogOf(number)); err != nil {
						n.log.Debug("the members of a group are not changed yet", "group", number, "err", err)
					}
				})
			}
		}
		if t != nil {
			n.noteTimeouts(t)
			n.reviewLinks(t)
			clientCards = n.keepClientCards(t, clientCards)
			n.keepKeys(t)
		}
		if !calm || !wasCalm { // a node may be gone, or a replica about to be ready
			n.tellAll()
		}
		wasCalm = calm
	}
}

func inPlace(r *group.Replica, g *topology.Group) bool {
	members := r.Status().Members
	return len(g.Retiring) == 0 && len(members) == len(g.Replicas) && !slices.ContainsFunc(g.Replicas, func(id string) bool {
		return !slices.Contains(members, group.Member{ID: memberOf(g, id), Voter: true})
	})
}

// changeMembers lets the new replicas of a group vote before it removes any, and then has the old ones erased.
func (n *Node) changeMembers(r *group.Replica, log int) error {
	groupIn := func(t *topology.Topology) *topology.Group {
		number, _ := t.GroupOfLog(log) // no group is ever removed
		return &t.Groups[number]
	}
	ctx, cancel := context.WithTimeout(n.ctx, changePatience)
	defer cancel()
	var g topology.Group // the newest: an older one would undo what the last leader has done
	if err := n.Change(ctx, func(t *topology.Topology) error { g = *groupIn(t); return nil }); err != nil {
		return err
	}
	var wanted []string
	up, down := partition(g.Replicas, n.isUp)
	for _, id := range slices.Concat(up, down) { // a new one that is down must not hold up the others
		wanted = append(wanted, memberOf(&g, id))
		if err := r.SetRole(ctx, memberOf(&g, id), group.Voter); err != nil {
			return err
		}
	}
	if !slices.Contains(g.Replicas, n.id) {
		return r.Transfer(ctx, wanted[rand.N(max(len(up), 1))])
	}
	var others []string
	for _, m := range r.Status().Members {
		others = append(others, m.ID)
	}
	for _, id := range g.Retiring { // whose removal may be in the log, and not committed
		others = append(others, memberOf(&g, id))
	}
	if err := n.removeMembers(ctx, r, slices.DeleteFunc(others, func(m string) bool { return slices.Contains(wanted, m) }), g.Replicas); err != nil {
		return err
	}
	return n.Change(ctx, func(t *topology.Topology) error {
		if reflect.DeepEqual(*groupIn(t), g) {
			groupIn(t).ForgetRetiring()
		}
		return nil
	})
}

// removeMembers removes the members that are down first, and the others only if a majority of the staying nodes answers. Raft
// counts by a new configuration at once, so a group that removes a voter which it needs cannot even take that step back.
func (n *Node) removeMembers(ctx context.Context, r *group.Replica, members, staying []string) error {
	if len(members) == 0 {
		return nil
	}
	nodes := slices.Clone(staying)
	for _, member := range members {
		nodes = append(nodes, group.NodeOf(member))
	}
	nodes, _ = partition(nodes, n.isUp)
	answered := n.rollCall(ctx, nodes) // a node may have died since its last hello
	up, down := partition(members, func(member string) bool { return answered[group.NodeOf(member)] })
	for i, member := range slices.Concat(down, up) {
		if live, _ := partition(staying, func(id string) bool { return answered[id] }); i == len(down) && 2*len(live) <= len(staying) {
			return errors.New("no majority of the replicas that stay is up")
		}
		if err := r.SetRole(ctx, member, group.Absent); err != nil {
			return err
		}
	}
	return nil
}

func partition(all []string, test func(string) bool) (passed, failed []string) {
	for _, one := range all {
		if test(one) {
			passed = append(passed, one)
		} else {
			failed = append(failed, one)
		}
	}
	return passed, failed
}

// govern keeps the node's card in the topology, and the level at the floor or above.
// While the node leads the meta group, it places replicas, leads and slots.
func (n *Node) govern() {
	for waiting := 0; Tick(n.ctx, steerEvery, nil); {
		t := n.Topology()
		if t == nil {
			continue
		}
		n.leaveIfIsolated(n.ctx)
		if t.Node(n.id).Card != n.o.Self.Card {
			_ = n.Change(n.ctx, func(t *topology.Topology) error { // it is tried again
				if self := t.Node(n.id); self != nil {
					self.Card = n.o.Self.Card
				}
				return nil
			})
		}
		if n.riseToFloor(t); n.replicaOf(t, t.Meta()).leadingSince.Load() == 0 {
			continue
		}
		s := n.Status()
		c := s.Conditions()
		if c.Filling = s.Filling; s.Topology.Next().Place(c) {
			n.changeFrom(s, func(t *topology.Topology) error { t.Place(c); return nil })
			s = n.Status()
		}
		n.transferAll(n.ctx, s.Topology, slices.DeleteFunc(s.Transfers(), func(t topology.Transfer) bool { return !s.Reports[t.From].Reachable }))
		if s.ReshardDue() {
			n.changeFrom(s, func(t *topology.Topology) error { return t.ContinueReshardUnder(c) })
		} else if s.ForceIsOver() {
			n.changeFrom(s, func(t *topology.Topology) error { t.ForcedSlots = 0; return nil })
		}
		waits := s.Waits()
		if len(waits) > 0 && len(waits) != waiting {
			n.log.Warn("copies or slots wait for room: "+waits.Remedy(), "count", len(waits), "first", waits[0].String())
		}
		waiting = len(waits)
	}
}

// changeFrom makes a change that was decided from a status, unless the nodes or an operator's wishes have changed since. govern
// tries again, also after an error.
func (n *Node) changeFrom(s *topology.Status, change func(*topology.Topology) error) {
	_ = n.Change(n.ctx, func(t *topology.Topology) error {
		if was := s.Topology; !slices.Equal(t.Nodes, was.Nodes) || t.Rules != was.Rules || t.Resharding != was.Resharding || t.ForcedSlots != was.ForcedSlots {
			return nil
		}
		return change(t)
	})
}

// isUp reports whether a node has answered its last hello, and is not stopping.
func (n *Node) isUp(id string) bool {
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	c := n.contacts.byID[id]
	return id == n.id || c != nil && c.reachable && !c.hello.Report.Stopping
}

func (n *Node) transferAll(ctx context.Context, t *topology.Topology, transfers []topology.Transfer) {
	ctx, cancel := context.WithTimeout(ctx, leaderlessTimeouts*n.Timeout())
	defer cancel()
	var all sync.WaitGroup
	for _, transfer := range transfers {
		all.Go(func() {
			wish := transfer
			wish.Group = t.LogOf(transfer.Group)
			if _, err := Ask[struct{}](ctx, n, wish.From, "transfer", wish); err != nil {
				n.log.Debug("a lead stays where it is", "group", transfer.Group, "err", err)
			}
		})
	}
	all.Wait()
}

func (n *Node) answerTransfer(ctx context.Context, wish topology.Transfer) (none struct{}, err error) {
	t := n.Topology()
	if t == nil {
		return none, errMalformed
	}
	number, found := t.GroupOfLog(wish.Group)
	if !found {
		return none, errMalformed
	}
	r := n.replicaOf(t, number).running.Load()
	if r == nil || !n.isUp(wish.To) {
		return none, group.ErrNoSuccessor
	}
	return none, r.Transfer(ctx, memberOf(&t.Groups[number], wish.To))
}

// HandOver gives all leads to other nodes, as far as these can take them, because this one is about to stop. It says
// whether there were any.
func (n *Node) HandOver(ctx context.Context) (led bool) {
	n.stopping.Store(true)
	if n.Topology() == nil {
		return false
	}
	n.Refresh() // so that nobody hands any back
	ctx, cancel := context.WithTimeout(ctx, leaderlessTimeouts*n.Timeout())
	defer cancel()
	for ok := true; ok; ok = Pause(ctx, changePoll, nil) {
		s := n.Status()
		transfers := slices.DeleteFunc(s.Transfers(), func(t topology.Transfer) bool { return t.From != n.id })
		if len(transfers) == 0 {
			break
		}
		led = true
		n.transferAll(ctx, s.Topology, transfers)
	}
	return led
}

// Greet exchanges reports with one member. The node must belong to a cluster.
func (n *Node) Greet(id string) { n.sayHello(id) }

// Refresh exchanges reports with the nodes that are in reach.
func (n *Node) Refresh() {
	var all sync.WaitGroup
	for id, r := range n.Status().Reports {
		if id != n.id && r.Reachable {
			all.Go(func() { n.sayHello(id) })
		}
	}
	all.Wait()
}
