package storage

import (
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/persist/datadir"
)

func deleteAll(t testing.TB, dir, pattern string) {
	t.Helper()
	testkit.Eventually(t, "the deletion of "+pattern, func() bool { // the server may be creating a file in a folder
		var err error
		for _, path := range systemtest.Files(t, dir, pattern) {
			err = errors.Join(err, os.RemoveAll(path))
		}
		return err == nil
	})
}

func (p process) awaitLog(text string) {
	p.t.Helper()
	testkit.Eventually(p.t, text, func() bool { return strings.Contains(p.Log(), text) })
}

// awaitMisconf waits until writes are refused for a cause. A write just before that loses its connection.
func (p process) awaitMisconf(cause string) {
	p.t.Helper()
	testkit.Eventually(p.t, cause, func() bool {
		c := testkit.Connect(p.t, p.Server)
		defer c.Close()
		reply, err := c.Do("DEL", "nothing")
		return err == nil && strings.HasPrefix(reply.Text(), "MISCONF") && strings.Contains(reply.Text(), cause)
	})
}

// fillTwoGenerations leaves a running server whose data is in a snapshot or checkpoint, and in the second generation of the log.
func fillTwoGenerations(t *testing.T, name, dir string, flags ...string) process {
	p := launch(t, name, dir, append(flags, "--worker-threads", "2")...)
	p.fill("a", 300)
	p.do("SAVE", "INCRBY counter 10")
	p.Stop()
	p = launch(t, name, dir, append(flags, "--worker-threads", "3", "--storage-checkpoint-interval", "3600")...)
	if name != "memory" { // or a checkpoint could drop the first generation, and so write journal.json, at any moment
		p.do("BGREWRITEAOF")
		p.await("INFO persistence", "aof_rewrites:1")
		testkit.Eventually(t, "the end of generation 1", func() bool { return len(systemtest.Files(t, dir, "journal/000001")) == 0 })
	}
	p.fill("b", 300)
	p.do("INCRBY counter 5")
	return p
}

// listsGenerations reports whether journal.json has all of these generations.
func listsGenerations(t testing.TB, dir string, numbers ...int) bool {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, datadir.Journal, "journal.json"))
	must(t, err)
	var meta struct{ Generations []struct{ Number int } }
	must(t, json.Unmarshal(text, &meta))
	for _, generation := range meta.Generations {
		numbers = slices.DeleteFunc(numbers, func(number int) bool { return number == generation.Number })
	}
	return len(numbers) == 0
}

// After each deletion the server saves its data anew, and a kill loses nothing from before or after.
func TestDeletedFilesAreSavedAnew(t *testing.T) {
	testkit.Slow(t)
	eachBackend(t, func(t *testing.T, name string) {
		patterns := []string{"journal", "journal/*", "journal/journal.json", "journal/000002", "journal/000002/wal-0001-*", "journal/000002/stage-0000", "LOCK"}
		if name == "memory" {
			patterns = append(patterns, ".", "*", "journal/000001", "snapshots", "snapshots/*.hks")
		} else {
			patterns = append(patterns, datadir.BackendName)
		}
		for i, pattern := range patterns {
			policy := []string{"always", "everysec", "no"}[i%3]
			t.Run(policy+" "+strings.ReplaceAll(pattern, "/", " "), func(t *testing.T) {
				t.Parallel()
				dir := filepath.Join(quickDir(t), "data")
				p := fillTwoGenerations(t, name, dir, "--aof-fsync-policy", policy, "--aof-staging", "yes")
				saves := func() int64 { return p.fact("rdb_saves") + p.fact("aof_rewrites") }
				before := saves()
				deleteAll(t, dir, pattern)
				testkit.Eventually(t, "the new snapshot or checkpoint", func() bool { return saves() > before })
				p.await("INCRBY counter 1", "(integer) 16")
				testkit.Eventually(t, "the end of the abandoned generation", func() bool { // which check would call damaged
					return len(systemtest.Files(t, dir, "journal/00000[23]")) < 2 && !listsGenerations(t, dir, 2, 3)
				})
				checkSays(t, dir, false, false, "another process uses it")
				p.Kill()
				if times := strings.Count(p.Log(), "has been deleted or moved"); times != 1 {
					t.Errorf("saved anew %d times:\n%s", times, p.Log())
				}

				checkSays(t, dir, false, pattern != "snapshots/*.hks", "a start would load") // the older snapshot stays damaged
				s := start(t, name, "data_dir="+dir)
				s.expect("GET counter", `"16"`)
				s.read("a", 0, 300)
				s.read("b", 0, 300)
			})
		}
	})
}

