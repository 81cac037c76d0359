package engine

import (
	"bytes"
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"hyperkv/internal/scancursor"
	"hyperkv/internal/topology"
	"hyperkv/resp"
	"hyperkv/shard"
)

// Where each shard is a group, a command over the keyspace is scattered: it is forwarded to each group, and the replies are
// gathered. A read covers the groups that this node leads, because a client of a cluster asks every node; see showsWholeCluster.
// A flush covers all groups: leadership may move while a client goes from node to node.

// electionPoll is how often such a command looks whether an election is over.
const electionPoll = 5 * time.Millisecond

// scatter starts such a command, with the pipeline fenced.
func (cs *clusterSession) scatter(c *Command, args [][]byte) outcome {
	s, e := cs.session, cs.engine
	if c.Is(Write) && c.Merge == MergeNone {
		return cs.reject(c, notInCluster(c))
	}
	x := scatterGather{engine: e, caller: cs.caller(), command: c, args: s.input.keepArgs(args)}
	x.whole = c.Is(Write) || e.showsWholeCluster() && !cs.clusterAware
	x.position = cs.lastScan
	answer := s.Later(c) // which counts the command
	go func() {
		gathered := resp.Writer{Proto: x.caller.Proto}
		err := x.run(&gathered)
		answer(func(w *resp.Writer) error {
			if err != nil {
				return err
			}
			w.Buf, cs.lastScan = gathered.Buf, x.position
			return nil
		})
	}()
	return commandDone
}

// A scatterGather is such a command under way. Owned by its goroutine.
type scatterGather struct {
	engine  *Engine
	caller  Caller
	command *Command
	args    [][]byte
	whole   bool

	// Of a read over the whole cluster; see wholescan.go. position is that of the session's last page of SCAN, and then of this one.
	position    scanPosition
	handovers   uint64
	checksPages bool // all nodes know CLUSTER PROXY PAGE
}

func (x *scatterGather) run(w *resp.Writer) error {
	if x.command.Scope == ScopeCursor {
		return x.scan(w)
	}
	if x.whole && !x.command.Is(Write) && x.command.Merge != MergeNone {
		return x.underOneTable(func(_ *topology.Topology, groups []int) error { return x.gather(w, groups) })
	}
	groups, err := x.groups()
	switch {
	case err != nil:
		return err
	case x.command.Merge == MergeNone:
		return x.pick(w, groups)
	}
	return x.gather(w, groups)
}

// gather runs the command in the groups, and merges their replies.
func (x *scatterGather) gather(w *resp.Writer, groups []int) error {
	parts, err := x.ask(groups...)
	if err != nil {
		return err
	}
	reply := merge(x.command.Merge, parts)
	if x.command.Is(Write) && slices.ContainsFunc(parts, func(p part) bool { return p.reply[0] != reply[0] }) {
		return errPartly(string(bytes.TrimSpace(reply[1:])))
	}
	if reply[0] != '-' {
		if err := x.dropIndexes(); err != nil {
			return err
		}
	}
	return w.Raw(reply)
}

func errPartly(why string) error {
	return resp.Error("ERR the command may have run on some shards only: " + why)
}

// groups are those that the command covers, once their elections are over.
func (x *scatterGather) groups() (groups []int, err error) {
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
		if leader == nil && t.Idle(group) { // with a leader it is asked, since a newer topology may give it slots
			continue
		}
		for ; leader == nil && err == nil; leader, self, err = cluster.Leader(group) {
			time.Sleep(electionPoll)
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
func (x *scatterGather) needs(group int) bool {
	s := x.engine.cluster.Status()
	return x.command.Is(Write) || x.engine.NeedsFullCoverage() && (x.whole || s.Primary(group) == s.Self.ID)
}

// ask runs the command in some groups.
func (x *scatterGather) ask(groups ...int) ([]part, error) {
	job := Job{Caller: x.caller}
	for _, group := range groups {
		errand := Errand{Slot: allSlots, Group: group}
		if onlyReads(x.command.Flags) {
			errand.Kind = ErrandRead
		}
		errand.addWords("CLUSTER", "PROXY", "GROUP", strconv.Itoa(group))
		if x.checksPages {
			errand.addWords("CLUSTER", "PROXY", "PAGE", strconv.FormatUint(x.handovers, 10))
		}
		errand.add(x.args...)
		job.Errands = append(job.Errands, errand)
	}
	if err := x.engine.cluster.Proxy(context.Background(), &job); err != nil {
		return nil, errPartly(err.Error())
	}
	parts := make([]part, len(groups))
	for i := range parts {
		if parts[i].reply = job.Errands[i].Reply; isPageRefusal(parts[i].reply) {
			return nil, errPageRefused
		}
	}
	return parts, nil
}

// pick answers what the first group in a random order has that has anything.
func (x *scatterGather) pick(w *resp.Writer, groups []int) error {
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

// turnPage answers a page of SCAN, and adds the stamp to a cursor that goes on. A shard that is begun is finished, wherever it is led
// by now.
func (x *scatterGather) turnPage(w *resp.Writer, cursor, stamp uint64, groups []int, shards int) error {
	var keys []resp.Value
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
	if cursor != 0 {
		cursor |= stamp
	}
	// The next page of a whole scan may go to any node, and an older node would misread a short cursor.
	if !x.whole || x.checksPages {
		cursor = scancursor.Shorten(cursor)
	}
	x.position = scanPosition{scancursor.Lengthen(cursor), x.handovers}
	w.Array(2)
	w.BulkString(strconv.FormatUint(cursor, 10))
	w.Array(len(keys))
	for _, key := range keys {
		w.BulkString(key.Text())
	}
	return nil
}

// pageKeys is the COUNT of a SCAN whose options a leader has accepted.
func (x *scatterGather) pageKeys() int {
	o, _ := shard.ParseScan(x.args[2:], func(other [][]byte) (int, error) { return min(len(other), 2), nil })
	return o.Count
}
