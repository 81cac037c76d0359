package replicated

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"hyperkv/cluster/group"
	"hyperkv/cluster/node"
	"hyperkv/internal/nodeprobe"
	"hyperkv/internal/topology"
	"hyperkv/shard"
)

// This file has step 3 of a topology.Recovery: the leader of the meta group asks the leader of each group what its log
// holds, and publishes who owns which slots. strays.go has step 4.

// Recover plans a recovery, or begins it; see node.Node.Recover.
func (d *Dataset) Recover(ctx context.Context, q topology.RecoveryRequest) (*topology.RecoveryPlan, error) {
	plan, err := d.node.Recover(ctx, q)
	if err != nil || plan.Repeated {
		return plan, err
	}
	if needed := d.o.Params.Int("min-replicas-to-write"); needed >= int64(len(plan.Survivors)) {
		plan.Warnings = append(plan.Warnings, fmt.Sprintf(
			"min-replicas-to-write is %d, so writes get NOREPLICAS until more nodes join, or CONFIG SET lowers it.", needed))
	}
	return plan, nil
}

// probe is node.Options.Probe.
func (d *Dataset) probe(ctx context.Context, n topology.Node) string {
	return nodeprobe.Answers(ctx, d.o.Params.SourceAddress(), n, topology.ClientCard{})
}

// tendRecovery takes the steps of a recovery that fall to this node as a leader.
func (d *Dataset) tendRecovery() {
	for complaint := ""; node.Tick(d.ctx, moveEvery, nil); {
		t := d.node.Topology()
		if t == nil || !t.Recovering() {
			continue
		}
		var err error
		if t.RecoveryPending() {
			err = d.finishRecovery(t)
		} else {
			err = d.tidyGroups(t)
		}
		if err != nil && d.ctx.Err() == nil {
			if complaint != err.Error() {
				d.log.Warn("the recovery has not ended yet", "err", err)
			}
			complaint = err.Error()
			node.Pause(d.ctx, moveRetry, nil)
		}
	}
}

// finishRecovery does nothing unless this node leads the meta group, all groups have leaders, and all nodes with replicas
// have adopted the recovery. From then on no keys arrive in a group or leave it.
func (d *Dataset) finishRecovery(t *topology.Topology) error {
	s, r := d.Status(), t.LastRecovery()
	if s.Topology.Epoch != t.Epoch || s.Leaders[t.Meta()] != d.node.ID() || slices.Contains(s.Leaders, "") {
		return nil
	}
	for number, leader := range s.Leaders {
		unaware := func(id string) bool { return s.Reports[id].Epoch < r.Epoch }
		if slices.ContainsFunc(t.Groups[number].Replicas, unaware) || s.Replica(leader, number).LeadingMillis == 0 {
			return nil
		}
	}
	holdings, err := d.askHoldings(s, holdingsQuestion{Recovery: r.ID})
	if err == nil && t.NeedsKeyCounts(holdings) {
		holdings, err = d.askHoldings(s, holdingsQuestion{Recovery: r.ID, Count: true})
	}
	if err != nil {
		return err
	}
	return d.node.Change(d.ctx, func(t *topology.Topology) error {
		if t.RecoveryPending() && t.LastRecovery().ID == r.ID && t.Meta() == len(holdings) {
			t.FinishRecovery(holdings)
		}
		return nil
	})
}

// A holdingsQuestion asks the leader of a group for its topology.Holdings.
type holdingsQuestion struct {
	Recovery string `json:"recovery"`
	Group    int    `json:"group"`
	Count    bool   `json:"count,omitempty"` // the keys by slot
}

func (d *Dataset) askHoldings(s *topology.Status, q holdingsQuestion) ([]topology.Holdings, error) {
	ctx, cancel := context.WithTimeout(d.ctx, stepPatience)
	defer cancel()
	holdings, errs := make([]topology.Holdings, s.Topology.Meta()), make([]error, s.Topology.Meta())
	var all sync.WaitGroup
	for number := range holdings {
		own := q
		own.Group = number
		all.Go(func() {
			holdings[number], errs[number] = node.Ask[topology.Holdings](ctx, d.node, s.Leaders[number], "holdings", own)
		})
	}
	go func() { // a leader that has died would be waited for until stepPatience
		for node.Pause(ctx, moveEvery, nil) {
			if !slices.Equal(d.Status().Leaders, s.Leaders) {
				cancel()
			}
		}
	}()
	all.Wait()
	return holdings, errors.Join(errs...)
}

func (d *Dataset) answerHoldings(ctx context.Context, q holdingsQuestion) (h topology.Holdings, err error) {
	t := d.topology.Load()
	if t == nil || !t.RecoveryPending() || t.LastRecovery().ID != q.Recovery || q.Group < 0 || q.Group >= t.Meta() {
		return h, errors.New("the leader of a group knows of no such recovery")
	}
	s := d.states[q.Group]
	s.departing.Lock() // waits for a move that began before the recovery, as the next line does
	defer s.departing.Unlock()
	s.arriving.Lock()
	defer s.arriving.Unlock()
	l := s.lead.Load()
	if l == nil {
		return h, group.ErrNotLeader
	}
	err = s.asLeader(l, func(c *shard.Call) error {
		h = topology.Holdings{FenceEpoch: s.fence.Epoch, Sealed: s.fence.Sealed, Site: s.siteOfLog, Keyless: true}
		for number := range c.Databases() {
			h.Keyless = h.Keyless && c.DBAt(number).Len() == 0
		}
		return nil
	})
	if err == nil && q.Count {
		h.Keys, err = s.countKeysBySlot(l)
	}
	if err != nil {
		return h, err
	}
	return h, l.commit(ctx)
}

// logRecovery logs the steps of a recovery that are new in a topology.
func (d *Dataset) logRecovery(old, t *topology.Topology) {
	switch r := t.LastRecovery(); {
	case r == nil || t.Node(d.node.ID()) == nil:
	case r.Pending && (old == nil || len(old.Recoveries) < len(t.Recoveries)):
		d.log.Warn("the cluster recovers without lost nodes: writes that only they had are lost", "lost", r.Lost, "epoch", r.Epoch)
	case !r.Pending && old != nil && old.RecoveryPending():
		d.log.Warn("the cluster has recovered", "reassigned_slots", fmt.Sprint(r.Reassigned), "incomplete_slots", fmt.Sprint(r.Incomplete))
	}
}
