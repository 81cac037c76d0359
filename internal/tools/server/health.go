package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"hyperkv/engine"
	"hyperkv/internal/clock"
	"hyperkv/netio/admin"
)

var _ admin.Source = (*Server)(nil)

// loopStalledAfter is how long a loop may go without a tick before the process
// counts as dead.
const loopStalledAfter = 10 * time.Second

// Live implements admin.Source: every event loop turns.
func (s *Server) Live() error {
	for i, l := range s.eventLoops() {
		if quiet := time.Duration(clock.Monotonic() - l.lastTick.Load()); quiet > loopStalledAfter {
			return fmt.Errorf("event loop %d has not turned for %s", i, quiet.Round(time.Second))
		}
	}
	return nil
}

// Ready implements admin.Source.
func (s *Server) Ready() error {
	if s.withdrawn.Load() {
		return errors.New("about to stop")
	}
	return cmp.Or(s.Started(), s.engine.Stalled(), s.keeping.Ready(), notDiverged(s.engine))
}

// Started implements admin.Source.
func (s *Server) Started() error {
	if !s.ready.Load() {
		return errors.New("loading or stopping")
	}
	if _, loading := s.engine.Loading(); loading {
		return errors.New("loading a dataset")
	}
	return nil
}

// WriteMetrics implements admin.Source.
func (s *Server) WriteMetrics(w io.Writer) {
	s.engine.WriteMetrics(w)
	rings := s.net.RingCounts()
	fmt.Fprintln(w, engine.IntroduceMetric(w, "uring_reads_total", "Reads from clients by io_uring."), rings.Reads)
	fmt.Fprintln(w, engine.IntroduceMetric(w, "uring_rings_lost_total", "Rings that had to be given up."), rings.Lost)
	s.keeping.WriteMetrics(w)
}

// Answer asks every event loop and every shard, which is all that clients need, for a sign of
// life. What it returns is closed when all have given one.
func (s *Server) Answer() <-chan struct{} {
	var all sync.WaitGroup
	for _, l := range s.eventLoops() {
		all.Add(1)
		l.Post(all.Done)
	}
	for _, sh := range s.engine.Shards.Shards {
		all.Go(func() { sh.Do(func() {}) })
	}
	answered := make(chan struct{})
	go func() {
		all.Wait()
		close(answered)
	}()
	return answered
}

// AnswerWhileStopping is Answer for the shards alone, which outlive the event loops. It may be called during Shutdown.
func (s *Server) AnswerWhileStopping() <-chan struct{} { return s.engine.ShardsAnswer() }

// AwaitCaughtUp follows Loaded. A cluster node loads its data in the background: see replicated.Dataset.AwaitCaughtUp.
func (s *Server) AwaitCaughtUp(ctx context.Context) error {
	if node, clustered := s.keeping.(*clusterNode); clustered {
		return node.AwaitCaughtUp(ctx)
	}
	return nil
}
