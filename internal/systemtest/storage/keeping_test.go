package storage

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/persist/backend"
	"hyperkv/persist/backend/backendtest"
	"hyperkv/persist/datadir"
)

// losePower ends a server whose log is synced, and returns a directory with what is left.
func (s inside) losePower(disk *backendtest.Memory, dir string) string {
	s.t.Helper()
	disk.LosePower()
	left := filepath.Join(s.t.TempDir(), "left")
	for os.CopyFS(left, os.DirFS(dir)) != nil { // a file may go meanwhile
		_ = os.RemoveAll(left)
	}
	_ = s.stop()
	return left
}

// randomChange is one of those that a checkpoint may get wrong.
func randomChange(r *rand.Rand) string {
	forms := []string{
		"INCR n%d", "MSET a%d x b%d y", "APPEND s%d more", "SETRANGE long%d %d0000 x", "SET long%d short", "DEL s%d long%d", "EXPIRE s%d 1%d0000", "PERSIST s%d",
		"RPUSH l%d %d", "LMOVE l%d l%d LEFT RIGHT", "LTRIM l%d %d00 -1", "HINCRBY h%d f%d 1", "RENAME l%d l%d", "RENAME long%d long%d", "COPY l%d l%d REPLACE", "MOVE s%d %d",
		`EVAL "for i=1,9000 do redis.call('rpush', KEYS[1], 'element '..i) end" 1 l%d`,
		`EVAL "redis.call('lpop', KEYS[1]) redis.call('del', 'long%[2]d') return redis.call('append', 's%[2]d', %[1]d)" 1 l%[1]d`, // begins again with all shards
		"SELECT %d", "DEBUG DEMOTE", "DEBUG DEMOTE",
	}
	form := forms[r.IntN(len(forms))]
	if r.IntN(25) == 0 {
		form = []string{"SWAPDB %d %d", "FLUSHDB", "BGSAVE", "BGREWRITEAOF"}[r.IntN(4)]
	}
	command, _, _ := strings.Cut(fmt.Sprintf(form, r.IntN(3), r.IntN(12)%(3+9*strings.Count(form, "SETRANGE"))), "%!")
	return command
}

func TestLossOfPowerAtAnyStep(t *testing.T) {
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	disk, name := pretend()
	twin, dir := start(t, "memory"), quickDir(t)
	for range int(2 * length.Seconds()) {
		s := start(t, name, "data_dir="+dir, "aof_fsync_policy=always", "storage_checkpoint_interval=0.001", "max_memory=4mb", fmt.Sprint("worker_threads=", 1+r.IntN(4)))
		s.expect("DEBUG DIGEST", twin.ask("DEBUG DIGEST"))
		twin.do("SELECT 0")
		for range r.IntN(150) {
			command := randomChange(r)
			if got := s.ask(command); !strings.HasPrefix(command, "BG") && command != "DEBUG DEMOTE" && got != twin.ask(command) {
				t.Fatalf("%s: %s", command, got)
			}
		}
		s.await("INFO persistence", "rdb_bgsave_in_progress:0")
		s.await("INFO persistence", "aof_rewrite_in_progress:0")
		dir = s.losePower(disk, dir)
	}
}

func logBytes(dir string) (n int64) {
	logs, _ := filepath.Glob(filepath.Join(dir, datadir.Journal, "*", "*.log"))
	for _, name := range logs {
		if info, err := os.Stat(name); err == nil {
			n += info.Size()
		}
	}
	return n
}

func TestLogIsDroppedOnlyBehindWhatIsFlushed(t *testing.T) {
	disk, name := pretend()
	dir := t.TempDir()
	s := start(t, name, "data_dir="+dir, "worker_threads=1")
	s.fill("k", 15_000)
	s.do("DEBUG DEMOTE")
	dir = s.losePower(disk, dir)
	before := logBytes(dir)
	s = start(t, name, "data_dir="+dir, "worker_threads=1")
	s.read("k", 0, 15_000)
	s.do("BGREWRITEAOF")
	testkit.Eventually(t, "the log to be dropped", func() bool { return logBytes(dir) < before })
}

func TestFirstCheckpointWaitsForTheInterval(t *testing.T) {
	t.Parallel()
	settings := []string{"data_dir=" + quickDir(t), "storage_checkpoint_interval=3600"}
	must(t, start(t, anyReal(t), settings...).stop()) // a new directory begins with a checkpoint
	s := start(t, anyReal(t), settings...)
	taken := s.during("storage_checkpoints_total", func() {
		s.do("SET k v")
		time.Sleep(300 * time.Millisecond) // three looks at whether one is due
	})
	if taken != 0 {
		t.Errorf("%d checkpoints were taken", taken)
	}
}

