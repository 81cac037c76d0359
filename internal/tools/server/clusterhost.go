package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"hyperkv/cluster/replication"
	"hyperkv/engine/replicated"
	"hyperkv/internal/effect"
	"hyperkv/internal/rdb"
	"hyperkv/internal/slot"
	"hyperkv/internal/tools/migrate"
	"hyperkv/internal/topology"
)

// clusterHost is a whole cluster as the replication of one node sees it.
type clusterHost struct {
	r      *replicator
	data   *replicated.Dataset
	tls    func() *tls.Config // with the primary
	fields bool               // of the snapshot that is being taken

	// Owned by the link to the primary, while there is one.
	primary   string
	intake    *replicated.Intake // nil before the first snapshot
	collected []effect.Effect
}

var (
	_ replication.Deliverer  = (*clusterHost)(nil)
	_ replication.SubsetHost = (*clusterHost)(nil)
)

// The values of replication.Wishes.Subset.
const (
	subsetPartial = "partial" // all that can be had while groups have no leader
	subsetLedger  = "ledger"  // all keys, and the CRDT metadata of a site
	subsetSlots   = "slots "  // followed by engine.ReplicaWishes.ShownSlots
)

// Snapshot implements replication.Host.
func (h *clusterHost) Snapshot(ctx context.Context, d replication.Dialect, atCut func(), write func(piece []byte) error) error {
	return h.SnapshotSubset(ctx, "", d, atCut, write)
}

// SnapshotSubset implements replication.SubsetHost.
func (h *clusterHost) SnapshotSubset(ctx context.Context, subset string, d replication.Dialect, atCut func(), write func(piece []byte) error) error {
	begun := false
	o := replicated.BackupOptions{Native: d == replication.Native, Fields: d.Fields(), Partial: subset == subsetPartial, Write: write, Begin: func(fields bool) {
		begun, h.fields = true, fields
		atCut()
	}}
	o.Ledger = subset == subsetLedger
	if ranges, only := strings.CutPrefix(subset, subsetSlots); only {
		o.Slots = []slot.Range{} // a primary may have none
		for text := range strings.FieldsSeq(ranges) {
			r, err := slot.ParseRange(text)
			if err != nil {
				return err
			}
			o.Slots = append(o.Slots, r)
		}
	}
	err := h.data.Backup(ctx, o)
	if !begun {
		return fmt.Errorf("%w: %w", replication.ErrUnavailable, err)
	}
	return err
}

// WithFields implements replication.Host.
func (h *clusterHost) WithFields() bool { return h.fields }

// Linked implements replication.Host.
func (h *clusterHost) Linked(remote, local string, end func()) (over func()) {
	h.primary = remote
	h.data.SetPrimary(followerAddress(remote))
	unlink := replicationHost{h.r}.Linked(remote, local, end)
	return func() {
		h.data.SetPrimary("")
		unlink()
	}
}

// Load implements replication.Host. It replaces the keys in the slots of the primary.
func (h *clusterHost) Load(ctx context.Context, file io.Reader, _ int64) error {
	if err := h.data.RefuseFollower(ctx, followerAddress(h.primary)); err != nil {
		return err
	}
	p := h.r.engine.Params
	slots, err := migrate.SlotsOf(ctx, migrate.Address{Host: h.primary, User: p.String("masteruser"), Password: p.String("masterauth"), TLS: h.tls()})
	if err != nil {
		return err
	}
	f, err := rdb.OpenFile(file)
	if err != nil {
		return err
	}
	h.closeIntake()
	if h.intake, err = h.data.BeginIntake(ctx, slots); errors.Is(err, topology.ErrSlotsTaken) {
		// A later attempt would succeed when the other node is done, and replace what clients have written since.
		h.r.log.Error("this node gives up following", "primary", h.primary, "err", err)
		h.r.node.Lead(func() {})
	}
	if err != nil {
		return err
	}
	h.r.readAsReplica(f, h.intake.AddLibrary, h.intake.AddIndex)
	if err := h.intake.Load(ctx, f); err != nil {
		return err
	}
	return h.intake.Loaded(ctx)
}

// Apply implements replication.Host. The bytes of the arguments last until Deliver.
func (h *clusterHost) Apply(unit []effect.Effect, settled func()) error {
	for _, e := range unit {
		h.collected = append(h.collected, effect.Effect{Database: e.Database, Args: slices.Clone(e.Args)})
	}
	settled()
	return nil
}

// Deliver implements replication.Deliverer.
func (h *clusterHost) Deliver(ctx context.Context) (leftOut []error, err error) {
	changes := h.collected
	if h.collected = nil; h.intake == nil {
		return nil, fmt.Errorf("%s goes on with a stream whose snapshot it has not sent", h.primary)
	}
	if err = h.intake.Apply(ctx, changes); err == nil {
		err = h.intake.Deliver(ctx)
	}
	return h.intake.LeftOut(), err
}

// SetReplica implements replication.Host.
func (h *clusterHost) SetReplica(on bool) {
	if !on {
		h.closeIntake()
		h.data.EndIntake()
	}
}

func (h *clusterHost) closeIntake() {
	if h.intake != nil {
		h.intake.Close()
		h.intake = nil
	}
}

// The primary is told what a majority has, and nothing of what is synced.
func (*clusterHost) Commit()                     {}
func (*clusterHost) Kept() (logged, synced bool) { return false, false }
func (*clusterHost) Sync() bool                  { return false }

// The node serves its clients whatever becomes of the link, and follows nobody after a restart.
func (*clusterHost) SetPrimary(string, int) {}
func (*clusterHost) SetStale(bool)          {}

// These are for replicas that follow a stream, which streamHost serves.
func (*clusterHost) Exclusive(f func())                        { f() }
func (*clusterHost) Record(bool)                               {}
func (*clusterHost) Undivided(bool)                            {}
func (*clusterHost) EachDeadline(func(*replication.Deadlines)) {}
func (*clusterHost) SetGoodReplicas(int)                       {}
func (*clusterHost) Pause(bool)                                {}
