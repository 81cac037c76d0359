package replicated

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"hyperkv/cluster/node"
	"hyperkv/engine"
	"hyperkv/engine/internal/indexes"
	"hyperkv/engine/internal/proxy"
	"hyperkv/engine/internal/storage"
	"hyperkv/engine/linking"
	"hyperkv/internal/clock"
	"hyperkv/internal/config"
	"hyperkv/internal/topology"
	"hyperkv/persist/datadir"
	"hyperkv/shard"
)

// Options are what a Dataset needs beside its engine.
type Options struct {
	Config *config.Config
	Params *config.Params
	Log    *slog.Logger
	// Families are those of the engine.
	Families []engine.Family
	// ClientTLS and ServerTLS are how it is spoken at present, where the settings ask for it.
	ClientTLS, ServerTLS func() *tls.Config
}

// A Dataset is one node's part of the data of a cluster. Its life is Open, Start, HandOver and Close; in between it
// is safe for concurrent use.
type Dataset struct {
	o         Options
	log       *slog.Logger
	files     *files
	listeners []net.Listener
	node      *node.Node
	shards    int
	secure    bool // tls_cluster, as it was at the start
	clock     nodeClock

	engine    *engine.Engine
	proxy     *proxy.Proxy
	site      *linking.Site // nil unless the node has a site_id
	sharing   sharing
	scripts   scripts
	errands   errands
	courier   courier
	saver     saver
	topology  atomic.Pointer[topology.Topology]
	states    []*state   // by group, also for groups that a reshard may add; there once topology is
	recorders []recorder // by shard
	backups   sync.Map   // *backup by number, while this node takes it
	holds     sync.Map   // *markHold by number, while this node holds its proposals for a mark
	streamer  atomic.Pointer[Streamer]
	primary   atomic.Pointer[string] // see SetPrimary
	logBudget logBudget
	takesIn   atomic.Bool // from BeginIntake to EndIntake
	tookIn    atomic.Bool // likewise, once the cluster has agreed
	caughtUp  atomic.Bool // at some time since the start: an election does not make all nodes unready at once

	backend        *storage.Backend // nil without a storage_backend
	backendStarted sync.Once        // see awaitBackend
	backendErr     error
	heavyBatch     sync.Mutex // held while a group applies a heavy batch; see heavybatch.go

	changed chan struct{} // wakes watchListing

	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	failure atomic.Pointer[error]

	restarts atomic.Bool // see restartForRoom

	sentinelClients atomic.Pointer[func(netip.Addr) bool] // see SetSentinelClients
	clusterHosts    clusterHosts
}

// undecidedTimeouts is for how many election timeouts a reply waits for a lead that has ended.
const undecidedTimeouts = 4

