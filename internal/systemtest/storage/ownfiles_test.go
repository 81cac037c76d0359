package storage

import (
	"archive/zip"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/progress"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/importexport"
	"hyperkv/persist/backend"
	"hyperkv/persist/datadir"
)

// filesIn returns the content of each file below a folder.
func filesIn(t testing.TB, folder string) map[string]string {
	t.Helper()
	files := map[string]string{}
	must(t, fs.WalkDir(os.DirFS(folder), ".", func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			content, failed := os.ReadFile(filepath.Join(folder, path))
			files[path], err = string(content), failed
		}
		return err
	}))
	return files
}

func writeFiles(t testing.TB, folder string, names ...string) {
	t.Helper()
	for _, name := range names {
		path := filepath.Join(folder, name)
		must(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte("the user's"), 0o600)))
	}
}

// linkedTo returns a new data directory in which one folder is a link.
func linkedTo(t testing.TB, name, target string) string {
	t.Helper()
	dir := quickDir(t)
	must(t, errors.Join(os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700), os.Symlink(target, filepath.Join(dir, name))))
	return dir
}

func startRefused(t testing.TB, want, name string, settings ...string) {
	t.Helper()
	if _, err := tryStart(t, name, settings...); err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("want %q, and not %v", want, err)
	}
}

// refusedUntouched is startRefused of a start that must change no file in a folder.
func refusedUntouched(t testing.TB, folder, want, name string, settings ...string) {
	t.Helper()
	before := filesIn(t, folder)
	startRefused(t, want, name, settings...)
	if !maps.Equal(before, filesIn(t, folder)) {
		t.Fatalf("the files in %s have changed", folder)
	}
}

// storeKey leaves a stopped server with one key.
func storeKey(t testing.TB, name, dir, value string, settings ...string) {
	t.Helper()
	s := start(t, name, append(settings, "data_dir="+dir)...)
	s.do("SET key " + value)
	must(t, s.stop())
}

func hasKey(t testing.TB, name, dir, value string, settings ...string) {
	t.Helper()
	s := start(t, name, append(settings, "data_dir="+dir)...)
	s.await("GET key", value)
	must(t, s.stop())
}

// makeUnfinished leaves a backend as an interrupted first start of an older version does: without checkpoint and mark.
func makeUnfinished(t testing.TB, name, folder string, batch *backend.Batch) {
	t.Helper()
	open, err := backend.Find(name)
	must(t, errors.Join(err, os.MkdirAll(folder, 0o700)))
	b, err := open(backend.Options{Dir: folder})
	must(t, err)
	if batch != nil {
		must(t, b.Apply(batch))
	}
	must(t, b.Close())
}

func TestAStartKeepsForeignFiles(t *testing.T) {
	eachReal(t, func(t *testing.T, name string) {
		for _, names := range [][]string{{"notes.txt", "photos/holiday.jpg"}, {"LOG", "20240101.log"}, {"data.mdb"}} {
			folder := quickDir(t)
			writeFiles(t, folder, names...)
			dir := linkedTo(t, datadir.Backend, folder)
			refusedUntouched(t, folder, "move the files away", name, "data_dir="+dir)
			checkSays(t, dir, true, false, "move the files away")
			storeKey(t, "memory", dir, "v")
		}
		startRefused(t, "which does not exist: mount its disk", name, "data_dir="+linkedTo(t, datadir.Backend, filepath.Join(quickDir(t), "none")))

		// Files that are added later survive the conversion, and are in no backup.
		folder := quickDir(t)
		writeFiles(t, folder, "lost+found/#12")
		dir, backup := linkedTo(t, datadir.Backend, folder), filepath.Join(quickDir(t), "backup")
		storeKey(t, name, dir, "v")
		writeFiles(t, folder, "notes.txt")
		if backUp(t, dir, backup); filesIn(t, backup)["backend/notes.txt"] != "" {
			t.Error("the backup has a foreign file")
		}
		_, err := tool(func(out *strings.Builder, meter *progress.Meter) error {
			return importexport.Convert(t.Context(), out, meter, dir, "memory")
		})
		must(t, err)
		left := filesIn(t, folder)
		if delete(left, "hyperkv.lock"); !maps.Equal(left, map[string]string{"notes.txt": "the user's", "lost+found/#12": "the user's"}) {
			t.Errorf("%d files are left", len(left))
		}
		hasKey(t, "memory", dir, "v")
	})
}

func TestAStartKeepsADatasetThatHasLostItsMarker(t *testing.T) {
	eachReal(t, func(t *testing.T, name string) {
		for _, log := range []string{"aof_enabled=no", "aof_enabled=yes"} {
			dir := quickDir(t)
			folder := filepath.Join(dir, datadir.Backend)
			storeKey(t, name, dir, "only-copy", log)
			must(t, os.Remove(filepath.Join(dir, datadir.BackendName)))
			refusedUntouched(t, folder, "hyperkv check --repair "+dir, name, "data_dir="+dir, log)
			if log == "aof_enabled=no" {
				refusedUntouched(t, folder, "backend.json is missing", "memory", "data_dir="+dir)
			}
			checkSays(t, dir, false, false, "backend.json is missing")
			checkSays(t, dir, true, true, "was written for the "+name)
			hasKey(t, name, dir, "only-copy", log)
		}
	})
}

