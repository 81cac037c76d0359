package node

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"hyperkv/cluster/group"
	"hyperkv/internal/topology"
)

// The steps of a recovery are told in internal/topology/recovery.go. This file surveys the nodes and publishes the plan;
// outcasts.go keeps the lost nodes away afterwards.

// surveyPatience is how long a node that has answered a hello may take to describe its logs.
const surveyPatience = 5 * time.Second

// A recoveryOrder asks the coordinator to carry out a recovery. The lost nodes are named by ID, and were silent a moment ago.
type recoveryOrder topology.RecoveryRequest

// Recover plans how the cluster goes on without some nodes. With Force it also begins that recovery, which then goes on by
// itself, and returns when this node has heard of it. An error that is topology.ErrUnsettled has changed nothing, and is worth another try.
func (n *Node) Recover(ctx context.Context, q topology.RecoveryRequest) (*topology.RecoveryPlan, error) {
	base, plan, err := n.planRecovery(ctx, q, nil)
	if err == nil {
		err = n.checkLost(ctx, base, plan)
	}
	if err != nil || plan.Repeated || !q.Force {
		return plan, err
	}
	order := recoveryOrder{Force: true, Empty: q.Empty}
	for _, lost := range plan.Lost {
		order.Lost = append(order.Lost, lost.ID)
	}
	ctx, cancel := context.WithTimeout(ctx, changePatience+surveyPatience)
	defer cancel()
	result, err := Ask[recoveryResult](ctx, n, plan.Coordinator(), "recover", order)
	switch {
	case err != nil:
		return nil, fmt.Errorf("node %q was to begin the recovery: %w", topology.Name(plan.Coordinator()), err)
	case result.Plan == nil:
		return nil, fmt.Errorf("%w: the survivors have changed since the plan was made", topology.ErrUnsettled)
	}
	for n.Topology().Node(order.Lost[0]) != nil && Pause(ctx, changePoll, nil) {
	}
	return result.Plan, nil
}

// A recoveryResult answers a recoveryOrder. Plan is nil for topology.ErrUnsettled.
type recoveryResult struct {
	Plan *topology.RecoveryPlan `json:"plan"`
}

func (n *Node) answerRecover(ctx context.Context, order recoveryOrder) (recoveryResult, error) {
	select {
	case n.recovering <- struct{}{}:
		defer func() { <-n.recovering }()
	case <-ctx.Done():
		return recoveryResult{}, ctx.Err()
	}
	base, plan, err := n.planRecovery(ctx, topology.RecoveryRequest(order), order.Lost)
	switch {
	case err != nil || plan.Repeated:
	case plan.Coordinator() != n.id:
		err = topology.ErrUnsettled
	default:
		err = n.beginRecovery(ctx, base, plan)
	}
	if errors.Is(err, topology.ErrUnsettled) {
		return recoveryResult{}, nil
	}
	return recoveryResult{plan}, err
}

// beginRecovery returns when this node has adopted the topology of the plan. Without a meta group, the node's topology file
// is the commit point, and hellos bring the topology to the other survivors.
func (n *Node) beginRecovery(ctx context.Context, base *topology.Topology, plan *topology.RecoveryPlan) error {
	id, now := rand.Text(), n.o.Now().UnixMilli()
	if !plan.MetaLost {
		return n.Change(ctx, func(t *topology.Topology) error {
			if slices.Contains(t.Lineage(), id) {
				return nil
			} else if t.Epoch != base.Epoch+1 {
				return topology.ErrUnsettled
			}
			return t.Recover(plan, id, now)
		})
	}
	next := base.Next()
	if err := next.Recover(plan, id, now); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, changePatience)
	defer cancel()
	for n.offer(next); !slices.Contains(n.Topology().Lineage(), id); {
		if !Pause(ctx, changePoll, nil) {
			return errors.New("the node has not adopted the recovery yet: see its server log")
		}
	}
	return nil
}

// planRecovery surveys all members of the newest topology that any of them has, but for those that are known to be silent.
func (n *Node) planRecovery(ctx context.Context, q topology.RecoveryRequest, silent []string) (*topology.Topology, *topology.RecoveryPlan, error) {
	base := n.Topology()
	if base == nil {
		return nil, nil, n.errWaiting()
	}
	var surveys []topology.Survey
	for asked := slices.Clone(silent); ; base = topology.NewestTopology(surveys) {
		others := slices.DeleteFunc(slices.Clone(base.Nodes), func(member topology.Node) bool { return slices.Contains(asked, member.ID) })
		if len(others) == 0 {
			break
		}
		answers, errs := make([]*topology.Survey, len(others)), make([]error, len(others))
		var all sync.WaitGroup
		for i, member := range others {
			asked = append(asked, member.ID)
			all.Go(func() { answers[i], errs[i] = n.surveyOf(ctx, member) })
		}
		all.Wait()
		for _, s := range answers {
			if s != nil {
				surveys = append(surveys, *s)
			}
		}
		if err := errors.Join(errs...); err != nil {
			return nil, nil, err
		} else if newest := topology.NewestTopology(surveys); newest == nil || newest.Node(n.id) == nil {
			return nil, nil, ErrRemoved
		}
	}
	plan, err := base.PlanRecovery(q, surveys)
	if err == nil {
		n.addLastReports(plan, base)
	}
	return base, plan, err
}

