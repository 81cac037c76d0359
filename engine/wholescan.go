package engine

import (
	"bytes"
	"errors"
	"time"

	"hyperkv/internal/scancursor"
	"hyperkv/internal/topology"
	"hyperkv/resp"
	"hyperkv/shard"
)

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
		x.handovers, x.checksPages = status.Topology.Handovers, status.CheckLevel(topology.ThirdLevel) == nil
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
