package server

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"hyperkv/engine"
	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
	"hyperkv/resp"
)

// These commands change the topology, and answer when the cluster has agreed on it. Replicas, leads and slots follow
// in the background.

// changing is the body of such a command.
func changing(change func(r *request, t *topology.Topology) error) func(*request, *resp.Writer) error {
	return func(r *request, w *resp.Writer) error {
		var refusal error
		proposed := false
		err := r.engine.Cluster().Change(context.Background(), func(t *topology.Topology) error {
			refusal = change(r, t)
			proposed = proposed || refusal == nil
			return refusal
		})
		switch {
		case err == nil:
			return w.OK()
		case errors.As(err, new(resp.Error)):
			return err
		case proposed && err != refusal && !errors.As(err, new(*topology.LevelError)):
			return resp.Error("ERR " + err.Error() + ". It may still take effect: see \"hyperkv cluster status\"")
		}
		return resp.Error("ERR " + err.Error())
	}
}

// vetted is changing for a command that is refused if it could not come to its end: see topology.Status.Vet. If FORCE follows
// so many words, change does not see it; with 0, the command cannot be forced.
func vetted(words int, change func(r *request, t *topology.Topology) error) func(*request, *resp.Writer) error {
	return func(r *request, w *resp.Writer) error {
		force := words > 0 && len(r.words) == words+1 && strings.EqualFold(r.words[words], "FORCE")
		if force {
			r.words = r.words[:words]
		}
		s, err := vetSkew(r.engine.Cluster(), force, func(t *topology.Topology) error { return change(r, t) })
		if err != nil {
			return resp.Error("ERR " + err.Error())
		}
		return changing(func(r *request, t *topology.Topology) error {
			before := t.Next()
			if err := change(r, t); err != nil || s.Topology == nil {
				return err
			}
			return s.Vet(before, t, force)
		})(r, w)
	}
}

// measurePatience is for how long a move waits for leaders to measure its slots. It covers an election.
const measurePatience = 10 * time.Second

// vetSkew measures the slots that a change begins to move, which takes too long for the change itself, and returns the status by
// which it has judged. The change's own errors are left to the change.
func vetSkew(cluster engine.Cluster, force bool, change func(*topology.Topology) error) (*topology.Status, error) {
	for began := time.Now(); ; time.Sleep(measurePatience / 100) {
		s := cluster.FreshStatus(context.Background())
		if force || s.Topology == nil || s.Topology.Move != nil {
			return s, nil
		}
		t := s.Topology.Next()
		if change(t) != nil || s.Vet(s.Topology, t, false) != nil {
			return s, nil
		}
		var moves []topology.Move
		if t.Resharding != s.Topology.Resharding {
			moves = s.ReshardMoves(t)
		} else if t.Resharding == 0 && s.NeedsSlotBytes(t) {
			moves = append(moves, *t.Move)
		}
		bytes, err := measureMoves(cluster, s, moves)
		switch {
		case len(moves) == 0:
			return s, nil
		case err == nil && t.Resharding != 0:
			return s, s.VetReshardSkew(t, moves, bytes)
		case err == nil:
			return s, s.VetSkew(t, bytes[0])
		case time.Since(began) > measurePatience:
			return s, err
		}
	}
}

// measureMoves returns the memory of the keys of each move.
func measureMoves(cluster engine.Cluster, s *topology.Status, moves []topology.Move) (all []int64, _ error) {
	for _, m := range moves {
		bytes, err := int64(0), errors.New("a shard has no leader")
		if s.Leaders[m.From] != "" && (m.To >= s.Topology.Meta() || s.Leaders[m.To] != "") {
			bytes, err = cluster.SlotBytes(context.Background(), m.From, m.Slots)
		}
		if err != nil {
			return nil, fmt.Errorf("it is not known whether there is room for slots %v (%w): try again, or force the move", m.Slots, err)
		}
		all = append(all, bytes)
	}
	return all, nil
}

// CLUSTER TRANSFER node | AUTO [group ...]
func clusterTransfer(r *request, t *topology.Topology) error {
	var groups []int
	for _, word := range r.words[1:] {
		number, err := t.FindGroup(word)
		if err != nil {
			return err
		}
		groups = append(groups, number)
	}
	n, err := t.Find(r.words[0])
	if err != nil && !strings.EqualFold(r.words[0], "AUTO") {
		return err
	}
	return t.Pin(n, groups)
}

// CLUSTER FAILOVER [FORCE | TAKEOVER]
func clusterFailover(r *request, t *topology.Topology) error {
	switch option := strings.ToUpper(strings.Join(r.words, " ")); {
	case option == "FORCE" || option == "TAKEOVER":
		return errors.New("only a majority elects leaders, and does so by itself: there is no FORCE or TAKEOVER")
	case len(r.words) > 0:
		return resp.ErrSyntax
	}
	return t.Pin(t.Node(r.engine.Cluster().Status().Self.ID), nil)
}