func TestFullBackend(t *testing.T) {
	disk, name := pretend()
	dir := "data_dir=" + t.TempDir()
	s := start(t, name, dir, "storage_checkpoint_interval=0.01")
	s.fill("k", 100)
	s.do("DEBUG DEMOTE")
	release := disk.HoldReads()
	defer release()
	reads := disk.Reads()
	s.do("BGSAVE")
	testkit.Eventually(t, "the snapshot to read", func() bool { return disk.Reads() > reads })
	disk.FailApply(backend.ErrFull)
	s.do("INCR n", "DEL k0")
	s.await("INFO storage", "storage_failing:1")
	release()
	s.await("INFO persistence", "rdb_last_bgsave_status:err")
	s.await("SET refused v", "MISCONF The storage backend cannot be written: there is no room")

	// A snapshot that begins now holds no room, and outlasts the checkpoints that fail.
	release = disk.HoldReads()
	defer release()
	reads = disk.Reads()
	s.do("BGSAVE")
	testkit.Eventually(t, "the second snapshot to read", func() bool { return disk.Reads() > reads })
	s.expect("DEBUG DEMOTE", "there is no room")
	release()
	s.await("INFO persistence", "rdb_last_bgsave_status:ok")

	s.read("k", 1, 100)
	disk.FailApply(nil)
	s.await("INCR n", "2")
	digest := s.ask("DEBUG DIGEST")
	_ = s.stop()
	start(t, name, dir).expect("DEBUG DIGEST", digest)
}

func TestUndoneScriptBringsBackNoOldValue(t *testing.T) {
	disk, name := pretend()
	s := start(t, name, "busy-reply-threshold=10")
	s.do("SETRANGE long 300000 end", "DEBUG DEMOTE")
	disk.FailApply(errors.New("not yet"))
	s.do("SETRANGE long 0 new")
	s.expect("DEBUG DEMOTE", "not yet")
	s.await("DEL none", "MISCONF")
	s.server.Engine().RefuseWrites("") // as while a checkpoint is on its way
	a := s.dial(t)
	a.send(`EVAL "redis.call('del', KEYS[1]) while true do end" 1 long`)
	s.await("PING", "BUSY")
	s.do("SCRIPT KILL")
	a.hears("killed")
	s.ask("DEBUG DEMOTE")
	s.expect("GETRANGE long 0 2", "new")
	disk.FailApply(nil)
}

func TestReplayReadsAhead(t *testing.T) {
	disk, name := pretend()
	dir := t.TempDir()
	s := start(t, name, "data_dir="+dir, "aof_fsync_policy=always")
	s.fill("k", 500)
	_ = s.stop()
	s = start(t, name, "data_dir="+dir, "aof_fsync_policy=always")
	testkit.Load(t, s.Conn, 500, func(i int) []string { return []string{"APPEND", fmt.Sprint("k", i), "!"} })
	s = start(t, name, "data_dir="+s.losePower(disk, dir))
	if s.expect("STRLEN k499", "1001"); s.fact(loads) != 500 || s.fact(blocking) != 0 {
		t.Errorf("%d loads, %d of them one by one", s.fact(loads), s.fact(blocking))
	}
}

func TestSnapshotIsOfItsCut(t *testing.T) {
	disk, name := pretend()
	dir := t.TempDir()
	s := start(t, name, "data_dir="+dir, "aof_enabled=no")
	s.everything()
	s.fill("k", 3000)
	s.do("DEBUG DEMOTE", "APPEND k1 changed", "HSET hash6000 x x")
	digest, reads := s.ask("DEBUG DIGEST"), disk.Reads()
	release := disk.HoldReads()
	defer release()
	s.do("BGSAVE")
	testkit.Eventually(t, "the snapshot to read", func() bool { return disk.Reads() > reads })
	disk.BeforeRead(nil)
	s.fill("k", 1500)
	s.read("k", 1500, 2000)
	s.do("HSET hash6000 y y", "LTRIM list6000 10 20", "DEL k2500 set6000", "DEBUG DEMOTE", "FLUSHALL", "DEBUG DEMOTE")
	release()
	s.await("INFO persistence", "rdb_saves:1")
	s.await("INFO persistence", "rdb_bgsave_in_progress:0")
	copied := t.TempDir()
	if err := os.CopyFS(filepath.Join(copied, datadir.Snapshots), os.DirFS(filepath.Join(dir, datadir.Snapshots))); err != nil {
		t.Fatal(err)
	}
	start(t, "memory", "data_dir="+copied).expect("DEBUG DIGEST", digest)
}

