package fileguard

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// Findings are what other programs have done to the files.
type Findings struct {
	// Foreign is the error about a foreign file; nil if there is none.
	Foreign error
	// ForeignFiles has all foreign files. It does not depend on Options.Witness.
	ForeignFiles []string
	// Damaged has the damaged files, and the folders that are gone or have been replaced. Missing has the missing files.
	Damaged, Missing []string
}

// walk shows the roots, and the entries below them that have the owner's names. It follows symbolic links.
func (g *Guard) walk(visit func(path string, info fs.FileInfo)) (err error) {
	for left := slices.Clone(g.o.Roots); len(left) > 0; left = left[1:] {
		info, failed := os.Stat(left[0])
		if failed != nil || !info.IsDir() && (!info.Mode().IsRegular() || slices.Contains(g.o.Roots, left[0])) {
			continue
		}
		if visit(left[0], info); !info.IsDir() {
			continue
		}
		names, failed := g.List(left[0])
		if !isMissing(failed) {
			err = errors.Join(err, failed)
		}
		for _, name := range names {
			if path := filepath.Join(left[0], name); g.o.Owns(path) {
				left = append(left, path)
			}
		}
	}
	return err
}

func (g *Guard) newFolder(path string, info fs.FileInfo) folder {
	return folder{info: info, local: isLocal(path), root: slices.Contains(g.o.Roots, path)}
}

// Adopt takes the files that are there now for the owner's.
func (g *Guard) Adopt() error { return g.adopt(true) }

// Reset accepts the folders that are there now and the damaged files that are closed, and forgets the missing ones.
func (g *Guard) Reset() error { return g.adopt(false) }

func (g *Guard) adopt(all bool) error {
	g.naming.Lock()
	defer g.naming.Unlock()
	there := map[any]bool{}
	err := g.walk(func(path string, info fs.FileInfo) {
		if there[path] = true; info.IsDir() {
			g.folders.Store(path, g.newFolder(path, info))
		} else if r := g.record(path); all || r != nil && r.isClosedAndDamaged() {
			parent, _ := g.folder(filepath.Dir(path))
			r = &record{path: path, local: parent.local, info: info, size: info.Size(), modified: info.ModTime()}
			if f, err := os.Open(path); err == nil { // the reader of the file reports the error
				r.learn(f, info.Size())
				_ = f.Close()
			}
			g.files.Store(path, r)
		}
	})
	if err != nil {
		return err
	}
	for path := range g.files.Range {
		if !there[path] {
			g.files.Delete(path)
		}
	}
	for path := range g.folders.Range {
		if !there[path] {
			g.folders.Delete(path)
		}
	}
	return nil
}

func (r *record) isClosedAndDamaged() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.handles == 0 && r.examine() == damaged
}

// Scan compares all files. Changes are refused from then on if it finds a foreign file, and allowed again if it finds none.
func (g *Guard) Scan() (found Findings) {
	before := g.foreign.Load()
	if g.o.Witness != nil {
		found.Foreign = g.o.Witness()
	}
	paths := map[string]bool{}
	unlisted := g.walk(func(path string, _ fs.FileInfo) { paths[path] = true })
	for path := range g.files.Range {
		paths[path.(string)] = true
	}
	for path := range g.folders.Range {
		paths[path.(string)] = true
	}
	var suspects []string
	for path := range paths {
		if g.stateOf(path) != intact {
			suspects = append(suspects, path)
		}
	}
	g.confirm(suspects, &found)
	if found.Foreign != nil {
		_ = g.trip(found.Foreign)
	} else if unlisted != nil || !g.foreign.CompareAndSwap(before, nil) {
		found.Foreign = g.Foreign()
	}
	return found
}

// confirm looks at paths again while the owner changes no names.
func (g *Guard) confirm(suspects []string, found *Findings) {
	if len(suspects) == 0 {
		return
	}
	for !g.naming.TryLock() { // to queue behind the removal of a large file would hold up a log that begins a segment
		time.Sleep(time.Millisecond)
	}
	defer g.naming.Unlock()
	slices.Sort(suspects)
	for _, path := range suspects {
		switch s := g.stateOf(path); {
		case s == foreign:
			found.Foreign, found.ForeignFiles = cmp.Or(found.Foreign, Replaced(path)), append(found.ForeignFiles, path)
		case s == damaged:
			found.Damaged = append(found.Damaged, path)
		case s == missing:
			found.Missing = append(found.Missing, path)
		}
	}
}

// stateOf is examine for files and folders. Any file in a folder that has been replaced is foreign.
func (g *Guard) stateOf(path string) state {
	if g.folderIsLost(path) {
		return damaged
	}
	if g.folderIsLost(filepath.Dir(path)) {
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
			return foreign
		}
	}
	if slices.Contains(g.o.Roots, path) {
		return intact
	}
	return g.examine(path)
}

func (g *Guard) folderIsLost(path string) bool {
	f, known := g.folder(path)
	if !known {
		return false
	}
	now, err := os.Stat(path)
	return isMissing(err) || err == nil && f.replacedBy(now)
}

// asideSuffix ends the names that SetAside gives.
const asideSuffix = ".displaced"

// SetAside renames the intact files whose names the owner has added since Adopt, as far as choose selects them, and returns
// their new paths. It does so although there are foreign files. The owner has closed its files.
func (g *Guard) SetAside(choose func(path string) bool) (paths []string, err error) {
	g.naming.Lock()
	defer g.naming.Unlock()
	folders := map[string]bool{}
	for key, r := range g.files.Range {
		if path := key.(string); r.(*record).created && choose(path) && g.stateOf(path) == intact {
			if err := g.OS.Rename(path, path+asideSuffix); err != nil {
				return paths, err
			}
			g.files.Delete(path)
			folders[filepath.Dir(path)], paths = true, append(paths, path+asideSuffix)
		}
	}
	for dir := range folders {
		err = errors.Join(err, g.SyncDir(dir))
	}
	return paths, err
}
