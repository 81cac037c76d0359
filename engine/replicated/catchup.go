package replicated

import (
	"context"
	"errors"
	"time"

	"hyperkv/cluster/node"
	"hyperkv/engine/internal/indexes"
	"hyperkv/internal/topology"
)

const (
	catchUpPoll = 50 * time.Millisecond
	// lonePatience is how long a node that has loaded its snapshots looks for a majority. stalledPatience is how long a node
	// with a majority waits without progress. Both are extended by election timeouts.
	lonePatience    = time.Second
	stalledPatience = 20 * time.Second
)

var errIndexing = errors.New("the node is building its search indexes")

func (d *Dataset) isIndexing() bool {
	catalog := indexes.Of(d.engine.Shards)
	return catalog != nil && catalog.Totals().IsFilling
}

// AwaitCaughtUp returns nil once a node that has just started is Ready, so that the next node may be restarted. It waits for as
// long as the node's replicas make progress, but not for nodes that are down, which may be started only after this one. Then it
// returns why the node is not Ready.
func (d *Dataset) AwaitCaughtUp(ctx context.Context) error {
	progress := catchUpProgress{}
	for progressed := time.Now(); ; {
		err := d.Ready()
		if err == nil {
			return nil
		}
		s, patience := d.Status(), lonePatience+d.node.Timeout()
		if progress.advances(s) || d.node.Restoring() || err == errIndexing {
			progressed = time.Now()
		}
		if s.ReachesMajority() {
			patience = stalledPatience + undecidedTimeouts*d.node.Timeout()
		}
		if time.Since(progressed) > patience || !node.Pause(ctx, catchUpPoll, nil) {
			return err
		}
	}
}

// catchUpProgress has, by group, the last entry that the node's replica has applied, and the first commit index that the node has
// heard of a leader. Entries beyond that target are no progress, or clients' writes would keep a node waiting for ever.
type catchUpProgress map[int]struct{ applied, target uint64 }

func (p catchUpProgress) advances(s *topology.Status) (advanced bool) {
	for group, leader := range s.Leaders {
		at, applied := p[group], s.Replica(s.Self.ID, group).Applied
		if committed := s.Replica(leader, group).Committed; at.target == 0 && committed > at.applied {
			at.target = committed
		}
		if applied > at.applied && (at.target == 0 || at.applied < at.target) {
			at.applied, advanced = applied, true
		}
		p[group] = at
	}
	return advanced
}
