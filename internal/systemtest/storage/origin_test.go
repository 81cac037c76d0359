package storage

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/progress"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/importexport"
	"hyperkv/persist/datadir"
)

// eachBackend is eachReal with the backend "memory" too.
func eachBackend(t *testing.T, test func(t *testing.T, name string)) {
	t.Run("memory", func(t *testing.T) { test(t, "memory") })
	eachReal(t, test)
}

// eachPart runs a test for each folder of a data directory, on each backend.
func eachPart(t *testing.T, test func(t *testing.T, name, part string)) {
	eachBackend(t, func(t *testing.T, name string) {
		for _, part := range []string{datadir.Journal, datadir.Snapshots, datadir.Backend} {
			if part != datadir.Backend || name != "memory" {
				t.Run(part, func(t *testing.T) { test(t, name, part) })
			}
		}
	})
}

func convert(t testing.TB, dir, to string) (string, error) {
	return tool(func(out *strings.Builder, meter *progress.Meter) error {
		return importexport.Convert(t.Context(), out, meter, dir, to)
	})
}

// count adds 10 to a counter, takes a snapshot, adds 5, and stops the server.
func count(t testing.TB, name, dir string) {
	t.Helper()
	s := start(t, name, "data_dir="+dir)
	s.do("INCRBY key 10", "SAVE", "INCRBY key 5")
	must(t, s.stop())
}

// copyWithLinks copies a data directory as "cp -a" does.
func copyWithLinks(t testing.TB, dir string) string {
	t.Helper()
	copied := filepath.Join(quickDir(t), "copy")
	if out, err := exec.Command("cp", "-a", dir, copied).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return copied
}

// exchange swaps two folders.
func exchange(t testing.TB, a, b string) {
	t.Helper()
	must(t, errors.Join(os.Rename(a, a+".swap"), os.Rename(b, a), os.Rename(a+".swap", b)))
}

// removeOrigins leaves a data directory as 0.3.0 writes it.
func removeOrigins(t testing.TB, dir string) {
	t.Helper()
	for _, part := range []string{datadir.Journal, datadir.Snapshots, datadir.Backend} {
		must(t, os.RemoveAll(filepath.Join(dir, part, datadir.OriginName)))
	}
}

// dataIn is filesIn without the files that only say who holds a lock.
func dataIn(t testing.TB, folder string) map[string]string {
	files := filesIn(t, folder)
	maps.DeleteFunc(files, func(path, _ string) bool { return path == datadir.LockName || filepath.Base(path) == "hyperkv.lock" })
	return files
}

// otherBackend is one that a conversion can go to.
func otherBackend(t testing.TB, name string) string {
	if name == "memory" {
		return anyReal(t)
	}
	return "memory"
}

func TestPartsOfTwoDirectoriesAreRefused(t *testing.T) {
	eachPart(t, func(t *testing.T, name, part string) {
		dir := quickDir(t)
		count(t, name, dir)
		for _, other := range []string{quickDir(t), copyWithLinks(t, dir)} { // a copy has the same journal, and goes on differently
			count(t, name, other)
			exchange(t, filepath.Join(dir, part), filepath.Join(other, part))
			before := dataIn(t, dir)

			const reason = "do not belong together"
			startRefused(t, reason, name, "data_dir="+dir)
			checkSays(t, dir, false, false, reason, filepath.Join(dir, part), "last at "+other)
			checkSays(t, dir, true, false, reason)
			converted, _ := convert(t, dir, otherBackend(t, name))
			backedUp, _ := tryBackUp(t, dir, filepath.Join(quickDir(t), "backup"))
			exportErr := importexport.Export(t.Context(), importexport.ExportOptions{Path: dir, Format: "jsonl", Stdout: new(strings.Builder), Messages: new(strings.Builder)})
			for _, said := range []string{converted, backedUp, fmt.Sprint(exportErr)} {
				if !strings.Contains(said, reason) {
					t.Errorf("a tool is not refused: %s", said)
				}
			}
			if !maps.Equal(before, dataIn(t, dir)) {
				t.Error("the directory has changed")
			}

			exchange(t, filepath.Join(dir, part), filepath.Join(other, part))
			hasKey(t, name, dir, `"15"`)
		}
	})
}

// The disk of the journal is not mounted, a repair lets the rest stand alone, and then the disk returns.
func TestJournalThatReturnsAfterARepairIsRefused(t *testing.T) {
	eachBackend(t, func(t *testing.T, name string) {
		for _, released := range []bool{false, true} {
			disk, empty := quickDir(t), quickDir(t)
			dir := linkedTo(t, datadir.Journal, disk)
			count(t, name, dir)
			if released {
				removeOrigins(t, dir)
			}
			exchange(t, disk, empty)
			checkSays(t, dir, true, true, "was detached")
			exchange(t, disk, empty)
			startRefused(t, "do not belong together", name, "data_dir="+dir)
			checkSays(t, dir, false, false, "do not belong together")
			checkSays(t, dir, true, false, "do not belong together")

			exchange(t, disk, empty)
			hasKey(t, name, dir, map[bool]string{true: `"10"`, false: `"15"`}[name == "memory"]) // a checkpoint is taken at the end
		}
	})
}

