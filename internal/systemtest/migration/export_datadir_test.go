package migration

import (
	"crypto/rand"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/persist/datadir"
)

// A data directory of a server that was killed is exported as the server would have it, in
// every format, and imported; nothing in it changes.
func TestExportOfDataDirectory(t *testing.T) {
	dir := t.TempDir()
	s := systemtest.StartDurable(t, dir, "everysec", 3, "--enable-debug-command", "yes")
	systemtest.FillDatabases(t, s)
	c := testkit.Connect(t, s)
	testkit.Expect(t, c, "OK", "SAVE")
	testkit.Expect(t, c, "OK", "SET", "behind the snapshot", "1")
	want := digest(t, s)
	testkit.Expect(t, c, "OK", "SET", "soon gone", "1", "PX", "1")
	if _, errs, failed := hyperkv(t, "export", dir, "--format", "jsonl"); !failed || !strings.Contains(errs, "or export a backup of it") {
		t.Errorf("a directory in use: %s", errs)
	}
	s.Kill()
	before := dataFiles(t, dir)
	file := filepath.Join(t.TempDir(), "dump.rdb")
	if _, errs, failed := hyperkv(t, "export", dir, "-o", file); failed {
		t.Fatal(errs)
	}
	lines, errs, failed := hyperkv(t, "export", dir, "--format", "jsonl")
	if failed || strings.Count(lines, "\n") < 100 || strings.Contains(lines, "soon gone") || !strings.Contains(lines, "behind the snapshot") {
		t.Errorf("%s\n%.1000s", errs, lines)
	}
	for _, source := range []string{file, dir} {
		to := systemtest.StartWithDebug(t, 2)
		if _, errs, failed := hyperkv(t, "import", source, "--to", to.Addr); failed {
			t.Fatal(errs)
		}
		if have := digest(t, to); have != want {
			t.Errorf("of %s the digest is %s, want %s", source, have, want)
		}
	}
	if after := dataFiles(t, dir); !maps.Equal(after, before) {
		t.Errorf("the export has changed the directory: there was %v, and is %v", before, after)
	}

	// A damaged snapshot is passed over, and said to be.
	s = systemtest.StartDurable(t, dir, "everysec", 3)
	c = testkit.Connect(t, s)
	testkit.Expect(t, c, "OK", "SAVE")
	s.Kill()
	newest := systemtest.Files(t, dir, "snapshots/snapshot-*-0000.hks")
	if err := os.Truncate(newest[len(newest)-1], 100); err != nil {
		t.Fatal(err)
	}
	again, errs, failed := hyperkv(t, "export", dir, "--format", "jsonl")
	if failed || !strings.Contains(errs, "passed over") || strings.Count(again, "\n") != strings.Count(lines, "\n") {
		t.Errorf("behind a damaged snapshot: %s", errs)
	}
}

// dataFiles are the files of the data in a directory: how long each is, and when it was changed
// last.
func dataFiles(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, folder := range []string{datadir.Journal, datadir.Snapshots} {
		err := filepath.WalkDir(filepath.Join(dir, folder), func(path string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() {
				return err
			}
			info, err := e.Info()
			if err == nil {
				all[path] = fmt.Sprint(info.Size(), info.ModTime().UnixNano())
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return all
}

// An archive is no source, and the refusal names the command that makes one of it.
func TestImportOfArchive(t *testing.T) {
	dir, archive, restored := t.TempDir(), filepath.Join(t.TempDir(), "archive"), filepath.Join(t.TempDir(), "restored")
	s := systemtest.StartDurable(t, dir, "everysec", 1)
	c := testkit.Connect(t, s)
	random := make([]byte, 16<<10)
	_, _ = rand.Read(random) // never fails
	testkit.Expect(t, c, "OK", "SET", "page", string(random))
	testkit.Expect(t, c, "OK", "SAVE")
	systemtest.Succeeds(t, "backup", dir, "--to", archive)
	for _, args := range [][]string{{"import", archive, "--to", s.Addr, "--flush"}, {"export", archive, "--format", "jsonl"}} {
		if _, errs, failed := hyperkv(t, args...); !failed || !strings.Contains(errs, `run "hyperkv restore `+archive+` DIR"`) {
			t.Errorf("%q: %s", args, errs)
		}
	}
	systemtest.Succeeds(t, "restore", archive, restored)
	// The snapshot is a single block, which counts among the bytes read.
	if _, errs, failed := hyperkv(t, "import", restored, "--to", s.Addr, "--flush"); failed || !strings.Contains(errs, "KiB read") {
		t.Error(errs)
	}
	if testkit.Must(t, c, "GET", "page").Text() != string(random) {
		t.Error("the imported value differs")
	}
	// A data directory that holds the catalog of an archive too is still a data directory.
	if err := os.Rename(filepath.Join(archive, "catalog"), filepath.Join(restored, "catalog")); err != nil {
		t.Fatal(err)
	}
	systemtest.Succeeds(t, "import", restored, "--to", s.Addr, "--flush")
}
