package replication

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// A replica that has got everything keeps it, whatever it had before: killed at once, it comes
// back with the new dataset, and with what the primary did since.
func TestReplacedDatasetIsKept(t *testing.T) {
	for _, log := range []string{"yes", "no"} {
		t.Run("log "+log, func(t *testing.T) {
			dir := t.TempDir()
			flags := []string{"--aof-enabled", log, "--enable-debug-command", "yes"}
			s := systemtest.StartDurable(t, dir, "everysec", 2, flags...)
			c := testkit.Connect(t, s)
			testkit.Expect(t, c, "OK", "SET", "own", "1")
			testkit.Expect(t, c, "OK", "SET", "key:1", "own")
			testkit.Expect(t, c, "OK", "SAVE")
			primary := startNode(t, "hyperkv3", "--aof-enabled", "no")
			primary.do(t, "DEBUG", "POPULATE", "50000", "key", "20")
			primary.do(t, "SADD", "with members", "a", "b")
			primary.do(t, "SADDEX", "with members", "1000", "c") // in a form of our own
			host, port, _ := strings.Cut(primary.Addr, ":")
			testkit.Expect(t, c, "OK", "REPLICAOF", host, port)
			testkit.Eventually(t, "the link", func() bool { return systemtest.Info(t, c, "master_link_status") == "up" })
			primary.do(t, "SET", "later", "1")
			testkit.Eventually(t, "what came later", func() bool { return testkit.Ask(t, c, "GET", "later") == `"1"` })
			digest := testkit.Digest(t, c)
			s.Kill()
			s = systemtest.StartDurable(t, dir, "everysec", 2, flags...)
			c = testkit.Connect(t, s)
			if log == "no" { // the last snapshot is what there was before
				testkit.Expect(t, c, `"own"`, "GET", "key:1")
				return
			}
			testkit.Expect(t, c, digest, "DEBUG", "DIGEST")
			testkit.Expect(t, c, "(integer) 50002", "DBSIZE")
		})
	}
}

// A replica without room for what it has got follows in memory. It promises nothing until there is
// room, also when it is made a primary.
func TestReplacedDatasetWithoutRoom(t *testing.T) {
	dir := systemtest.SmallDisk(t, "48m")
	s := systemtest.StartDurable(t, dir, "everysec", 1)
	c := testkit.Connect(t, s)
	testkit.Expect(t, c, "OK", "SET", "own", "1")
	primary := startNode(t, "hyperkv2", "--aof-enabled", "no")
	noise := rand.NewChaCha8([32]byte{1}) // does not get smaller when it is written down
	for i := range 20 {
		value := make([]byte, 1<<20)
		_, _ = noise.Read(value)
		primary.do(t, "SET", "key:"+strconv.Itoa(i), string(value))
	}
	filler := filepath.Join(dir, "filler")
	var disk syscall.Statfs_t
	if err := syscall.Statfs(dir, &disk); err != nil {
		t.Fatal(err)
	}
	room := int(disk.Bavail)*int(disk.Bsize) - 22<<20 // for what is received, and not for what is kept of it
	if err := os.WriteFile(filler, make([]byte, room), 0o600); err != nil {
		t.Fatal(err)
	}
	host, port, _ := strings.Cut(primary.Addr, ":")
	testkit.Expect(t, c, "OK", "REPLICAOF", host, port)
	testkit.Eventually(t, "the link", func() bool { return systemtest.Info(t, c, "master_link_status") == "up" })
	primary.do(t, "SETRANGE", "key:0", "0", "later")
	testkit.Expect(t, primary.c, "(integer) 1", "WAIT", "1", "0")
	testkit.Expect(t, primary.c, "1) (integer) 0\n2) (integer) 0", "WAITAOF", "0", "1", "1500")
	testkit.Expect(t, c, "OK", "REPLICAOF", "NO", "ONE")
	refused := func() bool {
		v, err := c.Do("SET", "a", "b")
		if err != nil { // the reply was not given, because it could not be kept
			c = testkit.Connect(t, s)
			return false
		}
		if v.Err() == nil {
			t.Fatalf("a write that nothing keeps: %v", v)
		}
		return strings.HasPrefix(v.Err().Error(), "MISCONF Errors writing to the AOF file: ")
	}
	testkit.Eventually(t, "refusal", refused)
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "writes", func() bool {
		v, err := c.Do("SET", "a", "c")
		if err != nil {
			c = testkit.Connect(t, s)
		}
		return err == nil && v.Err() == nil
	})
	s.Kill()
	s = systemtest.StartDurable(t, dir, "everysec", 1)
	c = testkit.Connect(t, s)
	testkit.Expect(t, c, `"c"`, "GET", "a")
	testkit.Expect(t, c, "(integer) 21", "DBSIZE")
}

// A replica that is killed while it gets everything has all of the old dataset or all of the new
// one, never a mixture.
func TestKilledWhileReplaced(t *testing.T) {
	primary := startNode(t, "hyperkv3", "--aof-enabled", "no")
	primary.do(t, "DEBUG", "POPULATE", "100000", "new", "50")
	host, port, _ := strings.Cut(primary.Addr, ":")
	begin := func() (dir string, s *testkit.Server, c *testkit.Conn) {
		dir = t.TempDir()
		s = systemtest.StartDurable(t, dir, "everysec", 2, "--enable-debug-command", "yes")
		c = testkit.Connect(t, s)
		testkit.Expect(t, c, "OK", "DEBUG", "POPULATE", "1000", "new") // some keys are in both
		testkit.Expect(t, c, "OK", "DEBUG", "POPULATE", "1000", "old")
		return dir, s, c
	}
	_, s, c := begin()
	old, whole := testkit.Digest(t, c), testkit.Digest(t, primary.c)
	began := time.Now()
	testkit.Expect(t, c, "OK", "REPLICAOF", host, port)
	testkit.Eventually(t, "the link", func() bool { return systemtest.Info(t, c, "master_link_status") == "up" })
	took := time.Since(began)
	s.Kill()
	found := map[string]int{}
	for range systemtest.Lives(t) {
		dir, s, c := begin()
		testkit.Expect(t, c, "OK", "REPLICAOF", host, port)
		time.Sleep(rand.N(took * 3 / 2))
		s.Kill()
		s = systemtest.StartDurable(t, dir, "everysec", 1, "--enable-debug-command", "yes")
		switch digest := testkit.Digest(t, testkit.Connect(t, s)); digest {
		case old:
			found["old"]++
		case whole:
			found["new"]++
		default:
			t.Fatalf("a mixture: %s\n%s", digest, s.Log())
		}
		s.Kill()
	}
	t.Logf("%v, of lives of up to %v", found, took*3/2)
}
