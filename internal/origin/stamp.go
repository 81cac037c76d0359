package origin

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
	"hyperkv/persist/snapshot"
)

// A part is an existing folder of a single server's data directory.
type part struct {
	folder  string
	file    file
	hasData bool
}

// stamped reports whether the part's stamp counts. The file of an empty part has outlived its data.
func (p part) stamped() bool { return p.hasData && p.file.Stamp != stamp{} }

func (p part) has(s stamp) bool { return s != stamp{} && (p.file.Stamp == s || p.file.Next == s) }

// readParts leaves out the backend's folder unless the backend has the dataset.
func readParts(dir string) []part {
	backend, _ := datadir.BackendOf(dir) // the reader of a part reports its errors, here and below
	return readPartsWith(dir, backend)
}

func readPartsWith(dir, backend string) (parts []part) {
	add := func(name string, hasData func(folder string) bool) {
		folder := filepath.Join(dir, name)
		if info, err := os.Stat(folder); err == nil && info.IsDir() {
			f, _ := readFile(folder)
			parts = append(parts, part{folder, f, hasData(folder)})
		}
	}
	if backend != "" {
		add(datadir.Backend, func(folder string) bool {
			_, lacks := datadir.LacksBackend(folder, backend)
			return !lacks
		})
	}
	add(datadir.Snapshots, func(folder string) bool {
		all, damaged, _ := snapshot.List(disk.Reading{}, folder)
		return len(all)+len(damaged) > 0
	})
	add(datadir.Journal, func(folder string) bool {
		end, err := journal.After(disk.Reading{}, folder)
		return end != nil || err != nil
	})
	return parts
}

// commonStamp returns the stamp of all stamped parts, which is empty if there are none.
func commonStamp(parts []part) (stamp, error) {
	stamped := slices.DeleteFunc(slices.Clone(parts), func(p part) bool { return !p.stamped() })
	if len(stamped) == 0 {
		return stamp{}, nil
	}
	first, other := stamped[0], 0
	for _, candidate := range []stamp{first.file.Next, first.file.Stamp} {
		if other = slices.IndexFunc(stamped, func(p part) bool { return !p.has(candidate) }); other < 0 {
			return candidate, nil
		}
	}
	return stamp{}, mismatch(first, stamped[other])
}

func mismatch(a, b part) error {
	if a.file.Stamp.Directory != b.file.Stamp.Directory {
		return fmt.Errorf("%s and %s do not belong together: the first is of data directory %s, last at %s, and the second of %s, last at %s. "+
			"Mount or put back the right folder, or move the wrong one away", a.folder, b.folder, a.file.Stamp.Directory, a.file.dir(), b.file.Stamp.Directory, b.file.dir())
	}
	if a.file.Stamp.Epoch > b.file.Stamp.Epoch {
		a, b = b, a
	}
	return fmt.Errorf("%s and %s do not belong together: the first is of epoch %d, and the second of epoch %d, which began while the first was away. "+
		"Move the first away, or put back all folders from before the repair", a.folder, b.folder, a.file.Stamp.Epoch, b.file.Stamp.Epoch)
}

// RequireMatching returns an error that names two parts of a data directory if they do not belong together.
func RequireMatching(dir string) error {
	_, err := commonStamp(readParts(dir))
	return err
}

// BackendMatches reports whether the parts would belong together if the backend's folder had the dataset.
func BackendMatches(dir, backend string) bool {
	_, err := commonStamp(readPartsWith(dir, backend))
	return err == nil
}

// RequireDirectory returns an error if a data directory has data that is not of the ID which Record has returned.
func RequireDirectory(dir, id string) error {
	for _, p := range readParts(dir) {
		if p.hasData && p.file.Stamp.Directory != id {
			return fmt.Errorf("%s has been replaced by a folder with other data: restart the server to use that data, or move the folder away", p.folder)
		}
	}
	return nil
}

// Record writes the origin of each part of a locked data directory, and returns the directory's ID. The caller has found
// that no part is missing, because a part that returns may not match afterwards.
func Record(dir string) (id string, err error) { return record(dir, 0) }

// BeginEpoch is Record for a directory whose data no longer goes with the parts that are absent now.
func BeginEpoch(dir string) (id string, err error) { return record(dir, 1) }

func record(dir string, epochs int) (id string, err error) {
	path, err := pathOf(dir)
	if err != nil {
		return "", err
	}
	parts := readParts(dir)
	current, err := commonStamp(parts)
	if err != nil {
		return "", err
	}
	next := stamp{current.Directory, max(current.Epoch, 1) + epochs}
	// A copy goes on differently from its original, and nothing tells a copy from a directory that was moved.
	if next.Directory == "" || slices.ContainsFunc(parts, func(p part) bool { return p.stamped() && p.file.Path != path }) {
		next.Directory = rand.Text()
	}
	to := file{Stamp: next, Path: path}
	if err := restamp(parts, current, to); err != nil {
		return next.Directory, err
	}
	return next.Directory, noteJournal(dir, parts, to)
}

// restamp gives all parts a file. No part loses the current stamp before every part has the next stamp too, so the parts
// match wherever a crash or a full disk interrupts the change.
func restamp(parts []part, current stamp, to file) error {
	for _, p := range parts {
		if p.stamped() && to.Stamp != current {
			if err := (file{Stamp: current, Next: to.Stamp, Path: p.file.Path, Newest: p.file.Newest}).write(p.folder); err != nil {
				return err
			}
		}
	}
	for _, p := range parts {
		to.Newest = newestManifest(p)
		if err := to.write(p.folder); err != nil {
			return err
		}
	}
	return nil
}
