package engine

import (
	"context"
	"sync/atomic"
	"time"

	"hyperkv/resp"
)

// waitInCluster is WAIT, or with synced WAITAOF, for so many copies of all that was written so far. One of them
// counts as the local one. False says that the command has to be parsed again.
func (s *Session) waitInCluster(c *Command, timeout time.Duration, synced bool, wanted int64, answer func(*resp.Writer, counts)) bool {
	cluster := s.engine.cluster
	if s.holdsReplies() {
		s.park(cluster.changes.Load())
		return false
	}
	var copies atomic.Int64
	copies.Store(s.engine.certainCopies(synced))
	reply := func(w *resp.Writer) { answer(w, countsOf(copies.Load())) }
	if copies.Load() >= wanted {
		s.Later(c)(func(w *resp.Writer) error { reply(w); return nil })
		return true
	}
	ctx, cancel := context.WithCancel(context.Background())
	wake := s.Block(timeout, reply, cancel)
	go cluster.Replicated(ctx, synced, func(found int) {
		if copies.Store(max(copies.Load(), int64(found))); copies.Load() >= wanted {
			wake()
		}
	})
	return true
}

// certainCopies is how many there are of whatever was acknowledged.
func (e *Engine) certainCopies(synced bool) int64 {
	if synced { // each node syncs as its own settings say
		return 0
	}
	copies := e.config.ReplicationFactor
	if !e.cluster.hadAllCopies.Load() { // a cluster that began with one node may still have fewer voters
		copies = e.cluster.Status().ReadyCopies()
		if copies == e.config.ReplicationFactor {
			e.cluster.hadAllCopies.Store(true)
		}
	}
	return int64(copies/2 + 1)
}

func countsOf(copies int64) counts { return counts{local: copies > 0, replicas: int(max(copies-1, 0))} }