// CLUSTER DRAIN node [UNDO | [FORGET] FORCE]
//
// FORGET FORCE is a forced CLUSTER FORGET, which has no options.
func clusterDrain(r *request, w *resp.Writer) error {
	if len(r.words) == 3 && strings.EqualFold(r.words[1], "FORGET") && strings.EqualFold(r.words[2], "FORCE") {
		return forget(2, r, w)
	}
	undo := len(r.words) == 2 && strings.EqualFold(r.words[1], "UNDO")
	drain := func(r *request, t *topology.Topology) error {
		if !undo && len(r.words) > 1 {
			return resp.ErrSyntax
		}
		n, err := t.Find(r.words[0])
		if err == nil {
			n.Draining, n.Leaving = !undo, n.Leaving && !undo
		}
		return err
	}
	if undo {
		return changing(drain)(r, w)
	}
	return vetted(1, drain)(r, w)
}

// CLUSTER FORGET node
func clusterForget(r *request, w *resp.Writer) error { return forget(0, r, w) }

// forget removes the node that the first word names; words is that of vetted. The name is resolved once: a later attempt of the
// change would find the node that has replaced the one that is meant.
func forget(words int, r *request, w *resp.Writer) error {
	var id string
	if s := r.engine.Cluster().Status(); s.Topology != nil {
		n, err := s.FindToRemove(r.words[0])
		if errors.Is(err, topology.ErrAmbiguous) {
			return resp.Error("ERR " + err.Error())
		} else if err != nil {
			return resp.Error(fmt.Sprintf("ERR Unknown node %.128s", r.words[0]))
		}
		id = n.ID
	}
	return vetted(words, func(_ *request, t *topology.Topology) error {
		if n := t.Node(id); n != nil {
			return t.Remove(n)
		}
		return nil
	})(r, w)
}

// CLUSTER MOVE slots shard [FORCE]
func clusterMove(r *request, t *topology.Topology) error {
	if len(r.words) > 2 {
		return resp.ErrSyntax
	}
	slots, err := slot.ParseRange(r.words[0])
	if err != nil {
		return err
	}
	to, err := strconv.Atoi(r.words[1])
	if err != nil {
		return resp.ErrNotInteger
	}
	if t.Resharding != 0 {
		return fmt.Errorf("the slots are being spread over %d shards: wait for the end of the reshard", t.Resharding)
	}
	return t.BeginMove(slots, to)
}

// CLUSTER ADMIT
func clusterAdmit(c *engine.Context) error {
	c.Engine.Log.Warn("CLUSTER ADMIT: replicas vote with what they have", "client", c.Session.ID())
	c.Engine.Cluster().Admit()
	return c.Reply.OK()
}

// managed is the body of what an operator of Redis does by hand, and says what to do here.
func managed(instead string) func(*engine.Context) error {
	return func(c *engine.Context) error {
		return resp.Error("ERR CLUSTER " + c.Command.Name + " is not needed: " + instead)
	}
}

var (
	slotsManaged     = managed("every slot has a shard from the start, and CLUSTER MOVE gives it another")
	epochsManaged    = managed("the nodes agree on the topology by Raft")
	migrationManaged = managed("CLUSTER MOVE gives slots to another shard, and CLUSTER STATUS shows the move that is under way")
)

// CLUSTER REPLICATE node-id | NO ONE
func clusterReplicate(c *engine.Context) error {
	switch {
	case len(c.Args) == 3:
		return managed("replicas are placed by replication_factor and node_zone")(c)
	case len(c.Args) == 4 && resp.WordIs(c.Args[2], "NO") && resp.WordIs(c.Args[3], "ONE"):
		return managed("CLUSTER DRAIN moves a node's replicas to other nodes")(c)
	}
	return resp.WrongArity(c.Command.FullName())
}

// TRIMSLOTS RANGES numranges startslot endslot [startslot endslot ...]
func trimSlots(*engine.Context) error {
	return resp.Error("ERR TRIMSLOTS is not needed: CLUSTER MOVE deletes the keys that it has moved, and CLUSTER FLUSHSLOT deletes the keys of a slot")
}

var clockOffsetRow = engine.Command{
	Name: "CLOCK-OFFSET", Arity: 3, Session: inCluster(debugClockOffset), Flags: ofDebug,
	Summary: "Sets the clock of a node of a cluster off that of the machine.",
	Since:   "HyperKV 0.1.0", Complexity: "O(1)", Syntax: "milliseconds:integer",
}

// DEBUG CLOCK-OFFSET milliseconds
func debugClockOffset(c *engine.Context) error {
	millis, err := strconv.ParseInt(string(c.Args[2]), 10, 40)
	if err != nil {
		return resp.ErrNotInteger
	}
	c.Engine.Cluster().ShiftClock(time.Duration(millis) * time.Millisecond)
	return c.Reply.OK()
}

// CLUSTER SAVECONFIG
//
// A node keeps each topology before it acts on it.
func clusterSaveConfig(c *engine.Context) error { return c.Reply.OK() }