func TestRepairDoesNotPreferABackendToNewerSnapshots(t *testing.T) {
	eachReal(t, func(t *testing.T, name string) {
		old, dir := quickDir(t), quickDir(t)
		storeKey(t, name, old, "older", "aof_enabled=no")
		storeKey(t, "memory", dir, "newer", "aof_enabled=no")
		must(t, os.Rename(filepath.Join(old, datadir.Backend), filepath.Join(dir, datadir.Backend)))
		said := checkSays(t, dir, true, false, "may be newer")
		hasKey(t, "memory", dir, "newer", "aof_enabled=no")
		runAsPrinted(t, said, "run: ", "\n")
		hasKey(t, name, dir, "older", "aof_enabled=no")
	})
}

func TestAnUnfinishedBackendIsRebuilt(t *testing.T) {
	eachReal(t, func(t *testing.T, name string) {
		dir := quickDir(t)
		storeKey(t, "memory", dir, "v")
		makeUnfinished(t, anyReal(t), filepath.Join(dir, datadir.Backend), nil)
		checkSays(t, dir, false, true)
		hasKey(t, name, dir, "v")

		// The first start has stored keys, and no checkpoint.
		var noCheckpoint backend.Batch
		noCheckpoint.Delete(backend.State, backend.Key{})
		makeUnfinished(t, name, filepath.Join(dir, datadir.Backend), &noCheckpoint)
		must(t, datadir.ForgetBackend(dir))
		hasKey(t, name, dir, "v")

		// A conversion has ended between the removal of backend.json and that of the files.
		f, err := datadir.LockBackend(filepath.Join(dir, datadir.Backend), datadir.Holder{})
		must(t, err)
		must(t, errors.Join(f.Mark(datadir.Rebuildable{Backend: name}), datadir.ForgetBackend(dir)))
		startRefused(t, "another process uses it", name, "data_dir="+dir)
		f.Release()
		hasKey(t, name, dir, "v")
		if mark, err := datadir.ReadRebuildable(f.Path); mark != nil || err != nil {
			t.Errorf("the only copy of the dataset may be removed: %v, %v", mark, err)
		}

		if name == "rocksdb" { // which opens the database of any program
			var foreign backend.Batch
			foreign.Put(backend.Directory, backend.Key{Number: 1}, []byte("another program's record"))
			folder := quickDir(t)
			makeUnfinished(t, name, folder, &foreign)
			options, _ := filepath.Glob(filepath.Join(folder, "OPTIONS-*"))
			for _, path := range options {
				must(t, os.Remove(path))
			}
			dir := linkedTo(t, datadir.Backend, folder)
			refusedUntouched(t, folder, "not HyperKV's", name, "data_dir="+dir)

			// The options of an older HyperKV show whose it is, as after a kill during the first flush.
			fixture, err := zip.OpenReader("testdata/rocksdb.zip")
			must(t, err)
			defer fixture.Close()
			options, _ = fs.Glob(fixture, "backend/OPTIONS-*")
			text, err := fs.ReadFile(fixture, options[0])
			must(t, errors.Join(err, os.WriteFile(filepath.Join(dir, options[0]), text, 0o600)))
			storeKey(t, name, dir, "v")
		}
	})
}

func TestTwoServersCannotShareAFolder(t *testing.T) {
	eachReal(t, func(t *testing.T, name string) {
		folder := quickDir(t)
		first, second := linkedTo(t, datadir.Backend, folder), linkedTo(t, datadir.Backend, folder)
		s := start(t, name, "data_dir="+first, "aof_enabled=no")
		s.do("SET key first")
		startRefused(t, "another process uses it (hyperkv serve", name, "data_dir="+second)
		must(t, datadir.SetBackend(second, name))
		startRefused(t, "another process uses it", name, "data_dir="+second)
		checkSays(t, second, true, false, "another process uses it")
		must(t, errors.Join(s.stop(), datadir.ForgetBackend(second)))
		refusedUntouched(t, folder, "has a dataset", name, "data_dir="+second)
		hasKey(t, name, first, "first", "aof_enabled=no")
	})
	dir := quickDir(t)
	start(t, "memory", "data_dir="+dir).do("SET key v", "SAVE")
	for _, name := range []string{datadir.Journal, datadir.Snapshots} {
		unmounted := linkedTo(t, name, filepath.Join(dir, "none"))
		startRefused(t, "mount its disk", "memory", "data_dir="+unmounted, "aof_enabled=no")
		checkSays(t, unmounted, false, false, "mount its disk")
		startRefused(t, "two servers cannot share a folder", "memory", "data_dir="+linkedTo(t, name, filepath.Join(dir, name)))
	}
}

