package journal

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"

	"hyperkv/persist/disk"
	"hyperkv/persist/wal"
)

// A Position is a place in a journal: what was recorded before it is left out when the
// journal is played from there, because a snapshot holds it.
type Position struct {
	Identity   string // of the journal
	Generation int
	// Next is the number of the next record of each log of the generation. There are none
	// if the generation is yet to begin.
	Next []uint64
}

// Rotate lets the logs begin new segments, so that DropBefore a Position that is taken next frees nearly all before that
// position. Rotate works with files, so the caller holds no turn.
func (j *Journal) Rotate() {
	for _, l := range j.logs {
		// A log that cannot begin a segment only takes more room. One that cannot write fails its next commit.
		if j.Failed() != nil || l.Rotate() != nil {
			return
		}
	}
}

// Position is where the journal is. The caller holds the turns of all shards.
func (j *Journal) Position() Position {
	m := j.meta.Load()
	p := Position{Identity: m.Identity, Generation: m.last().Number}
	for _, l := range j.logs {
		p.Next = append(p.Next, l.Next())
	}
	return p
}

// Sync makes durable what was recorded before it.
func (j *Journal) Sync() error {
	if err := j.Failed(); err != nil {
		return err
	}
	return j.syncPassTo(j.appended()) // a Position may lie behind an idle mark
}

// Synced says that all that was recorded is durable.
func (j *Journal) Synced() bool {
	for _, l := range j.logs {
		if l.committed.Load() < l.Recorded() {
			return false
		}
	}
	return true
}

// DropBefore deletes what lies before a position, as far as whole files do and no Hold keeps it.
// Snapshots that need it must be gone.
func (j *Journal) DropBefore(p Position) error {
	j.dropping.Lock()
	defer j.dropping.Unlock()
	m := j.meta.Load()
	if p.Identity != m.Identity { // an old snapshot names a journal that was lost, and replaces nothing of this one
		return nil
	}
	p = j.held(m, p)
	first := m.first()
	m, err := m.dropBefore(j.o.Disk, j.o.Dir, min(p.Generation, m.last().Number))
	j.meta.Store(m)
	if err != nil {
		return err
	}
	if m.first() > first {
		j.o.Log.Info("removed generations of the log that a snapshot or checkpoint has replaced", "folder", j.o.Dir, "from", first, "to", m.first()-1)
	}
	if m.last().Number != p.Generation {
		return nil
	}
	return each(len(p.Next), func(i int) error { // side by side, so that the logs share the syncs of their folder
		lsn, second := p.Next[i], j.logs[i].SecondSegment()
		err := j.logs[i].DropBefore(lsn)
		if err == nil && second != 0 && second <= lsn {
			j.o.Log.Debug("removed segments of the log that a snapshot or checkpoint has replaced", "log", i, "before_record", lsn)
		}
		return err
	})
}

// DropClosed is DropBefore for a journal that nobody has open. What is to be added to it
// later begins at the position, even if nothing is left.
func DropClosed(d disk.Disk, dir string, p Position) error {
	there, err := After(d, dir)
	if err != nil || there == nil || there.Identity != p.Identity {
		return err
	}
	m, err := readMeta(d, dir)
	if err != nil {
		return err
	}
	_, err = m.dropBefore(d, dir, p.Generation)
	return err
}

// dropBefore deletes the generations before one, and returns what is on the disk then.
func (m *meta) dropBefore(d disk.Disk, dir string, number int) (*meta, error) {
	left := m.without(number)
	if left != m {
		if err := left.write(d, dir); err != nil {
			return m, err
		}
	}
	return left, left.removeOld(d, dir)
}

// removeOld removes the folders of generations before the first one, also those that a
// crash has kept from being removed before.
func (m *meta) removeOld(d disk.Disk, dir string) error {
	names, err := d.List(dir)
	if err != nil {
		return fmt.Errorf("drop a generation of the journal: %w", err)
	}
	var errs []error
	for _, name := range names {
		if n, err := strconv.Atoi(name); err == nil && n < m.first() && name == (generation{Number: n}).folder() {
			_, err := removeLogs(d, filepath.Join(dir, name))
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// removeLogs removes the files of the logs in the folder of a generation, and the folder unless it has other files.
func removeLogs(d disk.Disk, dir string) (removed int, err error) {
	names, err := d.List(dir)
	if err != nil {
		return 0, fmt.Errorf("drop a generation of the journal: %w", err)
	}
	for _, name := range names {
		if isReplayed(name) || wal.IsSpare(name) {
			err = errors.Join(err, d.Remove(filepath.Join(dir, name)))
			removed++
		}
	}
	switch {
	case err != nil:
		return 0, fmt.Errorf("drop a generation of the journal: %w", err)
	case removed < len(names):
		return removed, nil
	}
	return removed, d.RemoveDir(dir)
}

// isReplayed reports whether a file in the folder of a generation is one that a replay reads.
func isReplayed(name string) bool {
	return wal.IsSegment(name) || wal.IsStaging(name) || name == momentsName || name == headsName
}

// Owns reports whether an entry of a journal's folder has one of the names that a journal uses.
func Owns(name string) bool {
	number, err := strconv.Atoi(name)
	return err == nil && name == (generation{Number: number}).folder() || name == metaName || name == metaName+".tmp" || name == FollowersFolder
}

// After is the position behind everything that there is of a journal which is not
// recorded any more: a snapshot of that position makes all of it superfluous.
func After(d disk.Disk, dir string) (*Position, error) {
	f, err := d.Open(filepath.Join(dir, metaName)) // readMeta would make up a journal
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the journal: %w", err)
	}
	_ = f.Close()
	m, err := readMeta(d, dir)
	if err != nil || len(m.Generations) == 0 && m.Next == 0 {
		return nil, err
	}
	return &Position{Identity: m.Identity, Generation: m.next()}, nil
}

// A MissingError says that what has to be played is not there.
type MissingError struct{ Reason string }

func (e *MissingError) Error() string { return e.Reason }

// from is the first record to be played of each log of a generation, nil if all of it is to
// be left out.
func (o *Options) from(g generation) ([]uint64, error) {
	if g.Base > o.Loaded && (o.From == nil || g.Number >= o.From.Generation) {
		if g.Pending && g.Base > o.Newest {
			return nil, nil
		}
		return nil, &MissingError{fmt.Sprintf("generation %d of the journal was begun behind snapshot %d, which cannot be read", g.Number, g.Base)}
	}
	switch {
	case o.From == nil || g.Number > o.From.Generation:
		return g.beginning(), nil
	case g.Number < o.From.Generation || len(o.From.Next) == 0:
		return nil, nil
	case len(o.From.Next) != g.Shards:
		return nil, fmt.Errorf("the snapshot is of %d logs, and generation %d of the journal has %d", len(o.From.Next), g.Number, g.Shards)
	}
	return o.From.Next, nil
}

// beginning is the first record of each log of a generation.
func (g generation) beginning() []uint64 {
	first := make([]uint64, g.Shards)
	for i := range first {
		first[i] = 1
	}
	return first
}

// covers says what is missing of a log that is to be played from a record on.
func covers(g generation, log int, from uint64, read *wal.Recovery) error {
	switch {
	case read.First > from:
		return &MissingError{fmt.Sprintf("records %d to %d of log %d in generation %d of the journal are missing", from, read.First-1, log, g.Number)}
	case read.Last+1 < from:
		return &MissingError{fmt.Sprintf("log %d in generation %d of the journal ends with record %d, and a snapshot was taken after record %d",
			log, g.Number, read.Last, from-1)}
	}
	return nil
}
