package node

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"hyperkv/cluster/group"
	"hyperkv/internal/topology"
)

const (
	// changePatience is how long a change of the topology may take, and changePoll how often it is looked after.
	changePatience = 10 * time.Second
	changePoll     = 5 * time.Millisecond
)

// Change has the cluster agree on a change of its newest topology, and returns when this node has adopted it.
// change is given a copy, any number of times, and may find done what it has asked for before. After an error that is
// not its own, the change may still come about.
func (n *Node) Change(ctx context.Context, change func(*topology.Topology) error) error {
	ctx, cancel := context.WithTimeout(ctx, changePatience)
	defer cancel()
	var reached verdict
	var trouble error
	for ok := true; ok; ok = Pause(ctx, changePoll, nil) && n.ctx.Err() == nil {
		t := n.Topology()
		switch {
		case t == nil:
			return n.errWaiting()
		case t.Epoch < reached.Epoch:
			continue
		case reached.Taken:
			return nil
		}
		next := t.Next()
		refused := change(next)
		if refused == nil && next.Level > t.Level { // a node that was rolled back a moment ago still has its newer card
			s := n.Status()
			s.Topology.Nodes = next.Nodes // without those that a recovery drops
			refused = s.CheckLevel(next.Level)
		}
		same := refused != nil || next.SameBesideShared(t) && topology.ChangedKeys(t.Shared, next.Shared) == nil
		if same {
			next = nil // but is t the newest?
		}
		if reached, trouble = n.propose(ctx, t, next); trouble == nil && same && reached.Epoch == t.Epoch {
			return refused
		}
	}
	return fmt.Errorf("the cluster has not confirmed the change: %w", cmp.Or(trouble, ctx.Err(), n.ctx.Err()))
}

// A verdict is what the leader of the meta group says to a proposal.
type verdict struct {
	Epoch uint64 `json:"epoch"` // of the newest topology
	Taken bool   `json:"taken"`
}

// propose only asks if next is nil.
func (n *Node) propose(ctx context.Context, t, next *topology.Topology) (verdict, error) {
	leader := n.leaderOf(t, t.Meta())
	if leader == "" {
		return verdict{}, errors.New("no majority of the nodes that keep the topology is in reach")
	}
	ctx, cancel := context.WithTimeout(ctx, changePatience/3)
	defer cancel()
	var proposal json.RawMessage
	if next != nil {
		proposal = next.EncodeOn(t)
	}
	return Ask[verdict](ctx, n, leader, "propose", proposal)
}

// offer takes note of a topology that is committed.
func (n *Node) offer(t *topology.Topology) {
	for {
		old := n.offered.Load()
		if old != nil && (old.ID != t.ID || old.Epoch >= t.Epoch || !t.Lineage().Continues(old.Lineage())) || old == nil && t.Node(n.id) == nil {
			return
		}
		if n.offered.CompareAndSwap(old, t) {
			n.recent[t.Epoch%recentMax].Store(t)
			ring(n.wake)
			return
		}
	}
}

// recentMax is how many topologies a node keeps as bases of deltas. A node that is further behind is sent a whole topology.
const recentMax = 8

// bases are the committed topologies on which the node can read and write deltas. Some are nil.
func (n *Node) bases() []*topology.Topology {
	bases := []*topology.Topology{n.Topology()}
	for i := range n.recent {
		bases = append(bases, n.recent[i].Load())
	}
	return bases
}

// encodeFor encodes a topology for the sender of a hello.
func (n *Node) encodeFor(h *hello, t *topology.Topology) []byte {
	for _, base := range n.bases() {
		if base != nil && base.Epoch == h.Report.Epoch && slices.Equal(base.Lineage(), h.Lineage) {
			return t.EncodeOn(base)
		}
	}
	return t.Encode()
}

func (n *Node) answerTopology(_ context.Context, _ string, text []byte) ([]byte, error) {
	t, err := topology.DecodeOn(text, n.bases()...)
	if err == nil {
		n.offer(t)
	}
	return nil, err
}

// meta is the group.State of the meta group. Its effects are topologies, one in a line, each whole or a delta on the one
// before it. The first of a log, and a snapshot, are whole. Safe for concurrent use.
type meta struct {
	node    *Node
	applied *topology.Topology // the last that is committed, or nil; owned by the goroutine that applies

	mu    sync.Mutex
	lead  *group.Leadership
	last  *topology.Topology // nil for that of the founding, or of the recovery with which the log begins
	epoch uint64
}

func (m *meta) answerProposal(ctx context.Context, _ string, text []byte) ([]byte, error) {
	var next *topology.Topology
	if string(text) != "null" {
		var err error
		// Without its base, the proposal is on an older topology than the newest, which the verdict says.
		if next, err = topology.DecodeOn(text, m.node.bases()...); err != nil && !errors.Is(err, topology.ErrNoBase) {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, changePatience)
	defer cancel()
	lead, v := m.record(next)
	if lead == nil || lead.Await(ctx, lead.Read(group.ReadQuorum)) != group.Kept {
		return nil, group.ErrNotLeader
	}
	return json.Marshal(v)
}

func (m *meta) record(next *topology.Topology) (*group.Leadership, verdict) {
	m.mu.Lock()
	defer m.mu.Unlock()
	taken := m.lead != nil && next != nil && next.Epoch == m.epoch+1 && next.ID == m.node.offered.Load().ID
	if taken {
		m.lead.Record(0, 0, append(next.EncodeOn(m.last), '\n'))
		m.last, m.epoch = next, next.Epoch
	}
	return m.lead, verdict{m.epoch, taken}
}

func (m *meta) Lead(l *group.Leadership) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lead = l
}

func (m *meta) Follow() { m.Lead(nil) }

func (m *meta) Apply(b group.Batch) error {
	for text := range bytes.Lines(b.Effects) {
		t, err := topology.DecodeOn(text, m.applied)
		if err != nil {
			return err
		}
		m.applied = t
		if m.node.offer(t); !b.Own {
			m.set(t, t.Epoch)
		}
	}
	return nil
}

func (m *meta) set(last *topology.Topology, epoch uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.last, m.epoch = last, epoch
}

func (m *meta) Cut(atCut func()) func(io.Writer) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	atCut()
	last := m.last
	return func(w io.Writer) (err error) {
		if last != nil {
			_, err = w.Write(append(last.Encode(), '\n'))
		}
		return err
	}
}

func (m *meta) Load(snapshot io.Reader) error {
	m.applied = nil
	if m.set(nil, m.node.offered.Load().MetaEpoch()); snapshot == nil {
		return nil
	}
	text, err := io.ReadAll(snapshot)
	if err != nil {
		return err
	}
	return m.Apply(group.Batch{Effects: text})
}
