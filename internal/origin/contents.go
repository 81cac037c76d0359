package origin

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/snapshot"
)

// Two losses leave a directory that a crash could also have left, so Record notes what was there:
//
//   - A snapshot without its manifest looks like one whose writer was interrupted. The file of the snapshots' folder
//     has the newest manifest, without the list of files, and is written after that manifest.
//   - A directory without its journal looks new, unless a snapshot or checkpoint names the journal. While the journal is
//     the only part with data, the data directory itself has a file datadir.OriginName.

// RequirePresent returns an error if a data directory has lost the manifest or the journal that a start would begin with.
func RequirePresent(dir string) error {
	if name, err := datadir.BackendOf(dir); name != "" || err != nil {
		return nil // a start begins with the checkpoint, or reports the error
	}
	if m := LostManifest(dir); m != nil {
		return fmt.Errorf("%s is missing, although snapshot %d was completed", filepath.Join(dir, datadir.Snapshots, m.FileNames()[0]), m.Number)
	}
	if LostJournal(dir) {
		return fmt.Errorf("the AOF in %s is missing, and it had all data of %s", filepath.Join(dir, datadir.Journal), dir)
	}
	return nil
}

// LostManifest returns the manifest of the newest snapshot if only that snapshot's other files are left, and otherwise nil.
func LostManifest(dir string) *snapshot.Manifest {
	folder := filepath.Join(dir, datadir.Snapshots)
	if f, _ := readFile(folder); f.Newest != nil {
		return snapshot.RebuildManifest(disk.Reading{}, folder, *f.Newest)
	}
	return nil
}

// LostJournal reports whether a data directory has no data, although it had a journal at the last Record.
func LostJournal(dir string) bool {
	_, found := readFile(dir)
	return found && !slices.ContainsFunc(readParts(dir), func(p part) bool { return p.hasData })
}

// newestManifest returns the file.Newest of a part.
func newestManifest(p part) *snapshot.Manifest {
	if filepath.Base(p.folder) != datadir.Snapshots {
		return nil
	}
	if LostManifest(filepath.Dir(p.folder)) != nil { // a running server is about to save its dataset anew
		return p.file.Newest
	}
	all, _, _ := snapshot.List(disk.Reading{}, p.folder)
	if len(all) == 0 {
		return nil
	}
	all[0].Files = nil
	return &all[0]
}

// noteJournal writes or removes the file of the data directory itself.
func noteJournal(dir string, parts []part, f file) error {
	withData := slices.DeleteFunc(slices.Clone(parts), func(p part) bool { return !p.hasData })
	if len(withData) == 1 && filepath.Base(withData[0].folder) == datadir.Journal {
		return f.write(dir)
	}
	if err := os.Remove(filepath.Join(dir, datadir.OriginName)); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return disk.OS{}.SyncDir(dir)
}
