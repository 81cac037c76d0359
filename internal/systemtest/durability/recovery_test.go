package durability

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// Whole databases that were emptied or exchanged are so afterwards, also on other shards.
func TestRecoveredDatabases(t *testing.T) {
	dir := t.TempDir()
	do := func(c *testkit.Conn, lines ...string) {
		t.Helper()
		for _, line := range lines {
			if v, err := c.Do(strings.Fields(line)...); err != nil || v.Err() != nil {
				t.Fatalf("%s: %v %v", line, v, err)
			}
		}
	}
	want := ""
	for life, shards := range []int{3, 2, 1, 1, 2, 5} {
		s := systemtest.StartDurable(t, dir, "everysec", shards)
		c := testkit.Connect(t, s)
		var all []string
		for _, db := range []string{"0", "1", "2"} {
			do(c, "SELECT "+db)
			v, err := c.Do("SORT", "index", "ALPHA")
			if err != nil {
				t.Fatal(err)
			}
			size, err := c.Do("DBSIZE")
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, v.String(), size.String())
		}
		if got := strings.Join(all, " | "); life > 0 && got != want {
			t.Fatalf("life %d: %s, want %s", life, got, want)
		}
		do(c, "SELECT 0", "FLUSHALL")
		for i := range 50 {
			do(c, fmt.Sprintf("SET key%d %d", i, life))
		}
		do(c, "SELECT 1", "FLUSHDB", "SELECT 2", "SADD index "+strconv.Itoa(life), "SET other x", "SWAPDB 0 1", "SELECT 1", "SADD index a b")
		all = nil
		for _, db := range []string{"0", "1", "2"} {
			do(c, "SELECT "+db)
			v, _ := c.Do("SORT", "index", "ALPHA")
			size, _ := c.Do("DBSIZE")
			all = append(all, v.String(), size.String())
		}
		want = strings.Join(all, " | ")
		s.Kill()
	}
}

// What comes back has the digest of what was there, deadlines of keys, fields and
// members included, also on other shards.
func TestRecoveredDigest(t *testing.T) {
	dir := t.TempDir()
	want := ""
	for life, shards := range []int{3, 2, 7} {
		s := systemtest.StartDurable(t, dir, "everysec", shards, "--enable-debug-command", "yes")
		c := testkit.Connect(t, s)
		digest := func() string {
			t.Helper()
			v, err := c.Do("DEBUG", "DIGEST")
			if err != nil || v.Err() != nil {
				t.Fatalf("%v %v", v, err)
			}
			return v.Text()
		}
		if got := digest(); life > 0 && got != want {
			t.Fatalf("life %d: %s, want %s", life, got, want)
		}
		n := strconv.Itoa(life)
		for _, line := range []string{
			"SET text" + n + " abc", "SET volatile" + n + " abc EX 1000", "RPUSH list a b c " + n, "INCRBYFLOAT number 0.1",
			"SADD set 1 2 a " + n, "SADDEX members" + n + " 1000 a b", "SADD members" + n + " c",
			"HSET hash f" + n + " v g w", "HEXPIRE hash 1000 FIELDS 1 f" + n, "ZADD zset 0.1 a inf b " + n + " c",
			"XADD stream * f " + n, "XGROUP CREATE stream group" + n + " 0", "SELECT 7", "PFADD log a b c " + n, "LPUSH list " + n,
			"PEXPIRE list 1000000", "SWAPDB 7 8", "SELECT 8", "DEBUG POPULATE 300 many" + n,
		} {
			if v, err := c.Do(strings.Fields(line)...); err != nil || v.Err() != nil {
				t.Fatalf("%s: %v %v", line, v, err)
			}
		}
		want = digest()
		s.Kill()
	}
}

