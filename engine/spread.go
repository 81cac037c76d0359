package engine

import (
	"bytes"
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"hyperkv/resp"
	"hyperkv/shard"
)

// Where each shard is a group, a command over the keyspace becomes an errand per group. One that reads covers the
// groups that this node leads, because a client of a cluster asks every node; see showsWholeCluster. One that
// empties covers all: a lead may move while a client goes from node to node.

// spreadPoll is how often such a command looks whether an election is over.
const spreadPoll = 5 * time.Millisecond

// spread sees off such a command, with the pipeline fenced.
func (s *Session) spread(c *Command, args [][]byte) admission {
	e := s.engine
	if c.Is(Write) && c.Merge == MergeNone {
		return s.turnAway(c, notInCluster(c))
	}
	x := spreading{engine: e, caller: s.caller(), command: c, args: s.keepArgs(args)}
	x.whole = c.Is(Write) || e.showsWholeCluster() && !s.visit.speaksCluster
	answer := s.Later(c) // which counts the command
	go func() {
		gathered := resp.Writer{Proto: x.caller.Proto}
		err := x.run(&gathered)
		answer(func(w *resp.Writer) error {
			if err != nil {
				return err
			}
			w.Buf = gathered.Buf
			return nil
		})
	}()
	return diverted
}

type spreading struct {
	engine  *Engine
	caller  Caller
	command *Command
	args    [][]byte
	whole   bool
}

func (x *spreading) run(w *resp.Writer) error {
	groups, err := x.groups()
	switch {
	case err != nil:
		return err
	case x.command.Scope == ScopeCursor:
		return x.turnPage(w, groups)
	case x.command.Merge == MergeNone:
		return x.pick(w, groups)
	}
	parts, err := x.ask(groups...)
	if err != nil {
		return err
	}
	reply := merge(x.command.Merge, parts)
	if x.command.Is(Write) && slices.ContainsFunc(parts, func(p part) bool { return p.reply[0] != reply[0] }) {
		return errPartly(string(bytes.TrimSpace(reply[1:])))
	}
	return w.Raw(reply)
}

func errPartly(why string) error {
	return resp.Error("ERR the command may have run on some shards only: " + why)
}

// groups are those that the command covers, once their elections are over.
func (x *spreading) groups() (groups []int, err error) {
	cluster := x.engine.cluster
	t := cluster.Status().Topology
	switch {
	case t == nil:
		return nil, resp.ErrClusterDown
	case t.Move != nil && x.command.Is(Write):
		return nil, errMovingSlots
	}
	var lost error
	for group := range t.Meta() {
		leader, self, err := cluster.Leader(group)
		for ; leader == nil && err == nil; leader, self, err = cluster.Leader(group) {
			time.Sleep(spreadPoll)
		}
		switch {
		case err != nil && x.needs(group):
			return nil, err
		case err != nil:
			lost = err
		case self || x.whole:
			groups = append(groups, group)
		}
	}
	if lost != nil && !cluster.Status().ServesSome() {
		return nil, lost
	}
	return groups, nil
}

// needs reports whether the command fails for want of a leader in a group. With cluster-require-full-coverage a read
// fails on the node that clients ask for the keys of that group; without, it leaves the group out.
func (x *spreading) needs(group int) bool {
	s := x.engine.cluster.Status()
	return x.command.Is(Write) || x.engine.NeedsFullCoverage() && (x.whole || s.Primary(group) == s.Self.ID)
}

// ask runs the command in some groups.
func (x *spreading) ask(groups ...int) ([]part, error) {
	job := Job{Caller: x.caller}
	for _, group := range groups {
		errand := Errand{Slot: allSlots, Group: group}
		if onlyReads(x.command.Flags) {
			errand.Kind = ErrandRead
		}
		errand.addWords("CLUSTER", "PROXY", "GROUP", strconv.Itoa(group))
		errand.add(x.args...)
		job.Errands = append(job.Errands, errand)
	}
	if err := x.engine.cluster.Proxy(context.Background(), &job); err != nil {
		return nil, errPartly(err.Error())
	}
	parts := make([]part, len(groups))
	for i := range parts {
		parts[i].reply = job.Errands[i].Reply
	}
	return parts, nil
}

// pick answers what the first group in a random order has that has anything.
func (x *spreading) pick(w *resp.Writer, groups []int) error {
	w.Null()
	for _, i := range rand.Perm(len(groups)) {
		parts, err := x.ask(groups[i])
		if err != nil {
			return err
		}
		if !bytes.Equal(parts[0].reply, w.Buf) {
			w.Buf = parts[0].reply
			break
		}
	}
	return nil
}

// turnPage answers a page of SCAN. A shard that is begun is finished, wherever it is led by now.
func (x *spreading) turnPage(w *resp.Writer, groups []int) error {
	cursor, ok := shard.ParseCursor(x.args[1])
	if !ok {
		return resp.ErrInvalidCursor
	}
	var keys []resp.Value
	shards := x.engine.cluster.Status().Topology.Meta()
	for first := true; first || cursor != 0; first = false {
		group, inner := shard.DecodeCursor(cursor)
		if group >= shards || inner == 0 && !slices.Contains(groups, group) {
			cursor = shard.NextCursor(group, 0, shards)
			continue
		}
		if !first && (inner != 0 || len(keys) >= x.pageKeys()) {
			break
		}
		x.args[1] = strconv.AppendUint(nil, cursor, 10)
		parts, err := x.ask(group)
		if err != nil {
			return err
		}
		page, _, _ := resp.ReadValue(parts[0].reply)
		if len(page.Elems) != 2 {
			return w.Raw(parts[0].reply)
		}
		cursor, _ = strconv.ParseUint(page.Elems[0].Text(), 10, 64)
		keys = append(keys, page.Elems[1].Elems...)
	}
	w.Array(2)
	w.BulkString(strconv.FormatUint(cursor, 10))
	w.Array(len(keys))
	for _, key := range keys {
		w.BulkString(key.Text())
	}
	return nil
}

// pageKeys is the COUNT of a SCAN whose options a leader has accepted.
func (x *spreading) pageKeys() int {
	o, _ := shard.ParseScan(x.args[2:], func(other [][]byte) (int, error) { return min(len(other), 2), nil })
	return o.Count
}
