package datatools

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"hyperkv/engine/durable"
	"hyperkv/engine/tiering"
	"hyperkv/internal/origin"
	"hyperkv/internal/progress"
	"hyperkv/internal/redisfiles"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	snapshots "hyperkv/persist/snapshot"
)

var (
	errDamaged = errors.New("the data is damaged: see above")
	errRefused = errors.New("a start would be refused: see above")
)

// Check reads everything in a data directory that no server uses, says what is there
// and what a start would do, and with repair mends what is damaged.
func Check(out io.Writer, meter *progress.Meter, dir string, repair bool) error {
	return CheckWith(out, meter, dir, CheckOptions{Repair: repair})
}

// CheckOptions say how a data directory is checked.
type CheckOptions struct {
	Repair bool
	// NoReplay reads the log without running its commands, which needs no memory for the dataset.
	NoReplay bool
}

// CheckWith is Check with options.
func CheckWith(out io.Writer, meter *progress.Meter, dir string, o CheckOptions) error {
	repair := o.Repair
	if err := datadir.RequireComplete(dir); err != nil {
		return err
	}
	if datadir.OfNode(dir) { // it may also have the data that it is yet to bring
		if err := checkNode(out, dir, o); err != nil || !datadir.HoldsData(dir) {
			return err
		}
	}
	if !datadir.HoldsData(dir) && !hasLeftovers(dir) && !origin.LostJournal(dir) {
		if paths := redisfiles.In(dir); len(paths) > 0 {
			_, err := fmt.Fprintf(out, "%s: there is no data of HyperKV here. %s looks like that of a Redis, which a first start loads and checks\n", dir, paths[0])
			return err
		}
		_, err := fmt.Fprintf(out, "%s: there is no data here, and a start would begin with nothing\n", dir)
		return err
	}
	l, err := LockUnused(dir, "check", !repair)
	if err != nil {
		return err
	}
	defer l.Release()
	c := checker{out: out, meter: meter, dir: dir, disk: disk.Reading{}, repair: repair, replay: !o.NoReplay}
	if repair {
		c.disk = disk.OS{}
	}
	shared := origin.RequireOwn(dir)
	if shared != nil && repair {
		return shared
	}
	warnIfPartial(out, dir)
	c.checkLeftovers()
	start := c.run()
	if c.rewritten {
		if _, err := origin.BeginEpoch(dir); err != nil {
			c.say("warning: the folders cannot be marked as repaired, so do not put back any folder from before the repair: %v", err)
		}
	}
	switch {
	case shared != nil:
		return fmt.Errorf("a start would be refused: %w", shared)
	case c.unrepaired > 0:
		return errDamaged
	case start.err != nil:
		return errRefused
	}
	if o.NoReplay {
		c.say("the commands in the log were not run: a start may still reject one")
	}
	_, err = fmt.Fprintf(out, "%s: ok\n", dir)
	return err
}

// A checker reads a data directory that nobody else uses, says what is there, and finds out
// what a start would make of it, with the code of a start.
type checker struct {
	out    io.Writer
	meter  *progress.Meter
	dir    string
	disk   disk.Disk
	repair bool
	replay bool // see tryReplay

	// unloadable is what keeps a snapshot from being loaded, by number. Those whose manifests are
	// damaged are among them.
	unloadable map[uint64]error
	// unrepaired counts what is damaged and was not repaired.
	unrepaired int
	// unreadable counts the damaged values of the backend.
	unreadable int
	// rewritten says that a repair has changed which writes a start replays, and so begins an epoch.
	rewritten bool
	// newest is the newest snapshot that can be read, nil if there is none.
	newest *snapshots.Manifest
	// checkpoint is the last of the backend that has the dataset, and backendErr why that cannot be loaded.
	checkpoint *tiering.State
	backend    string // its name
	backendErr error
	// The lowest setting of databases that each snapshot, by number, and the backend need.
	snapshotDatabases map[uint64]int
	backendDatabases  int
}

func (c *checker) say(format string, args ...any) { fmt.Fprintf(c.out, format+"\n", args...) }

func (c *checker) folder(name string) string { return filepath.Join(c.dir, name) }

// run reads, and repairs if that is wanted.
func (c *checker) run() (start expectedStart) {
	c.meter.Begin("checking", BytesIn(c.folder(datadir.Snapshots))+2*BytesIn(c.folder(datadir.Journal)))
	c.disk = meteredDisk{c.disk, c.meter}
	c.unloadable, c.snapshotDatabases = map[uint64]error{}, map[uint64]int{}
	if m := origin.LostManifest(c.dir); m != nil {
		c.restoreManifest(m)
		defer func() { c.keepManifestIf(start.err == nil, m) }()
	} else if origin.LostJournal(c.dir) {
		c.giveUpJournal()
	}
	c.readSnapshots()
	c.readBackend()
	b, err := c.basis()
	c.newest = b.Loaded
	o := c.journalOptions()
	if err == nil {
		_, err = b.Journal(&o)
	}
	var lost *durable.LostJournalError
	if errors.As(err, &lost) && b.Checkpoint != nil {
		c.detachCheckpoint()
	} else if lost != nil {
		c.detachSnapshot(b.Loaded)
	}
	c.readLogs(o, err != nil)
	start = c.expectStart()
	if c.replay {
		c.tryReplay(&start)
	}
	if skipped := start.repeated.Skipped; c.repair && start.err == nil && c.removeDamagedSnapshots() {
		start = c.expectStart()
		start.repeated.Skipped = skipped
	}
	c.reportUnreadable(start)
	c.say("%s", start)
	return start
}

// snapshotError says what readSnapshots has found.
func (c *checker) snapshotError(m *snapshots.Manifest) error { return c.unloadable[m.Number] }