func records(t *testing.T, disk *backendtest.Memory) (n int) {
	b, err := disk.Open(backend.Options{ReadOnly: true})
	for _, table := range []backend.Table{backend.Directory, backend.Values} {
		err = errors.Join(err, b.Iterate(table, backend.Key{}, func(backend.Key, []byte) bool { n++; return true }))
	}
	if err = errors.Join(err, b.Close()); err != nil {
		t.Fatal(err)
	}
	return n
}

func TestNothingIsLeftOfWhatIsGone(t *testing.T) {
	disk, name := pretend()
	s := start(t, name)
	s.everything()
	s.do("DEBUG DEMOTE", "SWAPDB 0 1")
	if n := s.during(written, func() { s.do("DEBUG DEMOTE") }); n > 1000 {
		t.Errorf("%d bytes were written for SWAPDB", n)
	}
	s.do("SELECT 1", "SET long short", "DEL list6000", "LTRIM list600 0 0", "DEBUG DEMOTE", "FLUSHALL", "SET one left", "DEBUG DEMOTE")
	testkit.Eventually(t, "the sweep", func() bool { return records(t, disk) == 2 })
}

func TestLogIsSwitchedOffAndOn(t *testing.T) {
	disk, name := pretend()
	dir := t.TempDir()
	s := start(t, name, "data_dir="+dir, "aof_fsync_policy=always")
	s.do("INCR n", "CONFIG SET appendonly no")
	s.await("INFO persistence", "aof_enabled:0")
	s.do("INCR n", "DEBUG DEMOTE", "INCR n", "CONFIG SET appendonly yes")
	s.await("WAITAOF 1 0 0", "1) (integer) 1")
	s.do("INCR n")
	dir = s.losePower(disk, dir)
	s = start(t, name, "data_dir="+dir, "aof_enabled=no")
	s.expect("INCR n", "5")
	_ = s.stop()
	start(t, name, "data_dir="+dir).expect("GET n", `"5"`)
}

func TestReplicaWithMoreDataThanMemory(t *testing.T) {
	_, first := pretend()
	primary := start(t, first, "repl-diskless-sync-delay=0")
	primary.everything()
	primary.fill("k", 20_000)
	primary.do("DEBUG DEMOTE")
	disk, name := pretend()
	dir := t.TempDir()
	replica := start(t, name, "data_dir="+dir, "max_memory=8mb", "aof_fsync_policy=always")
	replica.do("SET own v", "REPLICAOF "+strings.Replace(primary.server.Addresses()[0], ":", " ", 1))
	replica.await("INFO replication", "master_link_status:up")
	if n := replica.fact("storage_values_on_disk"); n < 10_000 {
		t.Errorf("%d values are on disk", n)
	}
	replica.do("DEBUG DEMOTE")
	primary.do("APPEND k1 more", "HSET hash6000 x x", "WAIT 1 0")
	if n := replica.fact(blocking); n != 0 {
		t.Errorf("%d reads under the turn", n)
	}
	digest := primary.ask("DEBUG DIGEST")
	replica.expect("DEBUG DIGEST", digest)
	replica.do("BGREWRITEAOF")
	replica.await("INFO persistence", "aof_rewrite_in_progress:0")
	start(t, name, "data_dir="+replica.losePower(disk, dir)).expect("DEBUG DIGEST", digest)
}

func TestWhatAStartRefuses(t *testing.T) {
	_, name := pretend()
	_, other := pretend()
	dir := t.TempDir()
	s := start(t, name, "data_dir="+dir)
	s.do("SELECT 5", "SET k v")
	_ = s.stop()
	refuses := func(want, name string, settings ...string) {
		t.Helper()
		if _, err := tryStart(t, name, append(settings, "data_dir="+dir)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, and not %v", want, err)
		}
	}
	refuses("hyperkv convert "+dir+" --to memory", "memory")
	refuses("it has a key in database 5, and there are 4", name, "databases=4")
	if err := datadir.SetBackend(dir, other); err != nil {
		t.Fatal(err)
	}
	refuses("it has no checkpoint: its files are lost", other)
	dir = t.TempDir()
	needLMDB(t)
	refuses(`there is no backend "leveldb": this program has memory, lmdb`, "leveldb")
}
