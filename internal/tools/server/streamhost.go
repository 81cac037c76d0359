package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strconv"
	"time"

	"hyperkv/cluster/replication"
	"hyperkv/engine/replicated"
	"hyperkv/internal/effect"
)

// streamHost connects the stream of a cluster with the followers of one node. It is the Host of a replication.Node of their own,
// and the replicated.StreamSink.
type streamHost struct {
	node     *replication.Node
	streamer *replicated.Streamer
	log      *slog.Logger
	fields   bool // of the snapshot that is being taken
}

var (
	_ replication.CollectorHost = (*streamHost)(nil)
	_ replicated.StreamSink     = (*streamHost)(nil)
)

// streamEndPatience is how long followers may take to read the rest of a stream that has ended.
const streamEndPatience = time.Minute

func startStream(data *replicated.Dataset, o replication.Options) *streamHost {
	h := &streamHost{log: o.Log}
	o.Host, o.Shards, o.KeepDivergence = h, 1, nil
	h.node = replication.New(o)
	h.node.ForgetHistory() // which is that of the node's other replication
	h.streamer = data.NewStreamer(h)
	return h
}

func (h *streamHost) close() {
	h.streamer.Leave()
	h.node.Close()
	h.streamer.Stop()
}

// Admit implements replication.CollectorHost.
func (h *streamHost) Admit(ctx context.Context, w replication.Wishes) error {
	if err := h.streamer.Admit(ctx, w.Host+":"+strconv.Itoa(w.Port), !w.PSYNC2); err != nil {
		return fmt.Errorf("ERR The cluster cannot be followed: %w", err)
	}
	return nil
}

// followerAddress writes the address of a connection as replication names a replica.
func followerAddress(remote string) string {
	host, port, _ := net.SplitHostPort(remote)
	return host + ":" + port
}

// ResumeAt implements replication.CollectorHost.
func (h *streamHost) ResumeAt(ctx context.Context, cursor string, begin func()) error {
	err := h.streamer.Resume(ctx, cursor, begin)
	if errors.Is(err, replicated.ErrStreamUndecided) {
		return fmt.Errorf("%w: %w", replication.ErrUnavailable, err)
	}
	return err
}

var errFieldsUntold = errors.New("fields of hashes expire here, which only Redis 8, Valkey 9 and HyperKV say that they know")

// Snapshot implements replication.Host.
func (h *streamHost) Snapshot(ctx context.Context, d replication.Dialect, atCut func(), write func(piece []byte) error) error {
	begun := false
	o := replicated.BackupOptions{Native: d == replication.Native, Fields: d.Fields()}
	o.Begin = func(fields bool) {
		if h.fields, begun = fields, !fields || d != replication.Plain; begun {
			atCut()
		}
	}
	o.Write = func(piece []byte) error {
		if !begun {
			return errFieldsUntold
		}
		return write(piece)
	}
	err := h.streamer.Snapshot(ctx, o, h.node.ForgetHistory)
	if !begun {
		return fmt.Errorf("%w: %w", replication.ErrUnavailable, err)
	}
	return err
}

// WithFields implements replication.Host.
func (h *streamHost) WithFields() bool { return h.fields }

// Record implements replication.Host. The stream ends with the backlog.
func (h *streamHost) Record(on bool) {
	if !on {
		h.streamer.Stop()
	}
}

// Add implements replicated.StreamSink.
func (h *streamHost) Add(effects []effect.Effect, cursor string) {
	h.node.RecordWithCursor(effects, cursor)
}

// Mark implements replicated.StreamSink.
func (h *streamHost) Mark(m replicated.StreamMark) int64 {
	return h.node.RecordMark(m.Cluster, m.Cursor, m.Millis, m.Users, m.UsersEpoch)
}

// End implements replicated.StreamSink.
func (h *streamHost) End(why error) {
	h.log.Warn("the stream of the cluster ends: its followers need a full synchronization", "why", why)
	ctx, cancel := context.WithTimeout(context.Background(), streamEndPatience)
	defer cancel()
	h.node.EndHistory(ctx)
}

// Room implements replicated.StreamSink.
func (h *streamHost) Room() (hasFollowers, hasRoom bool) { return h.node.Room() }

// Followers implements replicated.StreamSink.
func (h *streamHost) Followers() (all []replicated.StreamFollower) {
	for _, f := range h.node.Followers() {
		all = append(all, replicated.StreamFollower(f))
	}
	return all
}

// The stream orders itself with snapshots, and followers never hold up writers.
func (*streamHost) Exclusive(f func())                        { f() }
func (*streamHost) Undivided(bool)                            {}
func (*streamHost) EachDeadline(func(*replication.Deadlines)) {}
func (*streamHost) SetGoodReplicas(int)                       {}
func (*streamHost) Pause(bool)                                {}

// These are for following a primary, which clusterHost does.
func (*streamHost) Load(context.Context, io.Reader, int64) error { return errors.ErrUnsupported }
func (*streamHost) Apply([]effect.Effect, func()) error          { return errors.ErrUnsupported }
func (*streamHost) Commit()                                      {}
func (*streamHost) Kept() (logged, synced bool)                  { return false, false }
func (*streamHost) Sync() bool                                   { return false }
func (*streamHost) SetPrimary(string, int)                       {}
func (*streamHost) SetReplica(bool)                              {}
func (*streamHost) SetStale(bool)                                {}
func (*streamHost) Linked(_, _ string, _ func()) (over func())   { return func() {} }
