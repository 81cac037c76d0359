package group

import (
	"sync/atomic"
	"time"
)

// A remote is what the replicas of a node know together of another node. Safe for concurrent use.
type remote struct {
	underWay atomic.Int64 // bytes of calls that have not returned
	// latency is the moving average of how long the node takes to accept entries, in nanoseconds.
	latency atomic.Int64

	flushed    signal
	isFlushDue atomic.Bool
}

// latencySamples is about how many requests the average covers.
const latencySamples = 16

func (n *Node) remote(id string) *remote {
	r, known := n.remotes.Load(id)
	if !known {
		r, _ = n.remotes.LoadOrStore(id, new(remote))
	}
	return r.(*remote)
}

func (r *remote) noteLatency(took time.Duration) {
	average := r.latency.Load()
	r.latency.CompareAndSwap(average, average+(int64(took)-average)/latencySamples)
}

// nextFlush returns a channel that is closed within deferralMax, for all groups at once, so that their requests share a write.
func (r *remote) nextFlush() <-chan struct{} {
	flushed := r.flushed.next()
	if !r.isFlushDue.Swap(true) {
		time.AfterFunc(deferralMax, func() {
			r.isFlushDue.Store(false)
			r.flushed.raise()
		})
	}
	return flushed
}
