package datatools

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/engine/replicated"
	"hyperkv/internal/client"
	"hyperkv/internal/origin"
	"hyperkv/internal/progress"
	"hyperkv/internal/rdb"
	"hyperkv/internal/shell"
	"hyperkv/internal/tools/migrate"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	snapshots "hyperkv/persist/snapshot"
	"hyperkv/shard"
)

// RefuseNode is an error for the data directory of a cluster's node, which is no dataset.
func RefuseNode(dir string) error {
	if !datadir.OfNode(dir) {
		return nil
	}
	return fmt.Errorf("%s belongs to a node of a cluster, which alone may lack shards and writes: "+
		"\"hyperkv backup %s DEST\" and \"hyperkv export --from HOST:PORT -o FILE\" get the whole cluster from a node that runs. "+
		"\"hyperkv backup %[2]s DEST --partial\" saves what this node has", dir, shell.QuoteAbs(dir))
}

// checkNode is Check for the files of one.
func checkNode(out io.Writer, dir string, o CheckOptions) error {
	repair := o.Repair
	take := datadir.TakeToRead
	if repair {
		take = func(dir string) (*datadir.Lock, error) { return lock(dir, "check") }
	}
	l, err := take(dir)
	if err != nil {
		return fmt.Errorf("%w: stop it first, or check a backup of it", err)
	}
	defer l.Release()
	if err := origin.RequireOwn(dir); err != nil {
		return fmt.Errorf("a start would be refused: %w", err)
	}
	var families []engine.Family
	if !o.NoReplay {
		families = embedded.Families()
	}
	if err := replicated.Check(out, dir, families); err != nil {
		return fmt.Errorf("%w\nThe files of a node are not repaired: move them away, and it joins as a new one and gets its data from the others", err)
	}
	if err := replicated.CheckBackend(out, dir, repair); err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "%s: the files of the node are ok\n", dir)
	return err
}

// clusterPatience is how long a node may be silent during a backup.
const clusterPatience = time.Minute

// saveNode writes the snapshot of a single server with what a node gives: its cluster's data, or if the node is nil the
// data in its files.
func (s *Source) saveNode(ctx context.Context, node *datadir.Holder, folder string) (Gaps, error) {
	if node == nil {
		s.Meter.Begin("reading the node's files", 0)
		return saveStoppedNode(ctx, s.Meter, s.Dir, folder)
	}
	conn, err := connect(ctx, node, s.Who, s.Secure)
	if err != nil {
		return Gaps{}, err
	}
	defer conn.Close()
	return s.saveCluster(ctx, conn, folder)
}

// saveCluster asks a node for the dataset of its cluster, and writes it as the snapshot of a single server.
func (s *Source) saveCluster(ctx context.Context, node *client.Conn, folder string) (gaps Gaps, err error) {
	s.Meter.Begin("receiving the cluster's data", 0)
	node.SetPatience(clusterPatience)
	// Without its CRDT metadata, a restored site would send all its old values to the other sites as new writes.
	if _, err := node.Do("REPLCONF", "capa", "hyperkv-crdt"); err != nil {
		return gaps, fmt.Errorf("REPLCONF: %w", err)
	}
	err = writeSnapshot(s.Meter, s.Dir, folder, func(t migrate.Target) (err error) {
		if s.Partial {
			gaps.Missing, gaps.Unconfirmed, err = migrate.CopyPartial(ctx, node, t)
		} else if err = migrate.CopyNative(ctx, node, t); err != nil && strings.HasSuffix(err.Error(), "has no leader") {
			err = fmt.Errorf("%w (--partial saves what can be saved)", err)
		}
		return err
	})
	return gaps, err
}

// writeSnapshot writes the users of a node's directory, and what a function gives to a target, as a snapshot of one shard.
func writeSnapshot(meter *progress.Meter, nodeDir, folder string, fill func(migrate.Target) error) error {
	users, err := replicated.UsersBlock(nodeDir)
	if err != nil {
		return err
	}
	store, err := snapshots.Open(snapshots.Options{Disk: disk.OS{}, Dir: folder, Compress: true, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	t := &snapshotTarget{meter: meter, block: rdb.NewPlainWriter(rdb.Version), began: time.Now()}
	if t.file, err = store.Begin(1); err != nil {
		return err
	}
	if len(users) > 0 {
		err = t.file.Write(0, users, 0)
	}
	if err == nil {
		err = fill(t)
	}
	if err == nil {
		err = t.End()
	}
	if err != nil {
		return errors.Join(err, t.file.Abort())
	}
	return nil
}

// A snapshotTarget is a snapshot of one shard as a migrate.Target.
type snapshotTarget struct {
	file           *snapshots.Writer
	meter          *progress.Meter
	began          time.Time
	block          *rdb.Writer
	keys, database int // of the block
}

// blockBytes is how long a block becomes before it is written.
const blockBytes = 64 << 10

func (t *snapshotTarget) Key(k *rdb.Key, raw []byte) error {
	if k.Database >= shard.LedgerFirst {
		t.file.SetByPartition()
	}
	t.meter.AddKeys(1)
	t.meter.Add(int64(len(k.Name) + len(raw)))
	if t.keys++; t.keys == 1 || k.Database != t.database {
		t.database = k.Database
		t.block.SelectDB(k.Database)
	}
	t.block.Key(k.Name, k.Deadline)
	t.block.Usage(k.Idle, k.Frequency)
	if t.block.Raw(k.Type, raw); t.block.Len() < blockBytes {
		return nil
	}
	return t.endBlock()
}

func (t *snapshotTarget) Library(source []byte) error {
	t.block.Function(source)
	return t.endBlock()
}

func (t *snapshotTarget) Index(x rdb.Index) error {
	t.block.NativeIndex(x)
	return t.endBlock()
}

func (t *snapshotTarget) endBlock() (err error) {
	if t.block.Len() > 0 {
		err, t.keys = t.file.Write(0, t.block.Take(nil), t.keys), 0
	}
	return err
}

func (t *snapshotTarget) End() error {
	if err := t.endBlock(); err != nil {
		return err
	}
	_, err := t.file.Commit("hyperkv "+engine.Version, t.began.UnixMilli(), nil)
	return err
}
