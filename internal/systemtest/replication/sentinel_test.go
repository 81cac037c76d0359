package replication

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/config"
	"hyperkv/internal/testkit"
)

const sentinelPassword = "open sesame"

// startSentinel starts a Sentinel that watches a primary, and takes it for dead after a while.
func startSentinel(t *testing.T, primary string, downAfter time.Duration) *node {
	t.Helper()
	host, port, _ := net.SplitHostPort(primary)
	file := filepath.Join(t.TempDir(), "sentinel.conf")
	text := fmt.Sprintf("sentinel monitor store %s %s 1\nsentinel auth-pass store %q\n"+
		"sentinel down-after-milliseconds store %d\nsentinel failover-timeout store 4000\n",
		host, port, sentinelPassword, downAfter.Milliseconds())
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	s := testkit.StartSentinel(t, file)
	if s == nil {
		t.Skip("there is no redis-server, which is also redis-sentinel")
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("log of the Sentinel %s:\n%s", s.Addr, lastLines(s.Log(), 60))
		}
	})
	n := &node{s, testkit.Connect(t, s)}
	n.do(t, "SENTINEL", "DEBUG", "info-period", "200") // it is 10 s
	return n
}

// fields are those of the first server in the reply of a command of Sentinel; nil without any.
func (n *node) fields(t *testing.T, words ...string) map[string]string {
	t.Helper()
	v, err := n.c.Do(words...)
	if err != nil || v.Err() != nil {
		t.Fatalf("%q: %v %v", words, v, err)
	}
	if len(v.Elems) == 0 {
		return nil
	}
	fields := map[string]string{}
	for i := 0; i+1 < len(v.Elems[0].Elems); i += 2 {
		fields[v.Elems[0].Elems[i].Text()] = v.Elems[0].Elems[i+1].Text()
	}
	return fields
}

// Sentinels find a primary's replicas and each other, make the replica the primary when the old
// one dies, and the old one a replica when it is back. What they say is also in the files from
// which the servers start.
func TestSentinelFailsOver(t *testing.T) {
	if testing.Short() {
		t.Skip("Sentinel takes half a minute for this")
	}
	t.Parallel()
	files := []string{filepath.Join(t.TempDir(), "redis.conf"), filepath.Join(t.TempDir(), "hyperkv.yaml")}
	start := func(file, text string) *node {
		t.Helper()
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s := testkit.StartBinary(t, "--config", file, "--repl-diskless-sync-delay", "0")
		n := &node{s, testkit.Connect(t, s)}
		t.Cleanup(func() {
			if t.Failed() {
				t.Logf("log of %s:\n%s", s.Addr, lastLines(s.Log(), 40))
			}
		})
		n.do(t, "AUTH", sentinelPassword)
		return n
	}
	quoted := fmt.Sprintf("%q", sentinelPassword)
	first := start(files[0], "requirepass "+quoted+"\nmasterauth "+quoted+"\n")
	second := start(files[1], "requirepass: "+quoted+"\nmasterauth: "+quoted+"\nreplicaof: 127.0.0.1 "+portOf(first)+"\n")
	saved := func(file string) string {
		t.Helper()
		c, err := config.Load(config.Options{File: file})
		if err != nil {
			t.Fatal(err)
		}
		return config.NewParams(c).String("replicaof")
	}

	// The other one only votes: if both began, neither might win. A Sentinel connects anew only once a
	// second, so with less patience it takes the new primary for dead.
	sentinel, voter := startSentinel(t, first.Addr, 3*time.Second), startSentinel(t, first.Addr, time.Hour)
	// A Sentinel demotes a primary that it has not been told of within four of its own periods. So the
	// voter keeps its 2 s: the other may take a second to see that its failover has worked.
	sentinel.do(t, "SENTINEL", "DEBUG", "publish-period", "200")
	testkit.Eventually(t, "the Sentinels know the replica and each other", func() bool {
		for _, n := range []*node{sentinel, voter} {
			primary, replica := n.fields(t, "SENTINEL", "MASTERS"), n.fields(t, "SENTINEL", "REPLICAS", "store")
			if primary["flags"] != "master" || primary["num-other-sentinels"] != "1" || replica["flags"] != "slave" ||
				replica["master-link-status"] != "ok" || replica["port"] != portOf(second) {
				return false
			}
		}
		return true
	})

	first.do(t, "SET", "k", "before")
	if got := first.do(t, "WAIT", "1", "5000"); got != "1" {
		t.Fatalf("WAIT: %s", got)
	}
	if err := first.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	primaryIs := func(n *node) func() bool {
		return func() bool {
			v, err := sentinel.c.Do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "store")
			return err == nil && len(v.Elems) == 2 && v.Elems[1].Text() == portOf(n)
		}
	}
	testkit.Eventually(t, "the replica is the primary", primaryIs(second))
	// Sentinel has disconnected all clients.
	second.c = testkit.Connect(t, second.Server)
	second.do(t, "AUTH", sentinelPassword)
	if got := second.do(t, "GET", "k"); got != "before" {
		t.Errorf("what was there: %s", got)
	}
	if got := second.do(t, "SET", "k", "after"); got != "OK" {
		t.Errorf("a write: %s", got)
	}
	if got := saved(files[1]); got != "" {
		t.Errorf("the new primary would start as a replica of %q", got)
	}

	first = &node{Server: first.Restart(t)}
	askAnew := func(n *node, words ...string) string { // Sentinel may disconnect clients at any moment
		c := testkit.Connect(t, n.Server)
		defer c.Close()
		if _, err := c.Do("AUTH", sentinelPassword); err != nil {
			return ""
		}
		v, err := c.Do(words...)
		if err != nil {
			return ""
		}
		return v.Text()
	}
	testkit.Eventually(t, "the old primary has what was written meanwhile", func() bool { return askAnew(first, "GET", "k") == "after" })
	testkit.Eventually(t, "the old primary would start as a replica", func() bool { return saved(files[0]) == "127.0.0.1 "+portOf(second) })

	// An operator may ask for the same while all is well. The conversion has killed Sentinel's subscription, and
	// Sentinel promotes no replica to which it lacks a connection.
	testkit.Eventually(t, "Sentinel is connected to the old primary, and sees a replica in it", func() bool {
		replica := sentinel.fields(t, "SENTINEL", "REPLICAS", "store")
		return replica["port"] == portOf(first) && replica["flags"] == "slave" && replica["master-link-status"] == "ok"
	})
	// Sentinel chooses the replica two ticks after it has accepted the order, and gives up if the replica's INFO is
	// three info-periods old by then. But during a failover it asks only once a second. It also drops a subscription
	// that was silent for three publish-periods. So the choice is made under the default periods.
	sentinel.do(t, "SENTINEL", "DEBUG", "info-period", "10000", "publish-period", "2000")
	if got := sentinel.do(t, "SENTINEL", "FAILOVER", "store"); got != "OK" {
		t.Fatalf("SENTINEL FAILOVER: %s", got)
	}
	testkit.Eventually(t, "the first is the primary again", primaryIs(first))
	sentinel.do(t, "SENTINEL", "DEBUG", "info-period", "200", "publish-period", "200")
	testkit.Eventually(t, "the second is its replica", func() bool {
		info := askAnew(second, "INFO", "replication")
		return strings.Contains(info, "master_port:"+portOf(first)+"\r") && strings.Contains(info, "master_link_status:up")
	})
}