// The log is cut while the snapshots are away, and then grows beyond their position with other records.
func TestSnapshotsThatReturnAfterARepairAreRefused(t *testing.T) {
	disk, empty := quickDir(t), quickDir(t)
	dir := linkedTo(t, datadir.Snapshots, disk)
	s := start(t, "memory", "data_dir="+dir, "worker_threads=1")
	s.do("SET key early", "SET key damaged", "SAVE")
	must(t, s.stop())
	exchange(t, disk, empty)
	changeLog(t, dir, 0, "damaged", func(rest []byte) { rest[0]++ })
	checkSays(t, dir, true, true, "it was cut off there")
	storeKey(t, "memory", dir, "later", "worker_threads=1")
	exchange(t, disk, empty)
	startRefused(t, filepath.Join(dir, datadir.Snapshots)+" and "+filepath.Join(dir, datadir.Journal)+" do not belong together", "memory", "data_dir="+dir)
}

func TestACopyCannotChangeTheFoldersOfItsOriginal(t *testing.T) {
	eachPart(t, func(t *testing.T, name, part string) {
		disk := quickDir(t)
		dir := linkedTo(t, part, disk)
		count(t, name, dir)
		copied, before := copyWithLinks(t, dir), dataIn(t, disk)

		reason := filepath.Join(copied, part) + " belongs to the data directory " + dir
		startRefused(t, reason, name, "data_dir="+copied)
		checkSays(t, copied, false, false, reason)
		checkSays(t, copied, true, false, reason)
		restoreSays(t, backupOfKey(t, name, "backup"), copied, true, false, reason)
		if said, _ := convert(t, copied, otherBackend(t, name)); !strings.Contains(said, reason) {
			t.Errorf("convert: %s", said)
		}
		backUp(t, copied, filepath.Join(quickDir(t), "backup")) // which only reads
		if !maps.Equal(before, dataIn(t, disk)) {
			t.Error("the original's folder has changed")
		}

		// Without its original, the copy is a directory that was moved.
		must(t, os.RemoveAll(dir))
		hasKey(t, name, copied, `"15"`)
		must(t, os.Rename(copied, dir))
		hasKey(t, name, dir, `"15"`)
	})
}

func TestConvertDeletesOnlyALinkedBackendThatItsDirectoryHasUsed(t *testing.T) {
	eachReal(t, func(t *testing.T, name string) {
		dir := linkedTo(t, datadir.Backend, quickDir(t))
		count(t, name, dir)
		removeOrigins(t, dir)
		testkit.Eventually(t, "the file system's clock to advance", func() bool {
			probe := filepath.Join(quickDir(t), "probe")
			must(t, os.WriteFile(probe, nil, 0o600))
			info, err := os.Stat(probe)
			return err == nil && info.ModTime().After(datadir.BackendUsedAt(filepath.Join(dir, datadir.Backend)))
		})
		if said, _ := convert(t, copyWithLinks(t, dir), "memory"); !strings.Contains(said, "that no server has used") {
			t.Errorf("convert of the copy: %s", said)
		}
		if said, err := convert(t, dir, "memory"); err != nil {
			t.Fatalf("convert of the original: %s", said)
		}
		hasKey(t, "memory", dir, `"15"`)
	})
}

func TestACopyOfANodeCannotUseItsRaftLog(t *testing.T) {
	testkit.Slow(t)
	disk := quickDir(t)
	dir := linkedTo(t, filepath.Join(datadir.Cluster, datadir.RaftLog), disk)
	node := []string{"enable_clustering=yes", "cluster_shards=1", "replication_factor=1", "node_id=n", fmt.Sprint("cluster_port=", testkit.FreePort(t))}
	s := start(t, "memory", append(node, "data_dir="+dir)...)
	s.await("SET key kept", "OK")
	must(t, s.stop())
	copied := copyWithLinks(t, dir)
	refusedUntouched(t, disk, "belongs to the data directory "+dir, "memory", append(node, "data_dir="+copied)...)
	checkSays(t, copied, false, false, "belongs to the data directory "+dir)
	must(t, os.RemoveAll(dir))
	hasKey(t, "memory", copied, "kept", node...)

	// Neither the origin nor the entries of an empty volume pass for a log.
	for name := range filesIn(t, disk) {
		if name != datadir.OriginName {
			must(t, os.Remove(filepath.Join(disk, name)))
		}
	}
	writeFiles(t, disk, "lost+found/#1")
	startRefused(t, "its Raft log is gone", "memory", append(node, "data_dir="+copied)...)
}
