package durable

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/snapshot"
	"hyperkv/internal/fileguard"
	"hyperkv/internal/origin"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
	snapshots "hyperkv/persist/snapshot"
)

// A running server does not fail when its files are deleted, moved or damaged: it writes on to the files that it has open, and
// the next start finds nothing. So the saver looks for the files once a second and at the end, and saves the dataset anew:
//
//	gone                                       remedy
//	the backend                                a snapshot takes its place; writes are refused until a restart
//	a file of the journal                      a snapshot or checkpoint, and a new generation of the journal
//	the newest snapshot, LOCK, backend.json    a snapshot or checkpoint

// deletions is what the saver knows of deleted files. Owned by the saver's goroutine.
type deletions struct {
	// suspected says that a file was missing at the last look. The second look acts, so that "rm -r" can end first.
	suspected bool
	// unrestored says that a deletion was found, and that restoreFolders has not succeeded since.
	unrestored bool
	// unverified says that the data directory was locked anew, and may hold another server's data.
	unverified bool
	// epochDue says that restoreFolders has succeeded, and that the dataset has not been saved since.
	epochDue bool
	// snapshot is the newest that was loaded or written; nil if there is none.
	snapshot *snapshots.Manifest
	// journal has been abandoned, and no new generation has replaced it yet.
	journal *journal.Journal
	// backendReplaced says that a snapshot has taken the place of a deleted backend.
	backendReplaced bool
}

// watchFiles is called once a second.
func (s *saver) watchFiles() {
	if !s.d.claim.Taken() && !s.deleted.unrestored {
		return
	}
	found := s.inspectFiles()
	if found.Foreign != nil {
		_ = s.keepRescued(false) // which logs the error, and tries again
		return
	}
	s.mu.Lock()
	waits := s.now.LastError != nil && time.Since(s.tried) < retryAfter
	s.mu.Unlock()
	if waits {
		return
	}
	path, remedy := s.findDeleted(found)
	confirmed := remedy != nil && s.deleted.suspected
	s.deleted.suspected = remedy != nil && !confirmed
	if confirmed {
		_ = s.saveAnew(path, remedy) // take has logged the error, and a later look tries again
	}
}

// mendFiles comes before a snapshot that somebody has asked for, which no start could use beside a damaged journal or backend.
func (s *saver) mendFiles(why engine.SnapshotReason) error {
	found := s.inspectFiles()
	path, remedy := s.findDeleted(found)
	if found.Foreign != nil || remedy == nil {
		return nil
	}
	err := s.saveAnew(path, remedy)
	if err == nil {
		s.announce(why)
	}
	return err
}

func (s *saver) saveAnew(path string, remedy func() error) error {
	s.d.log.Error("a file of the data directory has been deleted or moved, or was changed: the dataset is saved anew", "file", path)
	s.deleted.unrestored = true
	return remedy()
}

// findDeleted returns the deleted or damaged file with the gravest consequences, and its remedy; nil as a rule.
func (s *saver) findDeleted(found fileguard.Findings) (path string, remedy func() error) {
	d, damaged := s.d, found.Damaged
	if !d.claim.Taken() && !s.deleted.unrestored {
		return "", nil
	}
	if !s.deleted.backendReplaced && (d.backendDeleted.Load() || d.backend.Deleted()) {
		return d.folder(datadir.Backend), s.replaceBackend
	}
	if j := d.journal.Load(); j != nil {
		if path := j.DeletedFile(); path != "" {
			return path, s.replaceLog
		} else if i := slices.IndexFunc(damaged, d.isInJournal); i >= 0 {
			return damaged[i], s.replaceLog
		} else if !d.claim.Holds(datadir.Journal) || errors.Is(j.Failed(), fileguard.ErrChanged) {
			return d.folder(datadir.Journal), s.replaceLog
		}
	} else if s.repair.reopen != nil {
		lost := slices.Concat(damaged, found.Missing)
		if i := slices.IndexFunc(lost, d.isInJournal); i >= 0 {
			return lost[i], s.replaceLog
		}
	} else if s.deleted.journal != nil && d.engine.Params.Bool("appendonly") && !s.deleted.backendReplaced {
		return "", nil // setLog is being retried
	}
	if !d.claim.Holds(datadir.LockName) || s.deleted.unrestored || s.deleted.epochDue {
		return d.folder(datadir.LockName), s.replaceBasis
	}
	if path := s.deletedBasisFile(); path != "" {
		return path, s.replaceBasis
	}
	if len(damaged) > 0 {
		return damaged[0], s.replaceBasis
	}
	return "", nil
}

// startsFromBackend reports whether the next start is to begin with a checkpoint.
func (d *Data) startsFromBackend() bool { return d.checkpointed() && !d.backendDeleted.Load() }

// deletedBasisFile returns a missing file without which a start cannot load the newest snapshot or checkpoint.
func (s *saver) deletedBasisFile() string {
	d, m := s.d, s.deleted.snapshot
	switch {
	case d.startsFromBackend():
		name, err := datadir.BackendOf(d.o.Config.DataDir)
		if _, unreadable := errors.AsType[*fs.PathError](err); name != "" || unreadable {
			return ""
		}
		return d.folder(datadir.BackendName)
	case m == nil:
		return ""
	case m.Journal != nil && d.journal.Load() == nil:
		if path := disk.FirstMissing(disk.OS{}, d.folder(datadir.Journal), journal.MetaName); path != "" {
			return path
		}
	}
	return disk.FirstMissing(disk.OS{}, d.folder(datadir.Snapshots), m.FileNames()...)
}

