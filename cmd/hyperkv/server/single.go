package server

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"sync/atomic"

	"hyperkv/engine"
	"hyperkv/engine/durable"
)

// single is the keeping of a server that is no node of a cluster.
type single struct {
	*durable.Data
	engine      *engine.Engine
	replication *replicator
	ready       *atomic.Bool // of the server
}

func (s *Server) openSingle(o engine.Options) (err error) {
	if s.engine, err = engine.New(o); err != nil {
		return err
	}
	data := durable.New(s.engine, durable.Options{Config: o.Config, Families: o.Families, Log: o.Log, By: "serve",
		Lost: exitOnLostLog(o.Log), Committed: s.wakeLoops, Rounds: s.awaitLoops})
	if err := data.Prepare(); err != nil {
		s.engine.Close()
		return err
	}
	s.keeping = &single{data, s.engine, startReplication(s.engine, data, o.Config, s.certificates, o.Log), &s.ready}
	s.engine.BeginLoading(data.Size())
	return nil
}

func (*single) Ready() error           { return nil }
func (*single) WriteMetrics(io.Writer) {}

func (s *single) load(ctx context.Context) error {
	// Nothing expires before the history of replication goes on: what expires is a part of
	// that, or, on a replica, the business of its primary.
	held := &s.engine.Shards.ExpiryHeld
	held.Add(1)
	saved := s.replication.takeSavedState()
	err := s.Start(ctx)
	connect := func() {}
	if err == nil {
		s.replication.continueHistory(saved)
		connect = s.replication.followConfiguredPrimary() // before clients can ask for another role
	}
	held.Add(-1)
	s.engine.Shards.ClockChanged()
	if err == nil {
		s.engine.EndLoading()
		s.ready.Store(true)
		connect()
	}
	return err
}

func (s *single) leave(ctx context.Context) { s.replication.awaitReplicas(ctx) }

func (s *single) close() error {
	s.replication.close()
	err := s.Settle()
	s.engine.Close()
	err = errors.Join(err, s.replication.closeLog())
	return errors.Join(err, s.Close())
}

// exitOnLostLog ends the process when what was to be kept may be lost: those who wait for a
// reply learn that there is none, and nobody reads what may not be there after the next start.
func exitOnLostLog(log *slog.Logger) func(error) {
	return func(err error) {
		log.Error("stopping at once: aof_fsync_policy is always, and the log cannot be written", "err", err)
		os.Exit(1)
	}
}
