package server

import (
	"crypto/tls"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"sync/atomic"

	"hyperkv/cluster/replication"
	"hyperkv/engine"
	"hyperkv/engine/durable"
	"hyperkv/internal/config"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A replicator connects the engine with its replication: it is what the engine knows of the
// node, and replicationHost what the node knows of the engine.
//
//	shard ─► recordEffects ─► Feed              under the shard's turn
//	link of the primary ─► Apply ─► shard
//	session of a replica ─► Serve ─► Feed
type replicator struct {
	node   *replication.Node
	engine *engine.Engine
	data   *durable.Data // nil on a node of a cluster
	config *config.Config
	log    *slog.Logger

	// call is that of whoever holds all turns at present.
	call *shard.Call

	// What the primary does is done by the goroutine of its link.
	applier *engine.Applier

	// isReplica and isStale are what the node has said last.
	isReplica, isStale atomic.Bool
}

// startReplication makes the engine a primary without replicas.
func startReplication(e *engine.Engine, d *durable.Data, cfg *config.Config, c *certificates, log *slog.Logger) *replicator {
	r := &replicator{engine: e, data: d, config: cfg, log: log, applier: e.NewApplier()}
	p := e.Params
	r.node = replication.New(r.nodeOptions(c))
	e.SetReplication(r)
	d.Mark(func() any {
		if now, ok := r.node.HistoryPosition(); ok {
			return now
		}
		return nil
	})
	p.OnChange("repl-backlog-size", func(value string) error {
		bytes, err := strconv.ParseInt(value, 10, 64)
		if err == nil {
			r.node.Feed().SetBacklog(bytes)
		}
		return err
	})
	p.OnChange("replica-read-only", func(value string) error {
		e.CloseToWrites(r.isReplica.Load() && value == "yes")
		return nil
	})
	p.OnChange("replica-serve-stale-data", func(value string) error {
		e.CloseStale(r.isStale.Load() && value == "no")
		return nil
	})
	return r
}

func (r *replicator) nodeOptions(c *certificates) replication.Options {
	p := r.engine.Params
	return replication.Options{
		Host: replicationHost{r}, Settings: p, Log: r.log, History: r.engine.RunID(), Shards: len(r.engine.Shards.Shards),
		KeepDivergence: r.keepDivergence, Panic: r.exitOnFailedWrite, MayLack: mayLackOf(r.engine.Table),
		Folder: func() string {
			if dir := p.String("dir"); isFolder(dir) {
				return dir
			}
			return os.TempDir() // nothing is kept, so the folder need not be there
		},
		Port: func() int { return ownPort(r.config, p.Bool("tls-replication")) },
		TLS: func() *tls.Config {
			if !p.Bool("tls-replication") {
				return nil
			}
			return c.client()
		},
	}
}

// ownPort is the port that a primary is told: like the link to it, with TLS or without, if there is
// such a one.
func ownPort(cfg *config.Config, speaksTLS bool) int {
	plain, secure := cfg.Ports()
	if len(secure) > 0 && (speaksTLS || plain == 0) {
		return secure[len(secure)-1]
	}
	return plain
}

func isFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// configuredPrimary is the primary that the settings name; not ok if they name none.
func configuredPrimary(p *config.Params) (address string, port int, ok bool) {
	words := strings.Fields(p.String("replicaof"))
	if len(words) != 2 {
		return "", 0, false
	}
	port, err := strconv.Atoi(words[1])
	return words[0], port, err == nil
}

// followConfiguredPrimary makes the server the replica that the settings say it is, if they do.
// It goes to its primary when connect is called.
func (r *replicator) followConfiguredPrimary() (connect func()) {
	address, port, ok := configuredPrimary(r.engine.Params)
	if !ok {
		return func() {}
	}
	replicationHost{r}.SetReplica(true)
	return r.node.Resume(address, port)
}

func (r *replicator) close() { r.node.Close() }

// Follow implements engine.Replication.
func (r *replicator) Follow(address string, port int, over func()) {
	r.node.Follow(address, port, over)
}

// Lead implements engine.Replication.
func (r *replicator) Lead(over func()) { r.node.Lead(over) }

// Serve implements engine.Replication.
func (r *replicator) Serve(s *engine.Session, w engine.ReplicaWishes) (engine.Replica, error) {
	return r.serveSubset(s, w, "")
}

// serveSubset is Serve with a replication.Wishes.Subset.
func (r *replicator) serveSubset(s *engine.Session, w engine.ReplicaWishes, subset string) (engine.Replica, error) {
	wishes := wishesOf(w)
	wishes.Subset = subset
	return serve(r.node, s, wishes)
}

func wishesOf(w engine.ReplicaWishes) replication.Wishes {
	return replication.Wishes{
		Host: w.Host, Port: w.Port, EOF: w.EOF, PSYNC2: w.PSYNC2, Reads: dialectOf(&w),
		SnapshotOnly: w.SnapshotOnly, WithoutKeys: w.WithoutKeys,
		Continue: w.Continue, Named: w.Named, History: w.History, Position: w.Position, Cursor: w.Cursor,
	}
}

func serve(node *replication.Node, s *engine.Session, w replication.Wishes) (engine.Replica, error) {
	replica, err := node.Serve(s, w)
	if err != nil {
		return nil, resp.Error(err.Error())
	}
	return replica, nil
}

// Failover implements engine.Replication.
func (r *replicator) Failover(o engine.FailoverOptions) error {
	return replyError(r.node.Failover(replication.FailoverOptions(o)))
}

// AbortFailover implements engine.Replication.
func (r *replicator) AbortFailover() error { return replyError(r.node.AbortFailover()) }

// Promote implements engine.Replication.
func (r *replicator) Promote(history string, over func()) error {
	return replyError(r.node.Promote(history, over))
}

// replyError makes an error one that a client may read.
func replyError(err error) error {
	if err == nil {
		return nil
	}
	return resp.Error(err.Error())
}

// Tell implements engine.Replication.
func (r *replicator) Tell(args [][]byte) { r.node.Feed().Tell(args) }

// TellFrom implements engine.ClientTeller.
func (r *replicator) TellFrom(client int64, args [][]byte) { r.node.Feed().TellFrom(client, args) }

// Acknowledge implements engine.Replication.
func (r *replicator) Acknowledge() { r.node.Acknowledge() }

// Changed implements engine.Replication.
func (r *replicator) Changed() int64 { return r.node.Changed() }

// Reached implements engine.Replication.
func (r *replicator) Reached(position int64) (applied, durable int) {
	return r.node.Reached(position)
}

// Await implements engine.Replication.
func (r *replicator) Await(look func()) (forget func()) { return r.node.Await(look) }

// ResetStats implements engine.Replication.
func (r *replicator) ResetStats() { r.node.ResetStats() }

// NewHistory implements engine.Replication.
func (r *replicator) NewHistory() { r.node.NewHistory() }

// State implements engine.Replication.
func (r *replicator) State() engine.ReplicationState { return stateOf(r.node.State()) }

func stateOf(s replication.State) engine.ReplicationState {
	state := engine.ReplicationState{
		Replica: s.Host != "", Host: s.Host, Port: s.Port, Link: s.Link, LastHeard: s.LastHeard, DownSince: s.DownSince,
		LinkPosition: s.LinkPosition, SyncTotal: s.SyncTotal, SyncRead: s.SyncRead, Failover: s.Failover,
		History: s.History, OldHistory: s.OldHistory, Position: s.Position, OldPosition: s.OldPosition,
		Backlog: s.Backlog, BacklogFirst: s.BacklogFirst, BacklogLength: s.BacklogLength, LongestBufferBytes: s.LongestBufferBytes,
		FullSyncs: s.FullSyncs, PartialSyncs: s.PartialSyncs, RefusedPartial: s.RefusedPartial,
		BytesIn: s.BytesIn, BytesOut: s.BytesOut, BufferBytes: s.BufferBytes, LeftOut: s.LeftOut,
		FailedWrites: s.Divergence.Writes, FailedCause: s.Divergence.Cause, DownCause: s.DownCause, OfCluster: s.OfCluster,
	}
	for _, replica := range s.Replicas {
		state.Replicas = append(state.Replicas, engine.ReplicaState(replica))
	}
	return state
}

var (
	_ engine.Replication   = (*replicator)(nil)
	_ engine.ClientTeller  = (*replicator)(nil)
	_ replication.Settings = (*config.Params)(nil)
	_ replication.Link     = (*engine.Session)(nil)
	_ engine.Replica       = (*replication.Replica)(nil)
)
