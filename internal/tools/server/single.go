package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"hyperkv/engine"
	"hyperkv/engine/durable"
	"hyperkv/engine/linking"
	"hyperkv/engine/merging"
	"hyperkv/engine/replicated"
	"hyperkv/internal/config"
	"hyperkv/shard"
)

// single is the keeping of a server that is no node of a cluster.
type single struct {
	*durable.Data
	engine      *engine.Engine
	replication *replicator
	ready       *atomic.Bool  // of the server
	site        *linking.Site // nil unless the server is one
	// committing is held for reading by the site while it commits.
	committing sync.RWMutex
}

func (s *Server) openSingle(o engine.Options) (err error) {
	if _, _, follows := configuredPrimary(o.Params); follows && o.Params.Int("site_id") != 0 {
		return config.Invalid(errors.New("replicaof: a site copies no other server: give its replicas no site_id"))
	}
	if err := replicated.RequireOwnLogin(o.Config, o.Log); err != nil {
		return err
	}
	if s.engine, err = engine.New(o); err != nil {
		return config.Invalid(err)
	}
	k := &single{engine: s.engine, ready: &s.ready}
	rounds := func(stop <-chan struct{}) {
		k.committing.Lock()
		defer k.committing.Unlock()
		s.awaitLoops(stop)
	}
	data := durable.New(s.engine, durable.Options{Config: o.Config, Families: o.Families, Log: o.Log, By: "serve",
		Lost: exitOnLostLog(o.Log), Committed: s.wakeLoops, Rounds: rounds})
	if err := data.Prepare(); err != nil {
		s.engine.Close()
		return err
	}
	k.Data, k.replication, s.keeping = data, startReplication(s.engine, data, o.Config, s.certificates, o.Log), k
	if k.site, err = linking.Open(s.engine, linking.Options{ClientTLS: s.certificates.client, ServerTLS: s.certificates.server}); err != nil {
		return errors.Join(err, k.close())
	}
	s.engine.BeginLoading(data.Size())
	return nil
}

func (s *single) Ready() error {
	if !s.ready.Load() {
		return nil // Started tells
	}
	if err := s.Unwritable(); err != nil || s.site == nil {
		return cmp.Or(err, s.hasFirstCopy())
	}
	return s.site.Ready()
}

// hasFirstCopy keeps a load balancer from an empty replica. Like a site, a replica that reaches nobody is ready.
func (s *single) hasFirstCopy() error {
	r := s.engine.ReplicationState()
	reachesPrimary := r.DownCause == "" || r.Link == "handshake" || r.Link == "sync"
	if r.Replica && r.Link != "connected" && r.DownSince.IsZero() && reachesPrimary && !s.hasKeys() {
		return errors.New("the replica awaits its first copy of the data")
	}
	return nil
}

func (s *single) hasKeys() bool {
	return slices.ContainsFunc(s.engine.Stats().Databases, func(db shard.DatabaseStats) bool { return db.Keys > 0 })
}

func (s *single) hasLedger() (has bool) {
	for _, sh := range s.engine.Shards.Shards {
		sh.Do(func() { has = has || sh.HasLedger() })
	}
	return has
}

func (*single) Withdraw(context.Context) {}

func (s *single) WriteMetrics(w io.Writer) {
	if s.site != nil {
		s.site.WriteMetrics(w)
	}
}

// beginSite lets all shards write their ledgers, before anything changes.
func (s *single) beginSite() error {
	converts := s.hasKeys() && !s.hasLedger()
	if err := s.engine.Config().RefusalOfSiteCopy(); err != nil && converts && s.engine.IsSiteCopy.Load() {
		return err
	}
	s.engine.IsSiteCopy.Store(false)
	shards := s.engine.Shards.Shards
	errs := make([]error, len(shards))
	var all sync.WaitGroup
	for i, sh := range shards {
		all.Go(func() { sh.DoLong(func() { _, errs[i] = s.site.Begin(sh, merging.PartitionsOf(sh), s.commitSite) }) })
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil || !converts {
		return err
	}
	return s.keepConversion()
}

// keepConversion saves the new ledger where no AOF has it. Otherwise the next start would take the same keys for new writes again.
func (s *single) keepConversion() error {
	durability := s.engine.Durability()
	if !s.Keeps() || durability.Logged() {
		return nil
	}
	over, err := durability.Snapshot(engine.SnapshotRewrite, false)
	if err == nil {
		err = <-over
	}
	if err != nil {
		return fmt.Errorf("save the CRDT metadata of the new site: %w", err)
	}
	return nil
}

func (s *single) commitSite(context.Context) error {
	s.committing.RLock()
	defer s.committing.RUnlock()
	if s.Commit(true) != durable.Now {
		return errors.New("the log cannot be written")
	}
	return nil
}

func (s *single) load(ctx context.Context) error {
	// Nothing expires before the history of replication goes on: what expires is a part of
	// that, or, on a replica, the business of its primary.
	held := &s.engine.Shards.ExpiryHeld
	held.Add(1)
	saved := s.replication.takeSavedState()
	err := s.Start(ctx)
	connect := func() {}
	if err == nil && s.site != nil {
		err = s.beginSite()
	}
	if err == nil {
		if s.replication.resumeDivergence() {
			s.replication.continueHistory(saved)
		}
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

func (s *single) leave(ctx context.Context) {
	if s.site != nil {
		s.site.Leave(ctx)
	}
	s.replication.awaitReplicas(ctx)
}

func (s *single) close() error {
	if s.site != nil {
		s.site.Close()
	}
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
