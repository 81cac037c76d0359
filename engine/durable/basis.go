package durable

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"hyperkv/engine/snapshot"
	"hyperkv/engine/tiering"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
	snapshots "hyperkv/persist/snapshot"
)

// A Basis is what a start builds on, and a check takes for that: the newest snapshot that
// can be read, or the last checkpoint of a backend, and the journal since then.
type Basis struct {
	Checkpoint *tiering.State      // nil without a backend; with one the rest is empty
	Loaded     *snapshots.Manifest // nil if there is none
	Newest     uint64              // number of the newest that there ever was
	Damaged    []error             // of those that are newer
}

// ChooseBasis finds the newest snapshot of a data directory that read can read. One that is
// damaged is passed over; any other error ends it.
func ChooseBasis(d disk.Disk, dataDir string, read func(m *snapshots.Manifest) error) (b Basis, err error) {
	all, damaged, err := snapshots.List(d, filepath.Join(dataDir, datadir.Snapshots))
	if err != nil {
		return b, err
	}
	b.Newest, b.Damaged = snapshots.NewestNumber(all, damaged), damaged
	for i := range all {
		err := read(&all[i])
		var damage *snapshots.DamageError
		switch {
		case err == nil:
			b.Loaded = &all[i]
			return b, nil
		case !errors.As(err, &damage):
			return b, fmt.Errorf("load snapshot %d: %w", all[i].Number, err)
		}
		b.Damaged = append(b.Damaged, damage)
	}
	if _, err := os.Stat(filepath.Join(dataDir, datadir.Journal)); err != nil && len(b.Damaged) > 0 {
		return b, fmt.Errorf("no snapshot can be read: %w", b.Damaged[0])
	}
	return b, nil
}

// Journal completes the options of a journal by what of it is to be played, and says
// whether it is there.
func (b *Basis) Journal(o *journal.Options) (there bool, err error) {
	o.Newest = b.Newest
	if b.Loaded != nil {
		o.Loaded, o.From = b.Loaded.Number, (*journal.Position)(b.Loaded.Journal)
	}
	if c := b.Checkpoint; c != nil {
		o.Loaded, o.Newest, o.From = c.Base, c.Base, c.Position
	}
	behind, err := journal.After(o.Disk, o.Dir)
	if err != nil {
		return false, err
	}
	if o.From != nil && behind == nil {
		lost := o.Dir
		if _, err := os.Stat(o.Dir); err == nil {
			lost = filepath.Join(o.Dir, journal.MetaName)
		}
		if b.Checkpoint != nil {
			return false, &LostJournalError{what: lost}
		}
		return false, &LostJournalError{lost, b.Loaded.Number}
	}
	return behind != nil, nil
}

// Explain adds to why a journal cannot be played that the snapshot is missing which would hold what
// it does not have.
func (b *Basis) Explain(dataDir string, err error) error {
	var missing *journal.MissingError
	if b.Loaded != nil || b.Checkpoint != nil || !errors.As(err, &missing) {
		return err
	}
	dir := filepath.Join(dataDir, datadir.Snapshots)
	if _, failed := os.Stat(dir); errors.Is(failed, fs.ErrNotExist) {
		return fmt.Errorf("%w; a snapshot would have what was before, and %s is missing", err, dir)
	}
	return fmt.Errorf("%w; a snapshot would have what was before, and there is none in %s that can be read", err, dir)
}

// A LostJournalError says that there is no journal, although a snapshot or a checkpoint names one.
type LostJournalError struct {
	what     string // the folder, or the file in it that says what there is
	snapshot uint64 // 0 for the checkpoint of a backend
}

func (e *LostJournalError) Error() string {
	if e.snapshot == 0 {
		return e.what + " is missing, and the backend's checkpoint says that there is more in it"
	}
	return fmt.Sprintf("%s is missing, and snapshot %d says that there is more in it", e.what, e.snapshot)
}

// ReadSnapshot shows the blocks of a snapshot, those of all shards at once, each to its
// own visitor. What that finds wrong with a block is damage of the file.
func ReadSnapshot(d disk.Disk, dir string, m *snapshots.Manifest, visitor func(shard int) func(block []byte, keys int, end int64) error) error {
	return ReadSnapshotInParts(d, dir, m, func(shard int) (func([]byte, int, int64) error, snapshots.LongVisitor) { return visitor(shard), nil })
}

// ReadSnapshotInParts is ReadSnapshot with the two visitors of snapshots.ReadInParts.
func ReadSnapshotInParts(d disk.Disk, dir string, m *snapshots.Manifest,
	visitors func(shard int) (func(block []byte, keys int, end int64) error, snapshots.LongVisitor)) error {
	errs := make([]error, m.Shards)
	var wg sync.WaitGroup
	for i := range m.Shards {
		wg.Add(1)
		go func() {
			defer wg.Done()
			asDamage := func(err error, at int64) error {
				if bad := (*snapshot.BlockError)(nil); errors.As(err, &bad) {
					return &snapshots.DamageError{Path: filepath.Join(dir, m.Files[i].Name), Offset: at, Reason: bad.Error()}
				}
				return err
			}
			visit, visitLong := visitors(i)
			var long snapshots.LongVisitor
			if visitLong != nil {
				long = func(block io.Reader, bytes int64, keys int, at int64) error {
					return asDamage(visitLong(block, bytes, keys, at), at)
				}
			}
			errs[i] = snapshots.ReadInParts(d, dir, m, i, func(block []byte, keys int, at int64) error { return asDamage(visit(block, keys, at), at) }, long)
		}()
	}
	wg.Wait()
	for _, err := range errs { // damage of one counts more than what it may have led to
		var damage *snapshots.DamageError
		if errors.As(err, &damage) {
			return err
		}
	}
	return errors.Join(errs...)
}
