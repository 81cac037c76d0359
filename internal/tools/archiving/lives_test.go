package archiving

import (
	"bytes"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// What was written before a new log began is still copied.
func TestOtherShards(t *testing.T) {
	s := newStory(t)
	s.start()
	s.backup("backup 1: full")
	s.do("SET k two")
	s.server.Stop()
	s.start("--worker-threads", "3")
	s.do("SET k three")
	s.backup("because the server has begun a new log")
	s.expect("two", "--backup", "1")
	s.expect("three")
}

func TestLogOffAndOn(t *testing.T) {
	s := newStory(t)
	s.start()
	s.backup("backup 1: full")
	s.do("SET k logged", "CONFIG SET appendonly no")
	s.awaitInfo(s.Conn, "aof_enabled:0")
	s.do("SET k unlogged")
	s.backup("backup 2: full")
	s.do("CONFIG SET appendonly yes", "SET k again")
	s.awaitInfo(s.Conn, "aof_rewrites:1")
	s.backup("backup 3: full", "--keep", "1d")
	s.expect("logged", "--backup", "1")
	s.expect("unlogged", "--backup", "2")
	s.expect("again")
	if all := s.list(); all[1].Source != "snapshot" || all[1].Restores[0].From != all[1].Restores[0].To || all[2].Source != "snapshot and log" {
		t.Errorf("%+v", all)
	}
}

func TestFullSyncOfReplica(t *testing.T) {
	s := newStory(t)
	s.start()
	s.do("SET k own")
	s.backup("backup 1: full")
	primary, c := s.serve(t.TempDir(), "--repl-diskless-sync-delay", "0")
	testkit.Must(t, c, "SET", "k", "foreign")
	host, port, _ := net.SplitHostPort(primary.Addr)
	s.do("REPLICAOF " + host + " " + port)
	s.awaitInfo(s.Conn, "master_link_status:up")
	s.backup("backup 2: full")
	s.expect("own", "--backup", "1")
	s.expect("foreign")
}

// A log that loses its end after a backup, and gets other records with the same numbers, is not taken
// for the same; nor is that of a directory which was restored.
func TestOtherHistory(t *testing.T) {
	s := newStory(t)
	s.start("--worker-threads", "1", "--aof-fsync-policy", "no")
	s.backup("backup 1: full")
	s.do("SET k lost-with-the-power", "SET same 1")
	s.increment()
	s.kill()
	logs, _ := filepath.Glob(filepath.Join(s.dir, "journal", "*", "wal-*.log"))
	log, err := os.ReadFile(logs[0])
	s.must(err)
	const beforeValue = 24 + len("\x01\x00\x03\x03SET\x01k\x13") // in its record
	clear(log[bytes.Index(log, []byte("lost-with-the-power"))-beforeValue:])
	s.must(os.WriteFile(logs[0], log, 0o600))
	s.start("--worker-threads", "1", "--aof-fsync-policy", "no")
	s.do("SET k written-differently", "SET same 1")
	s.backup("because the log does not go on from the last backup")
	s.expect("lost-with-the-power", "--backup", "1")
	s.expect("written-differently")

	s.server.Stop()
	s.succeeds("what was there before", "restore", s.archive, s.dir, "--backup", "1", "--force")
	s.start()
	s.do("APPEND k -and-back")
	s.backup("backup 3: full")
	s.expect("lost-with-the-power-and-back")
}

// Checkpoints drop the log at once, but for what is held; and no more is held than was asked for.
func TestBackend(t *testing.T) {
	s := newStory(t)
	flags := []string{"--storage-backend", "lmdb", "--max-memory", "32mb", "--worker-threads", "1", "--storage-checkpoint-interval", "0.05"}
	s.start(flags...)
	write := func(value string) {
		for range 10 {
			testkit.Must(t, s.Conn, "SET", "ballast", strings.Repeat("x", 1<<20))
		}
		s.do("SET k "+value, "BGREWRITEAOF")
		s.awaitInfo(s.Conn, "aof_rewrite_in_progress:0")
	}
	segments := func() int {
		logs, _ := filepath.Glob(filepath.Join(s.dir, "journal", "*", "wal-*.log"))
		return len(logs)
	}
	s.backup("backup 1: full")
	write("held")
	s.increment()
	s.expect("held")
	// Only now, or a checkpoint might end the hold while those writes are copied. The log may have got a mark since, which
	// makes an increment.
	s.backup("backup 1: ", "--hold-log", "1mb")
	write("dropped")
	testkit.Eventually(s, "the log is dropped", func() bool { return segments() == 1 && strings.Contains(s.server.Log(), "no longer kept for a backup") })
	s.backup("backup 2: full")
	s.expect("dropped")

	s.do("SET k stopped")
	s.server.Stop()
	s.backup("backup 3: full, of a directory without a server")
	s.backup("backup 3: no change")
	dir := t.TempDir()
	s.succeeds("2 keys in the backend", "restore", s.archive, dir)
	_, c := s.serve(dir, flags...)
	testkit.Expect(t, c, `"stopped"`, "GET", "k")
}

func TestSite(t *testing.T) {
	s := newStory(t)
	flags := []string{"--site-id", "1"}
	s.start(flags...)
	s.do("INCRBY k 1")
	s.backup("backup 1: full")
	s.do("INCRBY k 41")
	s.increment()
	s.expect("42")
	s.server.Stop()
	s.succeeds("", "restore", s.archive, s.dir, "--force")
	s.start(flags...)
	testkit.Expect(t, s.Conn, "(integer) 43", "INCR", "k")
}

// What is lost of an increment is noticed, and leaves the full copy.
func TestLostIncrement(t *testing.T) {
	s := newStory(t)
	s.start()
	s.do("SET k full")
	s.backup("backup 1: full")
	s.do("SET k increment")
	s.increment()
	s.backup("it restores up to")
	objects, _ := filepath.Glob(filepath.Join(s.archive, "chains", "*", "*"))
	s.must(os.Remove(objects[len(objects)-1]))
	s.fails("is missing", "backup", "verify", s.archive)
	s.fails("is missing", "restore", s.archive, t.TempDir())
	s.expect("full", "--at", s.list()[0].Restores[0].From)
}

// A cluster gives single moments, and no other is taken for the one that is asked for.
func TestCluster(t *testing.T) {
	s := newStory(t)
	cluster := testkit.StartCluster(t, 1, "--replication-factor", "1")
	s.dir, s.Conn = cluster.Dir(0), cluster.Dial(t, 0)
	s.do("SET k first")
	s.backup("backup 1: full, 1 key")
	s.do("SET k second")
	s.backup("backup 2: full, 1 key")
	all := s.list()
	s.expect("first", "--backup", "1", "--at", all[0].Restores[0].From)
	s.expect("second")
	s.fails("the last second before it is "+all[1].Restores[0].To, "restore", s.archive, t.TempDir(), "--at", "2200-01-01T00:00:00Z")
	if left, _ := filepath.Glob(filepath.Join(s.dir, "backup-*")); len(left) > 0 || all[0].Source != "cluster" {
		t.Errorf("%q %+v", left, all)
	}
}