// Open takes the data directory and the cluster's port, and finds out how many shards the engine needs.
func Open(o Options) (_ *Dataset, err error) {
	d := &Dataset{o: o, log: o.Log, secure: o.Params.Bool("tls-cluster"), changed: make(chan struct{}, 1)}
	if err := o.Config.CheckSentinel(); err != nil { // before a cluster is bootstrapped that could never have the port
		return nil, config.Invalid(err)
	}
	card, err := cardOf(o)
	if err != nil {
		return nil, err
	}
	if d.files, err = openFiles(o.Config, o.Params.Int("auto-aof-rewrite-min-size"), o.Log); err != nil {
		return nil, err
	}
	d.ctx, d.cancel = context.WithCancel(context.Background())
	d.node = node.New(d.nodeOptions(card))
	if err = d.requireSiteID(); err == nil {
		err = d.leaveLoneCluster(card)
	}
	if err == nil {
		d.shards, err = d.node.Probe()
	}
	if err == nil {
		// A setting above the cluster's number makes room for the groups that a reshard is going to add.
		d.shards = cmp.Or(max(d.shards, int(o.Params.Int("cluster_shards")), d.files.room), defaultShards)
		err = d.listen()
	}
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// Shards is how many the engine is to have.
func (d *Dataset) Shards() int { return d.shards }

// Clock is the one that the engine is to have.
func (d *Dataset) Clock() clock.Clock { return &d.clock }

// Start makes the engine a node, before it has clients. Its replicas are loaded in the background.
func (d *Dataset) Start(e *engine.Engine) (err error) {
	d.beginLogBudget()
	if err := d.openBackend(e); err != nil {
		return err
	}
	if d.site, err = linking.Open(e, linking.Options{ClientTLS: d.o.ClientTLS, ServerTLS: d.o.ServerTLS, ClusterID: d.clusterID, Level: d.siteLevel}); err != nil {
		return err
	}
	d.engine, d.recorders = e, make([]recorder, d.shards)
	e.SpoolDir.Store(new(d.files.dir))
	indexes.KeepGraphs(e.Shards, d.o.Config.DataDir)
	e.Shards.Router.SetLayout(&shard.Layout{Partitioned: !d.o.Params.Bool("cluster_allow_cross_slot")}) // until it has a topology
	d.proxy = proxy.New(proxy.Options{Router: e.Shards.Router, Leader: d.target, TLS: d.o.ClientTLS, Source: d.o.Params.SourceAddress,
		Patience: undecidedTimeouts * d.node.Timeout(), PatienceNow: func() time.Duration { return undecidedTimeouts * d.node.Timeout() },
		Unreached: d.node.SuspectClientPorts})
	e.Shards.NewExclusive().Run(false, func(c *shard.Call) { c.SetPackedEffects(d.record) })
	d.sharing.start(d)
	d.scripts.start(d)
	d.courier.start(d)
	d.openAccount()
	d.saver.start(d)
	d.node.Handle("arrival", d.answerArrival)
	d.node.Handle("intake", d.answerDeed)
	d.node.Handle("backup stage", d.answerStage)
	node.Answer(d.node, "backup", d.answerBackup)
	d.answerPartialBackups()
	d.answerErrands()
	d.answerCollectors()
	node.Answer(d.node, "holdings", d.answerHoldings)
	node.Answer(d.node, "slot bytes", d.answerSlotBytes)
	node.Answer(d.node, "progress towards", d.answerProgressTowards)
	node.Answer(d.node, "sentinel client", d.answerSentinelClient)
	node.Answer(d.node, "subscribers", d.answerSubscribers)
	if err := d.node.Start(host{d}, d.listeners...); err != nil {
		return err
	}
	d.running.Go(d.moveSlots)
	d.running.Go(d.tendRecovery)
	d.running.Go(d.audit)
	d.running.Go(d.scripts.compare)
	d.running.Go(d.saver.schedule)
	d.running.Go(d.tendVolume)
	d.running.Go(d.relieveVolume)
	d.running.Go(d.watchListing)
	d.running.Go(d.tendIntake)
	d.running.Go(d.watchFiles)
	d.running.Go(d.watchSurplus)
	d.running.Go(d.watchStreams)
	if d.files.brings {
		d.running.Go(d.inherit)
	}
	return nil
}

// Reached says where the engine is reached, for those who find its data directory taken.
func (d *Dataset) Reached(addresses []datadir.Address) error {
	return d.files.claim.Reached(d.engine.RunID(), addresses)
}

// Ready says why the node could not take the place of another at present.
func (d *Dataset) Ready() error {
	if err := d.files.lost.Load(); err != nil {
		return *err
	}
	if err := engine.DiskStall("the Raft log", d.files.store.SyncingFor()); err != nil {
		return err
	}
	if d.node.OutOfRoom() {
		return fmt.Errorf("the Raft log cannot be written: %w", syscall.ENOSPC)
	}
	s := d.Status()
	if s.Topology == nil {
		return errors.New(s.Waiting)
	}
	if d.Freshness() == topology.Awaited && !d.caughtUp.Load() {
		return errors.New("the node has yet to learn the users of its cluster")
	}
	if !d.scripts.Known() {
		return errors.New("the node has yet to fetch the scripts of its cluster")
	}
	// Without cluster-require-full-coverage, a lost group must not take the nodes of the other groups out of service.
	partly := !d.engine.NeedsFullCoverage() && s.ServesSome()
	lost := func(group int) bool { _, err := d.node.Leader(group); return err != nil }
	if !d.caughtUp.Load() {
		if err := s.CaughtUpWithout(func(group int) bool { return partly && lost(group) }); err != nil {
			return err
		}
		if d.files.known == nil || s.Topology.Copies() < min(s.Topology.Rules.Replicas, len(s.Topology.Nodes)) {
			if err := s.Filled(); err != nil {
				return err
			}
		}
		if s.Reports[s.Self.ID].Indexing && !slices.Contains(s.Leaders[:s.Topology.Meta()], s.Self.ID) { // a leader has to serve
			return errIndexing
		}
		d.caughtUp.Store(true)
	}
	for _, r := range s.Reports[s.Self.ID].Replicas {
		if lost(r.Group) {
			if partly {
				continue
			}
			return fmt.Errorf("group %d has no leader", r.Group)
		}
		if leader := s.Leaders[r.Group]; s.Reports[leader].Links.Misses(s.Self.ID) && s.Isolation(s.Self.ID) > s.Isolation(leader) {
			return fmt.Errorf("the leader of group %d, node %s, does not reach this node's cluster_port", r.Group, topology.Name(leader))
		}
		if r.Unready != "" && s.Topology.Groups[r.Group].Retiring == nil {
			return fmt.Errorf("the replica of group %d: %s", r.Group, r.Unready)
		}
	}
	if err := s.Topology.Inheriting(); err != nil || d.site == nil {
		return err
	}
	return d.site.Ready()
}

const (
	// A node that has handed over its leads tells its clients so for lingerTime. Then it takes no more commands, and
	// waits for those under way, but leaves closeTime of shutdown_timeout for its files. Even a node that has failed,
	// or was told SHUTDOWN NOW, gives them drainTime.
	closeTime  = time.Second
	lingerTime = 300 * time.Millisecond
	drainTime  = 100 * time.Millisecond
)

// Withdraw lets other nodes lead for the rest of this one's life. Its clients go on.
func (d *Dataset) Withdraw(ctx context.Context) { d.node.HandOver(ctx) }

// HandOver lets other nodes lead, and ends the work of this one's clients.
func (d *Dataset) HandOver(ctx context.Context) {
	if d.failure.Load() == nil && !d.engine.StopsNow.Load() {
		if d.node.HandOver(ctx) {
			node.Pause(ctx, lingerTime, nil)
		}
		d.finishCommands(ctx)
	}
	d.engine.Pause(time.Hour, true)
	node.Pause(ctx, drainTime, nil)
}

func (d *Dataset) finishCommands(ctx context.Context) {
	if deadline, bounded := ctx.Deadline(); bounded {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-min(closeTime, time.Until(deadline)/2)))
		defer cancel()
	}
	if !d.engine.FinishCommands(ctx) {
		d.log.Warn("commands are still under way near the end of shutdown_timeout: their clients get no reply")
	}
}

// Close stops the replicas and makes their logs durable, while the event loops still run. It also tells why the
// node has asked its engine to stop, if it has.
func (d *Dataset) Close() (err error) {
	d.cancel()
	d.closeSite()
	if d.awaitBackend() == nil {
		d.backend.Stop() // first: a replica may be waiting for room
	}
	d.node.Close()
	d.running.Wait()
	for _, ln := range d.listeners {
		_ = ln.Close() // the node has, if it was started
	}
	if d.proxy != nil {
		d.proxy.Close()
	}
	if d.failure.Load() == nil {
		d.checkpoint()
	}
	err = d.backend.Close()
	err = errors.Join(err, d.files.close())
	if failure := d.failure.Load(); failure != nil {
		return *failure
	}
	return err
}