func TestANodeRebuildsOnlyItsOwnBackend(t *testing.T) {
	eachReal(t, func(t *testing.T, name string) {
		testkit.Slow(t)
		t.Parallel()
		nodeBackend, port := filepath.Join(datadir.Cluster, datadir.Backend), testkit.FreePort(t)
		node := func(id, dir string) []string {
			return []string{"data_dir=" + dir, "node_id=" + id, "enable_clustering=yes", "cluster_shards=2", "replication_factor=1", fmt.Sprint("cluster_port=", port)}
		}
		single := quickDir(t)
		storeKey(t, name, single, "v")
		folder := filepath.Join(single, datadir.Backend)
		refusedUntouched(t, folder, "the dataset of a single server", name, node("a", linkedTo(t, nodeBackend, folder))...)

		folder = quickDir(t)
		dir := linkedTo(t, nodeBackend, folder)
		s := start(t, name, node("a", dir)...)
		s.await("SET key v", "OK")
		must(t, s.stop())
		refusedUntouched(t, folder, "is the backend of the node", name, node("b", linkedTo(t, nodeBackend, folder))...)

		// The folder is as an older version leaves it, and the operator asks for a rebuild.
		writeFiles(t, folder, "notes.txt")
		must(t, errors.Join(os.Remove(filepath.Join(folder, datadir.RebuildableName)), datadir.ForgetBackend(filepath.Join(dir, datadir.Cluster))))
		hasKey(t, name, dir, "v", node("a", dir)...)
		hasKey(t, "memory", dir, "v", node("a", dir)...)
		if left := filesIn(t, folder); len(left) != 2 || left["notes.txt"] == "" {
			t.Errorf("%d files are left, want the lock and notes.txt", len(left))
		}
	})
}

func TestRepairOfABackendWithoutJournal(t *testing.T) {
	eachReal(t, func(t *testing.T, name string) {
		dir := quickDir(t)
		storeKey(t, name, dir, "v")
		must(t, os.RemoveAll(filepath.Join(dir, datadir.Journal)))
		startRefused(t, "the backend's checkpoint says that there is more in it", name, "data_dir="+dir)
		checkSays(t, dir, false, false, "--repair would detach the checkpoint")
		checkSays(t, dir, true, true, "was detached")
		s := start(t, name, "data_dir="+dir, "storage_checkpoint_interval=3600")
		s.do("APPEND key -and-more")
		hasKey(t, name, copyOf(t, dir), "v-and-more")
	})
}

// Nothing says that this snapshot was ever completed, as after a crash before its manifest.
func TestASnapshotWithoutManifestIsKept(t *testing.T) {
	dir := quickDir(t)
	storeKey(t, "memory", dir, "first", "aof_enabled=no")
	manifest, away := filepath.Join(dir, datadir.Snapshots, "snapshot-000001.json"), filepath.Join(dir, "away")
	must(t, errors.Join(os.Rename(manifest, away), os.Remove(filepath.Join(dir, datadir.Snapshots, datadir.OriginName))))
	checkSays(t, dir, false, true, "snapshot 1 is complete but for its manifest")
	storeKey(t, "memory", dir, "second", "aof_enabled=no")
	must(t, os.Rename(away, manifest))
	checkSays(t, dir, false, true, "snapshot 1, of")
}

func TestALostManifestIsRefusedAndRepaired(t *testing.T) {
	for _, aof := range []string{"aof_enabled=no", "aof_enabled=yes"} {
		dir := quickDir(t)
		s := start(t, "memory", "data_dir="+dir, aof)
		for _, command := range []string{"SET key old", "SAVE", "SET key new", "SAVE"} {
			s.do(command)
		}
		dir = copyOf(t, dir)
		must(t, os.Remove(filepath.Join(dir, datadir.Snapshots, "snapshot-000002.json")))
		startRefused(t, "snapshot-000002.json is missing", "memory", "data_dir="+dir, aof)
		startRefused(t, "--repair", "memory", "data_dir="+dir, aof)
		checkSays(t, dir, false, false, "--repair would write it again")
		checkSays(t, dir, true, true, "was written again")
		hasKey(t, "memory", dir, "new", aof)
	}
}

func TestALostJournalIsRefusedWithoutASnapshot(t *testing.T) {
	dir := quickDir(t)
	start(t, "memory", "data_dir="+dir).do("SET key lost")
	dir = copyOf(t, dir)
	must(t, os.RemoveAll(filepath.Join(dir, datadir.Journal)))
	startRefused(t, "it had all data", "memory", "data_dir="+dir)
	must(t, os.Mkdir(filepath.Join(dir, datadir.Journal), 0o700)) // a mount point without its disk
	startRefused(t, "--repair", "memory", "data_dir="+dir)
	must(t, os.Remove(filepath.Join(dir, datadir.Journal)))
	checkSays(t, dir, false, false, "--repair would give it up")
	checkSays(t, dir, true, true, "was given up")
	storeKey(t, "memory", dir, "new")
	hasKey(t, "memory", dir, "new")
}
