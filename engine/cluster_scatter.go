package engine

import (
	"bytes"
	"context"
	"errors"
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

	// Of a read over the whole cluster. position is that of the session's last page of SCAN, and then of this one.
	position    scanPosition
	handovers   uint64
	checksPages bool // leaders are to refuse a read under other handovers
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
	cursor = scancursor.Shorten(cursor)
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

// A SCAN over the whole cluster visits one group after the other, so it would miss the keys of slots that move to a group
// which it has visited. Therefore all pages of a scan are read under one table of slots:
//
//  1. The topology counts the handovers of slots, and the cursor carries a stamp of that count.
//  2. If the stamp is not that of the node's count, the scan restarts at the first group. That only repeats keys.
//  3. The node tells each leader its count, with CLUSTER PROXY PAGE. A leader with another count refuses the page, and the
//     node tries again from step 2: one of the two will soon hear of the handover.
//
// KEYS and DBSIZE over the whole cluster are read as one page, by step 3.
//
// The stamp lies in bits 45 to 47, which a database's cursor leaves free. More bits would break clients that read cursors
// as floating-point numbers. So the stamp repeats after stampCount handovers, and a session also keeps the exact count for
// its last cursor.

const (
	stampShift = 45
	stampCount = 7 // 0 is for a cursor without a stamp
	stampMask  = stampCount << stampShift
)

func stampOf(handovers uint64) uint64 { return (1 + handovers%stampCount) << stampShift }

// A scanPosition is a cursor that a client was given, and the count of handovers under which its page was read.
type scanPosition struct{ cursor, handovers uint64 }

// continuation is step 2. It returns the cursor, without a stamp, at which the scan of a client's cursor goes on.
func (last scanPosition) continuation(cursor, handovers uint64) uint64 {
	stamp := cursor & stampMask
	if stamp != 0 && (stamp != stampOf(handovers) || cursor == last.cursor && handovers != last.handovers) {
		return 0
	}
	return cursor &^ stampMask
}

// pageRefusal is the reply of a leader that refuses a page. No client sees it.
var pageRefusal = []byte("-HANDOVER The slots have changed\r\n")

var errPageRefused = errors.New("the table of slots is changing")

// scan answers a page of SCAN.
func (x *scatterGather) scan(w *resp.Writer) error {
	cursor, ok := shard.ParseCursor(x.args[1])
	if !ok {
		return resp.ErrInvalidCursor
	}
	cursor = scancursor.Lengthen(cursor)
	return x.underOneTable(func(t *topology.Topology, groups []int) error {
		if !x.whole {
			return x.turnPage(w, cursor&^stampMask, 0, groups, t.Meta())
		}
		return x.turnPage(w, x.position.continuation(cursor, t.Handovers), stampOf(t.Handovers), groups, t.Meta())
	})
}

// A tableRead asks the groups that a command covers under a topology. It returns errPageRefused if a leader has other slots.
type tableRead func(t *topology.Topology, groups []int) error

// underOneTable repeats a read until the node and all leaders have had the same table of slots.
func (x *scatterGather) underOneTable(read tableRead) error {
	for began := quietMillis(); quietMillis()-began <= stallMillisMax; time.Sleep(electionPoll) {
		if err := x.tryRead(read); err != errPageRefused {
			return err
		}
	}
	return errMovingSlots
}

// tryRead reads under the node's present table of slots.
func (x *scatterGather) tryRead(read tableRead) error {
	status := x.engine.cluster.Status()
	groups, err := x.groups()
	switch {
	case err != nil:
		return err
	case status.Topology == nil:
		return resp.ErrClusterDown
	case status.Topology.Handovers != x.engine.Shards.Router.Layout().Handovers: // the groups may be those of another table
		return errPageRefused
	}
	if x.whole {
		x.handovers, x.checksPages = status.Topology.Handovers, true
	}
	return read(status.Topology, groups)
}

func isPageRefusal(reply []byte) bool { return bytes.Equal(reply, pageRefusal) }

// ExpectPage is CLUSTER PROXY PAGE: the next command over the keyspace is to be read under so many handovers.
func (c *Context) ExpectPage(handovers uint64) { c.Session.cluster.proxy.pageHandovers = &handovers }

// refusePage is the leader's part of step 3, for a command over the keyspace that has entered a tenure. It reports whether it
// has answered the command.
//
// The layout is the node's, because only the two groups of a move begin new tenures. Slots that are sealed, and still the
// group's own by that layout, may have been handed over and deleted under a previous leader.
func (cs *clusterSession) refusePage(t *Tenure) bool {
	expected, layout := cs.proxy.pageHandovers, cs.engine.Shards.Router.Layout()
	if expected == nil || *expected == layout.Handovers && (t.Sealed == nil || layout.GroupOf(t.Sealed.First) != t.Group) {
		return false
	}
	s := cs.session
	w := s.here()
	w.Raw(pageRefusal)
	s.keepHere(&w, s.takeDrop())
	return true
}
