package durable

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/snapshot"
	"hyperkv/internal/fileguard"
	"hyperkv/persist/backend"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
	snapshots "hyperkv/persist/snapshot"
	"hyperkv/shard"
)

// Another program may put other data in the place of a running server's files, as an operator does who puts a copy back.
// The server cannot know which of the two datasets is wanted, so it keeps both:
//
//  1. Data.files and the storage backend refuse to change foreign files. The saver finds them within a second.
//  2. The server refuses writes, and abandons its journal.
//  3. The server writes a rescue snapshot into a new folder, which is a data directory by itself.
//  4. If the copy was made over the server's files, those that it has not overwritten are set aside, because a start
//     would take them for the continuation of the copy. Until step 3 has succeeded they may be all that is left, and stay.
//  5. If the foreign files go away, the server saves its dataset anew, as after a deletion.

// rescuePrefix begins the name of the folder of a rescue snapshot.
const rescuePrefix = "rescued-"

// rescue is what the saver knows of the rescue snapshot. Owned by the saver's goroutine.
type rescue struct {
	name     string // of its folder; empty until it is needed
	folder   string
	manifest *snapshots.Manifest // nil until it is written
	dirty    uint64              // the changes that it holds
	missing  int64               // keys that it lacks, because the storage backend has lost their values
	retry    retry
	foreign  []string // the foreign files at the last scan
}

func (d *Data) newGuard() *fileguard.Guard {
	return fileguard.New(fileguard.Options{Roots: []string{d.folder(datadir.Journal), d.folder(datadir.Snapshots)}, Owns: isDataFile,
		Witness: d.requireOwnLock})
}

func isDataFile(path string) bool {
	return journal.HoldsData(filepath.Base(path)) || snapshots.NumberOf(path) != 0
}

func (d *Data) isInJournal(path string) bool {
	return strings.HasPrefix(path+string(filepath.Separator), d.folder(datadir.Journal)+string(filepath.Separator))
}

// scanFiles is fileguard.Guard.Scan for the whole data directory. Any goroutine may call it.
func (d *Data) scanFiles() fileguard.Findings {
	found := d.files.Scan()
	if name, _ := datadir.BackendOf(d.o.Config.DataDir); name != "" && name != d.backend.Name() {
		found.Foreign = cmp.Or(found.Foreign, fileguard.Replaced(d.folder(datadir.BackendName)))
	}
	if errors.Is(d.backend.VerifyFiles(), backend.ErrFilesReplaced) {
		found.Foreign = cmp.Or(found.Foreign, fileguard.Replaced(d.folder(datadir.Backend)))
	}
	advice := "restart the server to use the other data, or move that data away"
	if len(found.ForeignFiles) > 0 && !slices.ContainsFunc(found.ForeignFiles, d.isInJournal) && !d.claim.Usurped() {
		advice = `move that data away. To use a backup, stop the server and run "hyperkv restore"` // a start would prefer its newer files
	}
	if found.Foreign != nil {
		found.Foreign = fmt.Errorf("%w: %s", found.Foreign, advice)
	}
	return found
}

// requireOwnFiles returns an error if the data directory is known to have foreign files. Any goroutine may call it.
func (d *Data) requireOwnFiles() error {
	return cmp.Or(d.displaced.get(), d.files.Foreign(), d.requireOwnLock())
}

func (d *Data) requireOwnLock() error {
	if d.claim.Usurped() {
		return fileguard.Replaced(d.folder(datadir.LockName))
	}
	return nil
}

// openHome notes the directory that has just been locked.
func (d *Data) openHome() {
	d.closeHome()
	d.home, _ = os.Open(d.o.Config.DataDir) // without it, a rescue goes to the directory's path
}

func (d *Data) closeHome() {
	if d.home != nil {
		_ = d.home.Close()
		d.home = nil
	}
}

// adoptIfEmpty is for the first snapshot of a server that has kept nothing so far. Another server may have used the data
// directory meanwhile. Its files stay foreign, unless it has ended without a write.
func (d *Data) adoptIfEmpty() error {
	lock, err := datadir.TakeToRead(d.o.Config.DataDir)
	if err != nil {
		return err
	}
	defer lock.Release()
	foreign := d.files.Scan().ForeignFiles
	if len(foreign) == 0 || slices.ContainsFunc(foreign, func(path string) bool { return !d.isInJournal(path) }) {
		return nil
	}
	options := d.journalOptions()
	options.Disk, options.Player = disk.Reading{}, journal.IdlePlayer
	if found, err := journal.Replay(options); err != nil || found.Units > 0 {
		return nil
	}
	return d.files.Adopt()
}

// inspectFiles scans the data directory, and takes step 2 if there are foreign files.
func (s *saver) inspectFiles() fileguard.Findings {
	d := s.d
	found := d.scanFiles()
	if found.Foreign == nil {
		d.displaced.set(nil)
		d.rescued.Store(false)
		s.rescue.foreign = nil
		return found
	}
	if !d.claim.Taken() && !s.deleted.unrestored { // nothing of this server is there
		return found
	}
	if d.displaced.get() == nil {
		d.log.Error("other data has taken the place of the server's files: it is left alone, and writes are refused", "err", found.Foreign)
		s.rescue = rescue{}
	}
	d.displaced.set(found.Foreign)
	d.wakeWatch()
	s.deleted.unrestored = true
	if (d.journal.Load() != nil || s.repair.reopen != nil) && !d.engine.Busy() {
		s.giveUpLog(found.Foreign)
	}
	s.rescue.foreign = found.ForeignFiles
	return found
}