// Two servers do not share a data directory, and one whose log is damaged says where.
func TestDataDirectory(t *testing.T) {
	dir := t.TempDir()
	s := systemtest.StartDurable(t, dir, "everysec", 1, "--aof-staging", "no") // a staging file or commit log could restore the record
	out, code := systemtest.Run(t, "serve", "--port", "0", "--unixsocket", filepath.Join(t.TempDir(), "s"), "--metrics-port", "0", "--data-dir", dir)
	if code == 0 || !strings.Contains(out, "another process uses it") {
		t.Errorf("a second server: exit code %d, %s", code, out)
	}
	c := testkit.Connect(t, s)
	for i := range 100 {
		testkit.Expect(t, c, "OK", "SET", "key"+strconv.Itoa(i), strings.Repeat("x", 100))
		testkit.Must(t, c, "WAITAOF", "1", "0", "0")
	}
	s.Kill()
	logs, _ := filepath.Glob(filepath.Join(dir, "journal", "*", "wal-*.log"))
	if len(logs) != 1 {
		t.Fatalf("logs: %q", logs)
	}
	content, err := os.ReadFile(logs[0])
	if err != nil {
		t.Fatal(err)
	}
	content[5000] ^= 1
	if err := os.WriteFile(logs[0], content, 0o640); err != nil {
		t.Fatal(err)
	}
	out, code = systemtest.Run(t, "serve", "--port", "0", "--unixsocket", filepath.Join(t.TempDir(), "s"), "--metrics-port", "0", "--data-dir", dir)
	if code == 0 || !strings.Contains(out, logs[0]+" is damaged at byte ") {
		t.Errorf("with a damaged log: exit code %d, %s", code, out)
	}
	// check says the same, and what a repair would lose; after it the server starts.
	if out, code := systemtest.Run(t, "check", dir); code == 0 || !strings.Contains(out, "--repair would cut it off there, and lose ") {
		t.Errorf("check: exit code %d, %s", code, out)
	}
	if out, code := systemtest.Run(t, "check", "--repair", dir); code != 0 || !strings.Contains(out, "it was cut off there") {
		t.Errorf("check --repair: exit code %d, %s", code, out)
	}
	if out, code := systemtest.Run(t, "check", dir); code != 0 || !strings.HasSuffix(out, ": ok\n") {
		t.Errorf("check after the repair: exit code %d, %s", code, out)
	}
	s = systemtest.StartDurable(t, dir, "always", 1)
	c = testkit.Connect(t, s)
	testkit.Expect(t, c, "(integer) 100", "STRLEN", "key0")
	testkit.Expect(t, c, "(integer) 0", "EXISTS", "key99")
	if out, code := systemtest.Run(t, "check", dir); code == 0 || !strings.Contains(out, "another process uses it") {
		t.Errorf("check of a directory in use: exit code %d, %s", code, out)
	}
}

// While the disk is full writes are refused and reads served; when there is room again,
// writes are accepted; and nothing that was acknowledged is missing in the end.
func TestFullDisk(t *testing.T) {
	dir := systemtest.SmallDisk(t, "40m")
	ballast := filepath.Join(dir, "ballast")
	if err := os.WriteFile(ballast, make([]byte, 16<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	s := systemtest.StartDurable(t, dir, "everysec", 1)
	c := testkit.Connect(t, s)
	acked := 0
	for testkit.Ask(t, c, "SET", "key"+strconv.Itoa(acked), incompressible(acked)) == "OK" && acked < 2000 {
		acked++
	}
	systemtest.Contains(t, testkit.Ask(t, c, "SET", "other", "x"), misconf, "except for deletions")
	testkit.Expect(t, c, fmt.Sprint("(integer) ", acked), "DBSIZE")
	testkit.Expect(t, c, "(integer) 65536", "STRLEN", "key0")
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	testkit.AwaitReply(t, c, "OK", "SET", "again", "x")
	s.Kill()
	s = systemtest.StartDurable(t, dir, "everysec", 1)
	c = testkit.Connect(t, s)
	testkit.Expect(t, c, `"x"`, "GET", "again")
	for i := range acked {
		testkit.Expect(t, c, "(integer) 65536", "STRLEN", "key"+strconv.Itoa(i))
	}
	s.Stop()
}
