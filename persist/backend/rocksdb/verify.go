//go:build cgo && unix && rocksdb

package rocksdb

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"hyperkv/internal/fileguard"
	"hyperkv/persist/backend"
)

const (
	currentName, identityName, manifestPrefix = "CURRENT", "IDENTITY", "MANIFEST-"
	// manifestBytesMax is the size at which RocksDB begins another manifest. It also does so after a failed write.
	manifestBytesMax = 16 << 20
)

// fileState is what a store knows of its files, to notice when another program changes them. RocksDB opens,
// creates and deletes files by name, in threads of its own. So it is given a fileguard.PinnedPath, and stays in its folder
// wherever that is moved. Guarded by mu.
type fileState struct {
	mu       sync.Mutex
	identity string
	// readOnlyManifest is the manifest of a store that only reads.
	readOnlyManifest string
	// seen has the live files as they were first seen. Only the manifest is ever written again.
	seen map[string]fs.FileInfo
	// changed is set for good once files in the store's own folder have changed.
	changed error
}

// noteFiles is called once the store is open.
func (s *store) noteFiles() {
	current, _ := os.ReadFile(filepath.Join(s.path, currentName)) // RocksDB has just read it
	s.files.readOnlyManifest = strings.TrimSpace(string(current))
	_ = s.verify(true) // the next call finds the same
}

// VerifyFiles implements backend.FileVerifier.
func (s *store) VerifyFiles() error { return s.guard.Do(func() error { return s.verify(true) }) }

// verify looks at the folder and the manifest, and with all at each live file.
func (s *store) verify(all bool) error {
	f := &s.files
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := s.compareFiles(all); err != nil && !errors.Is(f.changed, backend.ErrFilesReplaced) {
		if f.changed == nil && !s.options.ReadOnly {
			s.db.stopCompactions()
			keepFiles(s.db)
		}
		f.changed = err
	}
	if fileguard.IsAt(s.folder, s.options.Dir) {
		return f.changed
	}
	names, err := os.ReadDir(s.options.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return f.changed
	}
	if slices.ContainsFunc(names, func(e os.DirEntry) bool { return e.Name() == currentName || hasRecords(e.Name()) }) {
		return fmt.Errorf("%s %w", s.options.Dir, backend.ErrFilesReplaced)
	}
	return fmt.Errorf("%s %w", s.options.Dir, backend.ErrFilesLost)
}

func hasRecords(name string) bool {
	return strings.HasSuffix(name, ".sst") || strings.HasSuffix(name, ".blob")
}

func isManifest(name string) bool { return strings.HasPrefix(name, manifestPrefix) }

// compareFiles returns what has become of the files in the store's own folder. It needs files.mu.
func (s *store) compareFiles(all bool) (found error) {
	f := &s.files
	if s.options.ReadOnly { // such a RocksDB does not tell its manifest, which never changes
		culprit, what := s.compareCurrent(f.readOnlyManifest, 0)
		if what != nil {
			return fmt.Errorf("%s %w", filepath.Join(s.options.Dir, culprit), what)
		}
		return nil
	}
	live, manifestBytes := liveFiles(s.db)
	seen := make(map[string]fs.FileInfo, len(live))
	for _, name := range live {
		if seen[name] = f.seen[name]; !isManifest(name) && (!hasRecords(name) || !all && seen[name] != nil) {
			continue
		}
		now, err := os.Stat(filepath.Join(s.path, name))
		if seen[name] == nil {
			seen[name] = now
		}
		culprit, what := name, error(nil)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			what = backend.ErrFilesLost
		case err != nil:
		case isManifest(name) && !os.SameFile(now, seen[name]), hasRecords(name) && now.Size() > seen[name].Size():
			what = backend.ErrFilesReplaced
		case isManifest(name) && now.Size() < manifestBytes && now.Size() > 0: // or truncated: an older copy looks the same
			what = backend.ErrFilesReplaced
		case now.Size() == 0 || now.Size() < seen[name].Size():
			what = backend.ErrFilesLost
		}
		if isManifest(name) && what != backend.ErrFilesReplaced {
			if other, err := s.compareCurrent(name, manifestBytes); err != nil {
				culprit, what = other, err
			}
		}
		if what == nil || found != nil && (what == backend.ErrFilesLost || errors.Is(found, what)) {
			continue
		}
		if still, _ := liveFiles(s.db); slices.Contains(still, name) { // or RocksDB itself has just replaced the file
			found = fmt.Errorf("%s %w", filepath.Join(s.options.Dir, culprit), what)
		}
	}
	f.seen = seen
	return found
}

// compareCurrent checks the two files that say which database the folder has.
func (s *store) compareCurrent(manifest string, manifestBytes int64) (culprit string, what error) {
	identity, _ := os.ReadFile(filepath.Join(s.path, identityName)) // RocksDB does not need it
	if s.files.identity == "" {
		s.files.identity = string(identity)
	} else if !strings.HasPrefix(s.files.identity, string(identity)) {
		return identityName, backend.ErrFilesReplaced
	}
	text, err := os.ReadFile(filepath.Join(s.path, currentName))
	named, own := string(text), manifest+"\n"
	switch newer := len(named) > len(own) || named > own; {
	case err != nil && !errors.Is(err, fs.ErrNotExist), named == own:
	case strings.HasPrefix(own, named):
		return currentName, backend.ErrFilesLost
	case !newer || !s.mayBeginManifest(manifestBytes):
		return currentName, backend.ErrFilesReplaced
	}
	return "", nil
}

// mayBeginManifest reports whether RocksDB has a reason to name a new manifest, which it lists only a moment later.
func (s *store) mayBeginManifest(manifestBytes int64) bool {
	_, now := liveFiles(s.db)
	return max(manifestBytes, now) >= manifestBytesMax || s.property("background-errors") > 0
}