// setOwnFilesAside is step 4. A foreign LOCK shows that a whole directory has been copied. The copy of a single folder or file
// may need the server's other files.
func (s *saver) setOwnFilesAside() {
	d, foreign := s.d, s.rescue.foreign
	whole := d.claim.Usurped()
	if d.journal.Load() != nil || !whole && !slices.ContainsFunc(foreign, d.isInJournal) {
		return
	}
	paths, err := d.files.SetAside(func(path string) bool {
		return whole && len(foreign) > 0 || journal.IsTransient(filepath.Base(path))
	})
	if err != nil {
		d.log.Error("files of this server remain among the other data", "err", err)
	}
	if s.rescue.missing > 0 { // the files may have some of these keys
		return
	}
	for _, path := range paths {
		_ = os.Remove(path) // no start reads it
	}
}

// keepRescued is steps 3 and 4. Only the dataset of a replica goes on changing, and that is rescued once more at the end.
func (s *saver) keepRescued(atEnd bool) error {
	d, r := s.d, &s.rescue
	if r.manifest != nil {
		r.folder = s.rescueFolder() // it moves with the data directory
	}
	there := r.manifest != nil && disk.FirstMissing(disk.OS{}, filepath.Join(r.folder, datadir.Snapshots), r.manifest.FileNames()...) == ""
	if there && (!atEnd || r.dirty == d.engine.Stats().Dirty) {
		s.setOwnFilesAside() // the copy may have gone on
		return nil
	}
	if !atEnd && !r.retry.due() {
		return nil
	}
	if err := s.writeRescue(); err != nil {
		r.retry.postpone()
		d.log.Error("the server's own dataset could not be rescued", "folder", r.folder, "err", err)
		return err
	}
	s.setOwnFilesAside()
	d.rescued.Store(true)
	d.log.Warn("the server's own dataset has been rescued: the folder is a data directory", "folder", r.folder, "keys", r.manifest.Keys)
	return nil
}

// rescueFolder lies in the directory that the server has locked, wherever that is now.
func (s *saver) rescueFolder() string {
	s.rescue.name = cmp.Or(s.rescue.name, rescuePrefix+time.Now().UTC().Format("20060102T150405.000Z"))
	dir := s.d.o.Config.DataDir
	if home := s.d.home; home != nil {
		if now, err := filepath.EvalSymlinks(fileguard.PinnedPath(home)); err == nil && fileguard.IsAt(home, now) {
			dir = now
		}
	}
	return filepath.Join(dir, s.rescue.name)
}

func (s *saver) writeRescue() (err error) {
	e, r := s.d.engine, &s.rescue
	r.folder = s.rescueFolder()
	dir := filepath.Join(r.folder, datadir.Snapshots)
	defer func() {
		if err != nil { // an empty folder would pass for a rescue
			_, _ = os.Remove(dir), os.Remove(r.folder)
		}
	}()
	store, err := snapshots.Open(snapshots.Options{Disk: disk.OS{}, Dir: dir})
	if err != nil {
		return err
	}
	w, err := s.beginWriter(store)
	if err != nil {
		return err
	}
	var created int64
	var dirty uint64
	atCut := func(c *shard.Call) { created, dirty = e.NowMillis(), c.Dirty() }
	options := snapshot.Options{Native: true, Ledger: true, Reuse: true, AtCut: atCut}
	var missing atomic.Int64
	var firstMissing error
	if s.d.backend.VerifyFiles() != nil || s.d.backend.Deleted() { // otherwise a later attempt may read the values
		options.Unreadable = func(err error) {
			if missing.Add(1) == 1 {
				firstMissing = err
			}
		}
	}
	if _, err := snapshot.Take(s.ctx, e, options, s.sinkFor(w)); err != nil {
		return errors.Join(err, w.Abort())
	}
	m, err := w.Commit("HyperKV "+engine.Version, created, nil)
	if err != nil {
		return err
	}
	if r.manifest, r.dirty, r.missing = &m, dirty, missing.Load(); r.missing > 0 {
		s.d.log.Error("the rescue lacks the keys whose values were only in the storage backend's lost files", "missing_keys", r.missing, "first", firstMissing)
	}
	return nil
}

// endDisplaced ends a saver that has found foreign files. The error says where the dataset is.
func (s *saver) endDisplaced() error {
	const replaced = "other data has taken the place of the server's files"
	if s.d.engine.Busy() {
		return errors.New(replaced + ", and a script keeps the server from rescuing its own dataset")
	}
	if err := s.keepRescued(true); err != nil {
		return fmt.Errorf("%s, and its own dataset could not be rescued: %w", replaced, err)
	}
	if r := &s.rescue; r.missing > 0 {
		return fmt.Errorf("%s: its own dataset is in %s, but for %d of its keys, whose values are lost", replaced, r.folder, r.missing)
	}
	return fmt.Errorf("%s: its own dataset is in %s", replaced, s.rescue.folder)
}

// reportRescues reminds the operator of the rescue snapshots of earlier runs.
func (d *Data) reportRescues() {
	names, _ := d.files.List(d.o.Config.DataDir) // the start has reported what matters
	for _, name := range names {
		if strings.HasPrefix(name, rescuePrefix) {
			d.log.Warn("an earlier server has rescued its dataset when its files were replaced: that dataset is not loaded", "folder", d.folder(name))
		}
	}
}
