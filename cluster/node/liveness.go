package node

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"hyperkv/internal/topology"
)

// Nodes that merely cannot work with the survivors may have a majority, and acknowledge writes that a recovery would drop. So
// before a recovery, each survivor looks for any sign of life from each node that the operator has named as lost.

// checkLost returns an error if some survivor has a sign of life from a node that the plan gives up, or does not say.
func (n *Node) checkLost(ctx context.Context, base *topology.Topology, plan *topology.RecoveryPlan) error {
	ctx, cancel := context.WithTimeout(ctx, surveyPatience)
	defer cancel()
	errs := make([]error, len(plan.Lost)*len(plan.Survivors))
	var all sync.WaitGroup
	for i := range errs {
		lost, survivor := plan.Lost[i/len(plan.Survivors)].ID, plan.Survivors[i%len(plan.Survivors)].ID
		all.Go(func() {
			switch sign, err := Ask[string](ctx, n, survivor, "liveness", base.Node(lost)); {
			case sign != "":
				errs[i] = fmt.Errorf("node %q answers, so it is not lost: %s. %s", topology.Name(lost), sign, topology.NotLostRemedy)
			case err != nil:
				errs[i] = fmt.Errorf("%w: node %s has not said whether it hears node %s (%v)", topology.ErrUnsettled, topology.Name(survivor), topology.Name(lost), err)
			}
		})
	}
	all.Wait()
	return cmp.Or(errs...)
}

// answerLiveness describes a sign of life from a node, or returns "".
func (n *Node) answerLiveness(ctx context.Context, other topology.Node) (sign string, _ error) {
	if n.Topology() == nil {
		return "", nil // a new node, which knows no other
	}
	ctx, cancel := context.WithTimeout(ctx, greetPatience)
	defer cancel()
	began, self, answersAt := time.Now(), topology.Name(n.id), ""
	if card, _ := n.Card(other.ID); card.Host != "" {
		other.Card = card
	}
	var probing sync.WaitGroup
	if n.o.Probe != nil {
		probing.Go(func() { answersAt = n.o.Probe(ctx, other) })
	}
	answered := n.rollCall(ctx, []string{other.ID})[other.ID]
	probing.Wait()
	if c := n.contactWith(other.ID); !answered && (began.Sub(c.heard) < 2*helloEvery || began.Sub(c.turnedAway) < turnedAwayKept) {
		Pause(ctx, helloEvery*5/4, nil) // a node behind a one-way link, or at another address, calls again
	}
	_, rival := n.rivals.Load(other.ClusterAddress())
	switch c := n.contactWith(other.ID); {
	case c.turnedAway.After(began.Add(helloEvery / 10)): // whoever has its former address
		return fmt.Sprintf("node %s refuses its calls (%s)", self, c.turnedAwayFor), nil
	case rival, c.displaced: // the one has left this cluster for good, and the other has lost its data_dir or its address
	case answered:
		return "node " + self + " reaches it", nil
	case c.mismatched:
		return fmt.Sprintf("it and node %s refuse each other (%s)", self, c.trouble), nil
	case c.heard.After(began.Add(helloEvery / 10)): // later than the last words of a node that has just died
		return "it calls node " + self, nil
	case answersAt != "":
		return fmt.Sprintf("node %s reaches it at %s, but cannot work with it (%s)", self, answersAt, cmp.Or(c.trouble, errSilent.Error())), nil
	}
	return "", nil
}

// turnedAwayKept is for how long a member counts as running after a refused call. A running node calls more often.
const turnedAwayKept = 3 * helloEvery

// noteRefusedCaller is peer.Options.Refused. A member that has a new address and is refused gives no other sign of life.
func (n *Node) noteRefusedCaller(from string, address net.Addr, why error) {
	if t := n.Topology(); t == nil || t.Node(from) == nil || from == n.id {
		return
	}
	host, _, _ := net.SplitHostPort(address.String())
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	c := n.contacts.of(from)
	c.turnedAway, c.turnedAwayFor = time.Now(), fmt.Sprintf("it calls from %s: %.300s", host, why)
}

// contactWith returns a copy.
func (n *Node) contactWith(id string) contact {
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	return *n.contacts.of(id)
}