// Under always a log that cannot be written ends the server, which would lose the only copy of the data.
func TestWritesIntoADeletedLogDoNotEndTheServer(t *testing.T) {
	testkit.Slow(t)
	dir := quickDir(t)
	p := launch(t, "memory", dir, "--aof-fsync-policy", "always", "--worker-threads", "1")
	p.do("SET key kept")
	deleteAll(t, dir, datadir.Journal)
	_, _ = p.Do("SET", "unacknowledged", strings.Repeat("x", 1<<20)) // which needs a new segment, and may lose its connection
	_, _ = p.Do("SET", "unacknowledged", "x")
	p.awaitLog("snapshot written")
	p.Kill()
	hasKey(t, "memory", dir, "kept")
}

func TestAStopSavesWhatWasJustDeleted(t *testing.T) {
	eachBackend(t, func(t *testing.T, name string) {
		for _, log := range []string{"aof_enabled=yes", "aof_enabled=no"} {
			dir := quickDir(t)
			s := start(t, name, "data_dir="+dir, log)
			s.do("SET key kept", "SAVE")
			deleteAll(t, dir, "[js]*") // journal and snapshots
			must(t, s.stop())
			hasKey(t, name, dir, "kept", log)
		}
	})
}

func TestASnapshotReplacesADeletedBackend(t *testing.T) {
	testkit.Slow(t)
	eachReal(t, func(t *testing.T, name string) {
		for _, pattern := range []string{"*", "backend", "backend/*"} {
			t.Run(strings.ReplaceAll(pattern, "/", " "), func(t *testing.T) {
				t.Parallel()
				dir := quickDir(t)
				p := fillTwoGenerations(t, name, dir)
				if name == "rocksdb" { // which has not opened all of its files
					p.read("a", 0, 300)
				}
				deleteAll(t, dir, pattern)
				p.awaitLog("a snapshot has replaced the deleted storage backend")
				p.awaitMisconf("The storage backend cannot be written: its files have been deleted")
				p.Kill()

				s := start(t, name, "data_dir="+dir)
				s.expect("GET counter", `"15"`)
				s.read("a", 0, 300)
				s.read("b", 0, 300)
			})
		}
	})
}

func TestABackendMayReturnIfNoSnapshotHasReplacedIt(t *testing.T) {
	testkit.Slow(t)
	eachReal(t, func(t *testing.T, name string) {
		dir := quickDir(t)
		p := fillTwoGenerations(t, name, dir)
		folder := filepath.Join(dir, datadir.Backend)
		writeFiles(t, dir, "snapshots/snapshot-000002-0000.hks/in-the-way")
		must(t, os.Rename(folder, folder+".away"))
		p.awaitLog("no snapshot could be written")
		p.awaitMisconf("its files have been deleted")
		p.Kill()
		must(t, os.Rename(folder+".away", folder))
		s := start(t, name, "data_dir="+dir)
		s.expect("GET counter", `"15"`)
		s.read("a", 0, 300)
	})
}

func TestAServerDoesNotSaveIntoOtherData(t *testing.T) {
	testkit.Slow(t)
	dir, other := quickDir(t), quickDir(t)
	count(t, "memory", other)
	before := dataIn(t, other)
	p := launch(t, "memory", dir, "--worker-threads", "2")
	p.do("SET key kept")
	exchange(t, dir, other)
	p.awaitLog("other data has taken the place") // the journal may notice first, and alone would go on without a snapshot
	p.await("GET key", "kept")
	p.awaitMisconf("has been replaced")
	if !maps.Equal(before, dataIn(t, dir)) {
		t.Error("the other directory has changed")
	}

	exchange(t, dir, other)
	p.awaitLog("snapshot written")
	p.await("APPEND key -and-more", "(integer) 13")
	p.Kill()
	hasKey(t, "memory", dir, "kept-and-more")
}