// replaceBasis takes a snapshot or a checkpoint, whichever the next start is to begin with.
func (s *saver) replaceBasis() error {
	why := engine.SnapshotSave
	if s.d.startsFromBackend() {
		why = engine.SnapshotRewrite
	}
	s.announce(why)
	return s.take(s.ctx, why, false)
}

// replaceLog begins a new generation. If that fails, writes are refused until the retry of setLog succeeds.
func (s *saver) replaceLog() error {
	defer s.d.backend.Unanchor()()
	s.d.unkept.set(s.d.logFailure()) // replies that a failed journal has held must not leave without one
	s.d.onDisk.Store(false)
	s.abandonLog()
	err := s.setLog(true)
	s.d.unkept.set(err)
	return err
}

func (s *saver) abandonLog() {
	defer s.d.backend.Unanchor()()
	if j := s.d.journal.Load(); j != nil {
		s.kept.Store(nil)
		s.d.detachLog(j)
		j.Abandon()
		s.deleted.journal = j
	}
}

// dropAbandonedLog removes what is left of an abandoned journal, once j has replaced it.
func (s *saver) dropAbandonedLog(j *journal.Journal) {
	if s.deleted.journal == nil {
		return
	}
	s.deleted.journal = nil
	if err := j.DropEarlier(); err != nil {
		s.d.log.Warn("the rest of the deleted log could not be removed", "err", err)
	}
}

var errBackendDeleted = errors.New("its files have been deleted: restart the server once its log says that a snapshot has replaced them")

// replaceBackend saves what the open files of a deleted backend still give. The next start fills a new backend with it.
func (s *saver) replaceBackend() error {
	d := s.d
	d.backendDeleted.Store(true)
	d.unkept.set(errBackendDeleted)
	s.abandonLog()
	if err := s.replaceBasis(); err != nil {
		if errors.Is(err, snapshot.ErrUnreadable) { // no start may take a part for the dataset, but the part is worth keeping
			_ = s.keepRescued(true) // which logs the error
		}
		return err
	}
	err := s.inspectFiles().Foreign
	if err == nil {
		err = d.backend.Disown()
	}
	if err == nil && s.deleted.snapshot.Journal != nil {
		err = d.dropLogBefore((*journal.Position)(s.deleted.snapshot.Journal), nil)
	}
	if err != nil {
		d.log.Error("the snapshot could not take the place of the deleted storage backend", "err", err)
		return err
	}
	s.deleted.backendReplaced = true
	d.log.Error("a snapshot has replaced the deleted storage backend: writes are refused until a restart")
	return nil
}

// restoreFolders comes before each snapshot or checkpoint of the saver. After a deletion it locks the data directory
// again, and writes the files that say what the directory holds. It never writes into another server's data.
func (s *saver) restoreFolders() error {
	d, dir := s.d, s.d.o.Config.DataDir
	if !d.claim.Taken() && !s.deleted.unrestored {
		if err := d.adoptIfEmpty(); err != nil {
			return err
		}
	}
	found := s.inspectFiles()
	if found.Foreign != nil {
		return found.Foreign
	}
	if !d.claim.Holds(datadir.LockName) || !d.claim.Holds(datadir.Journal) || !d.claim.Holds(datadir.Snapshots) {
		s.deleted.unrestored, s.deleted.unverified = true, true
		d.claim.Release()
	}
	if !s.deleted.unrestored {
		return nil
	}
	err := d.take()
	if meta := filepath.Join(d.folder(datadir.Journal), journal.MetaName); err == nil && slices.Contains(found.Damaged, meta) {
		if _, unreadable := journal.After(d.files, d.folder(datadir.Journal)); unreadable != nil {
			err = os.Remove(meta) // it is cut short, and so of no more use than a deleted one
		}
	}
	if err == nil && s.deleted.unverified {
		err = origin.RequireDirectory(dir, d.directoryID)
		s.deleted.unverified = err != nil
	}
	if err == nil && s.store != nil {
		err = d.guardFolder(datadir.Snapshots)
	}
	if err == nil {
		err = d.files.Reset()
	}
	if j := s.deleted.journal; err == nil && j != nil {
		err = j.RestoreMeta()
	}
	if name, _ := datadir.BackendOf(dir); err == nil && name == "" && d.startsFromBackend() && !d.backend.Deleted() {
		err = datadir.SetBackend(dir, d.backend.Name())
	}
	if err != nil {
		return fmt.Errorf("restore the data directory: %w", err)
	}
	d.recordOrigin(origin.Record)
	s.deleted.unrestored, s.deleted.epochDue = false, true
	return nil
}

// noteSaved comes after each snapshot or checkpoint of the saver. Until then, a folder that was only moved away may return.
func (s *saver) noteSaved() {
	if s.deleted.epochDue {
		s.deleted.epochDue = false
		s.d.recordOrigin(origin.BeginEpoch)
	}
}
