package clustertools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"hyperkv/internal/client"
	"hyperkv/internal/quantity"
	"hyperkv/internal/shell"
	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
	"hyperkv/resp"
)

// pollEvery is how often the node is asked how far a change has come.
const pollEvery = 50 * time.Millisecond

// A Tool talks to one node. It belongs to one goroutine.
type Tool struct {
	// Dial connects to the node at an address, or to the one that the user has named for "".
	Dial func(address string) (*client.Conn, error)
	TLS  bool // is spoken there
	Out  io.Writer
	// Err, if set, is told why the node cannot be asked, while Status waits for it.
	Err io.Writer
	// Flags reach the node. The commands that messages suggest repeat them.
	Flags []string
	// Force has Drain, Remove and Move go ahead even if nodes run out of memory.
	Force bool

	conn *client.Conn
}

// Close ends the connection, if there is one.
func (t *Tool) Close() {
	if t.conn != nil {
		_ = t.conn.Close()
	}
}

func (t *Tool) ask(words ...string) (reply string, err error) {
	if t.conn == nil {
		if t.conn, err = t.Dial(""); err != nil {
			return "", err
		}
	}
	v, err := t.conn.Do(append([]string{"CLUSTER"}, words...)...)
	switch {
	case errors.Is(err, resp.ErrNoCluster):
		return "", errors.New("the server is no node of a cluster: it was started without enable_clustering")
	case err != nil:
		return "", errors.New(strings.TrimPrefix(err.Error(), "ERR "))
	}
	return v.Text(), nil
}

func (t *Tool) status() (*topology.Status, error) {
	text, err := t.ask("STATUS")
	if err != nil {
		return nil, err
	}
	return topology.DecodeStatus([]byte(text))
}

// change asks for something, and returns when nothing is left of it. It tells what is, whenever that changes.
func (t *Tool) change(ctx context.Context, left func(*topology.Status) string, words ...string) error {
	if _, err := t.ask(words...); err != nil {
		return err
	}
	for told := ""; ; time.Sleep(pollEvery) {
		s, err := t.status()
		switch {
		case ctx.Err() != nil:
			return fmt.Errorf("not over yet (%s): the cluster goes on with it", cmp.Or(told, "it has just begun"))
		case err != nil || left(s) == "":
			return err
		}
		line := left(s)
		if waits := s.Waits(); waits != nil && s.KnowsMemory() {
			line += fmt.Sprintf("; %s for want of room: %s", waits[0].What, waits.Remedy())
		}
		if line != told {
			told = line
			fmt.Fprintln(t.Out, told)
		}
	}
}

func (t *Tool) done(err error, format string, args ...any) error {
	if err == nil {
		_, err = fmt.Fprintf(t.Out, format+"\n", args...)
	}
	return err
}

// Transfer has a node lead some groups, or all; "auto" leaves that to the cluster.
func (t *Tool) Transfer(ctx context.Context, node string, groups []string) error {
	err := t.change(ctx, func(s *topology.Status) string {
		left := len(s.Transfers())
		if n, err := s.Topology.Find(node); err == nil {
			left = countGroups(s, func(g *topology.Group, leader string) bool { return g.Pinned == n.ID && leader != n.ID })
		}
		return toGo(left, "lead")
	}, append([]string{"TRANSFER", node}, groups...)...)
	if strings.EqualFold(node, "auto") {
		return t.done(err, "The cluster balances these leads itself.")
	}
	return t.done(err, "%s leads whenever it can, until: hyperkv cluster transfer auto%s", node, shell.More(slices.Concat(groups, t.Flags)...))
}

// Drain takes the leads of a node, and its replicas as far as other nodes can have them.
func (t *Tool) Drain(ctx context.Context, node string) error {
	kept, while := 0, ""
	err := t.change(ctx, func(s *topology.Status) string {
		n, err := s.Topology.Find(node)
		if err != nil {
			return ""
		}
		planned := s.Projected()
		if kept, while = planned.Load(n.ID), ""; downNode(s) != nil {
			while = " while node " + topology.Name(downNode(s).ID) + " is down"
		}
		mayLead := func(id string) bool { return s.Health(id) == topology.Up && !s.Topology.Node(id).Draining }
		left := 0
		for number, g := range s.Topology.Groups {
			if g.Hosts(n.ID) && (!planned.Groups[number].Hosts(n.ID) || !s.KnowsMemory()) || s.Leaders[number] == n.ID && slices.ContainsFunc(g.Replicas, mayLead) {
				left++
			}
		}
		return toGo(left, "group")
	}, forced(t.Force, "DRAIN", node)...)
	if kept > 0 {
		return t.done(err, "%s is drained, but keeps %s: no other node can take more%s.", node, quantity.Of(uint64(kept), "replica"), while)
	}
	return t.done(err, "%s is drained.", node)
}

