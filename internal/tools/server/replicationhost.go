package server

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strconv"

	"hyperkv/cluster/replication"
	"hyperkv/engine"
	"hyperkv/engine/snapshot"
	"hyperkv/internal/diskspace"
	"hyperkv/internal/effect"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

// replicationHost is the engine as replication sees it.
type replicationHost struct{ r *replicator }

var (
	_ replication.Host         = replicationHost{}
	_ replication.DiskHost     = replicationHost{}
	_ replication.MarkHost     = replicationHost{}
	_ replication.BatchApplier = replicationHost{}
)

// Exclusive implements replication.Host.
func (h replicationHost) Exclusive(f func()) {
	h.r.engine.Shards.NewExclusive().Run(false, func(c *shard.Call) { h.r.withAllShards(c, f) })
}

// withAllShards calls f while c has all shards.
func (r *replicator) withAllShards(c *shard.Call, f func()) {
	r.call = c
	f()
	r.call = nil
}

// Record implements replication.Host.
func (h replicationHost) Record(on bool) {
	var feed shard.EffectSink
	if on {
		feed = h.r.recordEffects
	}
	h.r.data.FeedWithoutLedger(h.r.call, feed)
}

// recordEffects implements shard.EffectSink.
func (r *replicator) recordEffects(shards []*shard.Shard, effects []effect.Effect) {
	var few [16]int
	numbers := few[:0]
	for _, s := range shards {
		numbers = append(numbers, s.Index)
	}
	r.node.Feed().RecordOn(numbers, effects)
}

// Undivided implements replication.Host.
func (h replicationHost) Undivided(on bool) { h.r.engine.Shards.SetUndivided(on) }

// Snapshot implements replication.Host.
func (h replicationHost) Snapshot(ctx context.Context, d replication.Dialect, atCut func(), write func(piece []byte) error) error {
	o := snapshot.Options{Native: d == replication.Native, Fields: d.Fields(), AtCut: func(c *shard.Call) { h.r.withAllShards(c, atCut) }}
	_, err := snapshot.Take(ctx, h.r.engine, o, blockWriter(write))
	return err
}

// blockWriter is the snapshot.Sink that is a function.
type blockWriter func(p []byte) error

func (w blockWriter) Write(_ int, b snapshot.Block) error { return w(b.Bytes) }

// OpenParts implements snapshot.PartSink.
func (w blockWriter) OpenParts(int) io.WriteCloser { return snapshot.PartWriter(w) }

// WithFields implements replication.Host.
func (h replicationHost) WithFields() bool {
	c := h.r.call
	for number := range c.Databases() {
		if c.DBAt(number).WithFields() > 0 {
			return true
		}
	}
	return false
}

// EachDeadline implements replication.Host.
func (h replicationHost) EachDeadline(tell func(*replication.Deadlines)) {
	type timed struct {
		at    int64
		field []byte
	}
	var all []timed // of one hash
	var d replication.Deadlines
	c := h.r.call
	for number := range c.Databases() {
		c.DBAt(number).EachWithMembers(func(v *shard.Collection) {
			if v.Type() != object.Hash {
				return
			}
			all = all[:0]
			hash := object.HashOf(v, c.Limits(), c.Now)
			hash.Each(func(field, _ object.Element, at int64) bool {
				if at != 0 {
					all = append(all, timed{at, field.Bytes(nil)})
				}
				return true
			})
			// Those together that expire at once.
			slices.SortStableFunc(all, func(a, b timed) int { return cmp.Compare(a.at, b.at) })
			d.Database, d.Key, d.Fields = number, v.Key(), d.Fields[:0]
			for i, t := range all {
				d.At, d.Fields = t.at, append(d.Fields, t.field)
				if i+1 == len(all) || all[i+1].at != t.at {
					tell(&d)
					d.Fields = d.Fields[:0]
				}
			}
		})
	}
}

// Load implements replication.Host.
func (h replicationHost) Load(ctx context.Context, file io.Reader, bytes int64) error {
	r := h.r
	r.engine.BeginLoading(bytes)
	defer r.engine.EndLoading()
	return r.data.Replace(ctx, func() error { return r.loadDataset(ctx, file) })
}

// Apply implements replication.Host.
func (h replicationHost) Apply(unit []effect.Effect, settled func()) error {
	return h.r.applier.Apply(unit, settled)
}

// ApplyBatch implements replication.BatchApplier.
func (h replicationHost) ApplyBatch(effects []effect.Effect, ends []int, progress replication.Progress) {
	h.r.applier.ApplyBatch(effects, ends, progress)
}

// Commit implements replication.Host.
func (h replicationHost) Commit() {
	h.r.data.Commit(false) // what is to be done about an error is done there
}

// NoteMark implements replication.MarkHost.
func (h replicationHost) NoteMark(cluster string, millis int64, users []byte) {
	h.r.data.NoteMark(cluster, millis, users)
}

// AwaitRoom implements replication.DiskHost.
func (h replicationHost) AwaitRoom(ctx context.Context, appliedBytes int) error {
	return h.r.engine.AwaitWrite(ctx, engine.PendingWrite{By: engine.WriterReplicaLink, Bytes: appliedBytes})
}

// DiskFails implements replication.DiskHost.
func (h replicationHost) DiskFails() bool {
	return h.r.engine.RefusesWrites() || h.r.engine.DiskIsFull() || diskspace.Free(h.r.config.DataDir) == 0
}

// Kept implements replication.Host.
func (h replicationHost) Kept() (logged, synced bool) {
	return h.r.data.Kept()
}

// Sync implements replication.Host.
func (h replicationHost) Sync() bool {
	return h.r.data.Sync()
}

// SetPrimary implements replication.Host.
func (h replicationHost) SetPrimary(address string, port int) {
	primary := ""
	if address != "" {
		primary = address + " " + strconv.Itoa(port)
	}
	h.r.engine.Params.Note("replicaof", primary)
}

// SetReplica implements replication.Host.
func (h replicationHost) SetReplica(on bool) {
	r := h.r
	if r.isReplica.Swap(on) == on {
		return
	}
	r.engine.CloseToWrites(on && r.engine.Params.Bool("replica-read-only"))
	r.engine.SetReplica(on)
	if on {
		r.engine.ReleaseBlocked()
	}
}

// SetStale implements replication.Host.
func (h replicationHost) SetStale(on bool) {
	h.r.isStale.Store(on)
	h.r.engine.CloseStale(on && !h.r.engine.Params.Bool("replica-serve-stale-data"))
}

// SetGoodReplicas implements replication.Host.
func (h replicationHost) SetGoodReplicas(n int) { h.r.engine.SetGoodReplicas(n) }

// Pause implements replication.Host.
func (h replicationHost) Pause(on bool) { h.r.engine.PinPause(on) }

// Linked implements replication.Host.
func (h replicationHost) Linked(remote, local string, end func()) (over func()) {
	return h.r.engine.OpenPrimary(engine.ConnInfo{RemoteAddr: remote, LocalAddr: local, FD: -1}, end)
}