// addLastReports adds what this node has last heard of the lost ones.
func (n *Node) addLastReports(plan *topology.RecoveryPlan, base *topology.Topology) {
	s := n.Status()
	for i, lost := range plan.Lost {
		if heard := s.Reports[lost.ID].HeardMillis; heard != 0 {
			plan.Lost[i].SilentMillis = max(time.Now().UnixMilli()-heard, 1)
		}
		for j := 0; j < len(plan.Groups) && s.Topology.Meta() == base.Meta(); j++ {
			g := &plan.Groups[j]
			g.Missing = max(g.Missing, max(s.Replica(lost.ID, g.Group).Committed, g.Index)-g.Index)
		}
	}
}

// surveyOf returns nil for a node that is silent, or belongs to a side of the cluster that was recovered without this node.
func (n *Node) surveyOf(ctx context.Context, member topology.Node) (*topology.Survey, error) {
	if member.ID != n.id {
		if card, _ := n.Card(member.ID); card.Host != "" {
			member.Card = card
		}
		h, err := n.greet(member.ClusterAddress(), n.hello())
		if err != nil || h.Node.ID != member.ID || n.isRival(&h) {
			return nil, nil
		}
		if n.hear(h) != nil { // the plan says that the node is too old
			return &topology.Survey{Node: h.Node}, nil
		}
	}
	ctx, cancel := context.WithTimeout(ctx, surveyPatience)
	defer cancel()
	s, err := Ask[topology.Survey](ctx, n, member.ID, "survey", struct{}{})
	if err != nil {
		return nil, fmt.Errorf("survey node %q: %w", topology.Name(member.ID), err)
	}
	return &s, nil
}

// answerSurvey also reads the logs of replicas that a pending recovery has stopped.
func (n *Node) answerSurvey(context.Context, struct{}) (topology.Survey, error) {
	t := n.Topology()
	s := topology.Survey{Node: n.o.Self, Topology: t}
	for number := 0; t != nil && number < len(t.Groups); number++ {
		log := n.o.Log(t.LogOf(number))
		tail, err := group.TailOf(log)
		if err != nil {
			return s, fmt.Errorf("read the log of group %s: %w", t.GroupName(number), err)
		} else if tail.Index == 0 {
			continue
		}
		state := topology.LogState{Log: t.LogOf(number), Member: group.MemberID(n.id, tail.Incarnation), Incarnation: tail.Incarnation, Term: tail.Term, Index: tail.Index}
		if r := n.replicaOf(t, number).running.Load(); r != nil {
			describeReplica(&state, r)
		}
		if s.Logs = append(s.Logs, state); number != t.Meta() || n.leaderOf(t, number) != "" {
			continue
		}
		var last lastTopology
		if err := group.Replay(log, tail.Incarnation, &last); err != nil { // the topology file will do
			n.log.Warn("the log of the meta group cannot be read to its end", "err", err)
		}
		if logged := last.topology; logged != nil && logged.Epoch > t.Epoch && logged.Lineage().Continues(t.Lineage()) {
			s.Topology, s.Logged = logged, true
		}
	}
	return s, nil
}

func describeReplica(state *topology.LogState, r *group.Replica) {
	status := r.Status()
	state.Failed = r.Err() != nil
	state.Running, state.Leads, state.Barred = !state.Failed, status.Leader == state.Member, status.Barred
	for _, m := range status.Members {
		if m.Voter {
			state.Voters = append(state.Voters, m.ID)
		}
	}
}

// lastTopology is a group.Replayer that finds the last topology in a log of the meta group.
type lastTopology struct{ topology *topology.Topology }

func (l *lastTopology) Load(snapshot io.Reader) error {
	if snapshot == nil {
		return nil
	}
	text, err := io.ReadAll(snapshot)
	if err != nil {
		return err
	}
	return l.Apply(group.Batch{Effects: text})
}

func (l *lastTopology) Apply(b group.Batch) error {
	for line := range bytes.Lines(b.Effects) {
		t, err := topology.DecodeOn(line, l.topology)
		if err != nil {
			return err
		}
		l.topology = t
	}
	return nil
}
