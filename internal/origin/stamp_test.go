package origin

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/persist/datadir"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var partNames = []string{datadir.Backend, datadir.Snapshots, datadir.Journal}

// newDirectory returns a data directory whose three parts count as having data.
func newDirectory(t *testing.T, name string) string {
	dir := filepath.Join(t.TempDir(), name)
	for _, name := range []string{"backend/data.mdb", "snapshots/snapshot-000001.json", "journal/journal.json"} {
		path := filepath.Join(dir, name)
		must(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)))
	}
	must(t, datadir.SetBackend(dir, "lmdb"))
	_, err := Record(dir)
	must(t, err)
	return dir
}

func TestTheIDChangesOnlyWithThePath(t *testing.T) {
	dir := newDirectory(t, "not UTF-8 \xff 100% & <more>")
	link := filepath.Join(t.TempDir(), "link")
	must(t, os.Symlink(dir, link))
	first, _ := Record(dir)
	if again, _ := BeginEpoch(link); again != first {
		t.Errorf("the ID %s has become %s", first, again)
	}
	must(t, os.Rename(dir, dir+"-moved"))
	if moved, err := Record(dir + "-moved"); err != nil || moved == first {
		t.Errorf("after a move: %s, %v", moved, err)
	}
}

// The steps of restamp leave each prefix of the parts changed. Whichever state a crash leaves, the parts match, and the
// next change completes.
func TestAnInterruptedChangeLeavesThePartsMatching(t *testing.T) {
	for steps := range 2*len(partNames) + 1 {
		dir := newDirectory(t, "data")
		old, _ := readFile(filepath.Join(dir, datadir.Journal))
		next := stamp{old.Stamp.Directory, old.Stamp.Epoch + 1}
		for step := range steps {
			f := []file{{Stamp: old.Stamp, Next: next, Path: old.Path}, {Stamp: next, Path: old.Path}}[step/len(partNames)]
			must(t, f.write(filepath.Join(dir, partNames[step%len(partNames)])))
		}
		must(t, RequireMatching(dir))
		for _, blocked := range partNames {
			obstacle := filepath.Join(dir, blocked, datadir.OriginName+".tmp")
			must(t, os.MkdirAll(filepath.Join(obstacle, "full"), 0o700))
			if _, err := BeginEpoch(dir); err == nil {
				t.Fatalf("%s was written", blocked)
			}
			must(t, errors.Join(RequireMatching(dir), os.RemoveAll(obstacle)))
		}
		_, err := BeginEpoch(dir)
		must(t, errors.Join(err, old.write(filepath.Join(dir, datadir.Journal))))
		if err := RequireMatching(dir); err == nil || !strings.Contains(err.Error(), "the first is of epoch 1") {
			t.Errorf("after %d steps, the old journal gives %v", steps, err)
		}
	}
}

func TestDamagedAndOutlivedFilesRefuseNothing(t *testing.T) {
	dir := newDirectory(t, "data")
	folder := filepath.Join(dir, datadir.Snapshots)
	path := filepath.Join(folder, datadir.OriginName)
	text, err := os.ReadFile(path)
	must(t, err)
	for at := range text {
		text[at] ^= 1
		must(t, errors.Join(os.WriteFile(path, text, 0o600), RequireMatching(dir)))
		text[at] ^= 1
	}

	must(t, file{Stamp: stamp{"other", 1}}.write(folder))
	if RequireMatching(dir) == nil {
		t.Error("the snapshots of another directory match")
	}
	must(t, errors.Join(os.Remove(filepath.Join(folder, "snapshot-000001.json")), RequireMatching(dir)))
}