// Undrain gives a node its share again.
func (t *Tool) Undrain(node string) error {
	_, err := t.ask("DRAIN", node, "UNDO")
	return t.done(err, "%s takes replicas and leads again.", node)
}

// Remove drains a node, which the cluster then forgets.
func (t *Tool) Remove(ctx context.Context, node string) error {
	s, err := t.status()
	if err != nil {
		return err
	}
	n, err := s.FindToRemove(node)
	if err != nil {
		return err
	}
	command := []string{"FORGET", n.ID}
	if t.Force {
		command = []string{"DRAIN", n.ID, "FORGET", "FORCE"}
	}
	namesake := slices.ContainsFunc(s.Topology.Nodes, func(o topology.Node) bool { return o.ID != n.ID && topology.Name(o.ID) == topology.Name(n.ID) })
	other := slices.IndexFunc(s.Topology.Nodes, func(o topology.Node) bool { return o.ID != n.ID && s.Reports[o.ID].Reachable })
	if n.ID == s.Self.ID && other >= 0 { // it will not live to tell
		t.Close()
		if t.conn, err = t.Dial(s.Topology.Nodes[other].ClientAddress(t.TLS)); err != nil {
			return err
		}
	}
	err = t.change(ctx, func(s *topology.Status) string {
		if s.Topology.Node(n.ID) == nil {
			return ""
		}
		return cmp.Or(toGo(countGroups(s, func(g *topology.Group, _ string) bool { return g.Hosts(n.ID) }), "replica"), "all replicas have moved")
	}, command...)
	if namesake {
		return t.done(err, "%s is removed. The other node of that name stays.", n.ID)
	}
	return t.done(err, "%s is removed. It stops by itself, and its data directory is of no more use.", node)
}

// Move gives ranges of slots to a shard, those of one shard after those of the other.
func (t *Tool) Move(ctx context.Context, ranges []slot.Range, to int) error {
	s, err := t.status()
	if err != nil {
		return err
	}
	var moves []topology.Move
	for run, from := range s.Topology.Table().Runs() {
		for _, r := range ranges {
			if part := (slot.Range{First: max(r.First, run.First), Last: min(r.Last, run.Last)}); part.Valid() {
				moves = append(moves, topology.Move{Slots: part, From: from, To: to})
			}
		}
	}
	if err := t.vetMoves(s, moves); err != nil {
		return err
	}
	for _, m := range moves {
		if err := t.change(ctx, func(s *topology.Status) string {
			if s.Topology.Move == nil {
				return ""
			}
			return fmt.Sprintf("moving slots %v from shard %d", m.Slots, m.From)
		}, forced(t.Force, "MOVE", m.Slots.String(), strconv.Itoa(to))...); err != nil {
			return err
		}
	}
	return t.done(nil, "Shard %d has the slots.", to)
}

// vetMoves plays several moves through, so that none is made if a later one would be refused. The node judges each one again.
func (t *Tool) vetMoves(s *topology.Status, moves []topology.Move) error {
	if len(moves) < 2 || s.Topology.Move != nil {
		return nil
	}
	// A move to the slots' own shard changes nothing, but has the node find out which others are up.
	_, err := t.ask("MOVE", moves[0].Slots.String(), strconv.Itoa(moves[0].From))
	if err == nil {
		s, err = t.status()
	}
	if err != nil {
		return err
	}
	before := s.Topology
	for _, m := range moves {
		after := before.Next()
		if err := cmp.Or(after.BeginMove(m.Slots, m.To), s.Vet(before, after, t.Force)); err != nil {
			return err
		}
		if after.Move != nil {
			after.HandOver()
		}
		before, after.Move = after, nil
	}
	return nil
}

func countGroups(s *topology.Status, counts func(g *topology.Group, leader string) bool) (n int) {
	for number, leader := range s.Leaders {
		if counts(&s.Topology.Groups[number], leader) {
			n++
		}
	}
	return n
}

func toGo(count int, noun string) string {
	if count == 0 {
		return ""
	}
	return quantity.Of(uint64(count), noun) + " to go"
}
