package search_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// fillUntilRefused writes articles in pipelines, and returns how many were taken.
func fillUntilRefused(t *testing.T, c *testkit.Conn, prefix string, between func()) (taken int) {
	r := rand.New(rand.NewPCG(1, 2))
	for isRefused := false; !isRefused; between() {
		for i := range 20 {
			if err := c.Send("HSET", fmt.Sprint(prefix, taken, ":", i), "body", article(r)+" "+article(r)); err != nil {
				t.Fatal(err)
			}
		}
		for range 20 {
			v, err := c.Receive(testkit.Patience)
			if err != nil {
				t.Fatal(err)
			}
			if isRefused = isRefused || v.Err() != nil; v.Err() == nil {
				taken++
			}
		}
	}
	return taken
}

func startAndLoad(t *testing.T, flags ...string) (*testkit.Server, *testkit.Conn) {
	s := testkit.StartBinary(t, flags...)
	c := testkit.Connect(t, s)
	testkit.AwaitReply(t, c, "loading:0", "INFO", "persistence")
	testkit.AwaitReply(t, c, "(integer) 0", "EXISTS", "absent") // a node has a leader
	return s, c
}

// asNode makes a server a cluster of one node.
func asNode(t *testing.T) string {
	return fmt.Sprintf("--enable-clustering --node-id=a --replication-factor=1 --cluster-port=%d --join=127.0.0.1:%[1]d", testkit.FreePort(t))
}

func TestWritesAfterAStartLeaveTheIndexItsMemory(t *testing.T) {
	testkit.Slow(t)
	for name, mode := range map[string]string{
		"defaults": "", "altered": "", "volatile": "--eviction-policy=volatile-lru", "64 shards": "--worker-threads=64",
		"cluster": asNode(t), "one group": asNode(t) + " --cluster-allow-cross-slot",
	} {
		t.Run(name, func(t *testing.T) {
			flags := append(strings.Fields(mode), "--max-memory=16mb", "--data-dir", t.TempDir(), "--search-timeout", "0")
			s, c := startAndLoad(t, flags...)
			do(t, c, "FT.CREATE ix PREFIX 1 article: SCHEMA body TEXT")
			articles := fillUntilRefused(t, c, "article:", func() { count(t, c, "ix", "*") })
			s.Stop()
			_, c = startAndLoad(t, flags...)
			if name == "altered" { // as a rule during the build; a full server refuses it afterwards
				testkit.Ask(t, c, "FT.ALTER", "ix", "SCHEMA", "ADD", "absent", "TAG")
			}
			fillUntilRefused(t, c, "draft:", func() {})
			if found := count(t, c, "ix", "*"); found != articles {
				t.Errorf("%d of %d articles were found", found, articles)
			}
		})
	}
}

// A value that cannot be indexed counts as a failure each time that it is tried, which shows the work of a start.
func TestStartIndexesOnlyWhatTheLogLeaves(t *testing.T) {
	testkit.Slow(t)
	t.Run("server", func(t *testing.T) { checkWorkOfStart(t, "--data-dir", t.TempDir()) })
	t.Run("node", func(t *testing.T) {
		checkWorkOfStart(t, append(strings.Fields(asNode(t)), "--data-dir", t.TempDir())...)
	})
}

func checkWorkOfStart(t *testing.T, flags ...string) {
	s, c := startAndLoad(t, flags...)
	do(t, c, "FT.CREATE ix SCHEMA n NUMERIC")
	for range 100 {
		do(t, c, "HSET mended n x")
		do(t, c, "HSET deleted n x")
	}
	do(t, c, "HSET mended n 1")
	do(t, c, "DEL deleted")
	s.Kill()
	_, c = startAndLoad(t, flags...)
	if found := count(t, c, "ix", "*"); found != 1 {
		t.Errorf("%d documents were found", found)
	}
	info := do(t, c, "FT.INFO ix").Elems
	if failures := info[1+slices.IndexFunc(info, func(v resp.Value) bool { return v.Text() == "hash_indexing_failures" })].Int; failures != 0 {
		t.Errorf("%d overwritten values were indexed", failures)
	}
}
