package archiving

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// After a power loss one log lacks a transaction on which the other log has built. The archive gives what a start finds,
// whether the backup runs before that start or after it.
func TestRestoreOfALostUnitIsWhatAStartFinds(t *testing.T) {
	s := newStory(t)
	flags := []string{"--aof-fsync-policy", "no", "--aof-staging", "no"}
	s.start(flags...)
	s.backup("backup 1: full")
	s.do("SET k before", "WAITAOF 1 0 0")
	intact := s.awaitNoted()
	s.do("SET lost-record 1", "MULTI")
	lists := strings.Fields("a b c d e f g h")
	for _, list := range lists {
		s.do("RPUSH " + list + " x")
	}
	s.do("EXEC")
	for _, list := range lists {
		s.do("LSET " + list + " 0 y")
	}
	lost := s.awaitNoted()
	s.kill()
	logs, err := filepath.Glob(filepath.Join(s.dir, "journal", "*", "wal-*.log"))
	s.must(err)
	for _, path := range logs {
		content, err := os.ReadFile(path)
		s.must(err)
		if at := bytes.Index(content, []byte("lost-record")); at >= 0 {
			clear(content[at:])
			s.must(os.WriteFile(path, content, 0o600))
		}
	}
	has := func(c *testkit.Conn, value string) {
		t.Helper()
		testkit.Expect(t, c, `"`+value+`"`, "GET", "k")
		testkit.Expect(t, c, "(integer) 1", "DBSIZE")
	}
	restores := func(value string, flags ...string) {
		t.Helper()
		dir := t.TempDir()
		s.succeeds("all checksums and contents are right", append([]string{"restore", s.archive, dir}, flags...)...)
		server, c := s.serve(dir)
		defer server.Stop()
		has(c, value)
	}

	s.backup("")
	restores("before")
	restores("before", "--at", intact)

	s.start(flags...)
	if log := s.server.Log(); !strings.Contains(log, "replayed only up to where another log may have lost a write") {
		t.Fatalf("no unit is lost:\n%s", log)
	}
	has(s.Conn, "before")
	s.backup("")
	s.do("SET k after")
	after := s.awaitNoted()
	s.backup("")
	restores("after", "--at", after)
	// The archive has no state with half of the transaction: the second of the loss is missing, or is that of the start.
	dir := t.TempDir()
	if said, code := testkit.RunProcess(s, s.command("restore", s.archive, dir, "--at", lost)); code == 0 {
		_, c := s.serve(dir)
		has(c, "before")
	} else if !strings.Contains(said, "second before it") {
		t.Errorf("%s", said)
	}
}
