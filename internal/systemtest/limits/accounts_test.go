//go:build linux

package limits

import (
	"crypto/rand"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/accounts"
	"hyperkv/internal/testkit"
)

// Three times max_memory is sent as fast as the server takes it. A replica has its primary's limit.
func TestMemoryStaysWithinThePromise(t *testing.T) {
	const limit = accounts.BoundFrom
	forEachCell(t, func(t *testing.T, c *cell) {
		c.start("--max-memory", strconv.Itoa(limit))
		writer := testkit.Connect(t, c.writable)
		for _, policy := range []string{"noeviction", "allkeys-lru"} {
			testkit.Must(t, writer, "CONFIG", "SET", "maxmemory", strconv.Itoa(limit), "maxmemory-policy", policy)
			check := c.boundMemory(accounts.Bound(limit) - anonymousBytes(c.server.PID))
			l := c.startLoad(policy, 3*limit/2, 3*limit/2)
			if <-l.done; l.broken != nil || len(l.acknowledged)*valueBytes < limit/2 {
				t.Errorf("%s: %d writes were accepted: %v, %v", policy, len(l.acknowledged), l.firstRefusal, l.broken)
			}
			var balances accounts.Balances
			for account, row := range accounts.Table {
				balances[account] = int64(c.info("mem_account_" + row.Name))
			}
			t.Log(policy, balances)
			check()
		}
	})
}

// Three lists nearly fill the memory, and go through a snapshot and a start with another number of shards or the same.
func TestLargeCollectionsStayWithinThePromise(t *testing.T) {
	const limit, elements, elementBytes = accounts.BoundFrom, 3 * 380, 100_000
	dir := t.TempDir()
	for i, shards := range []string{"8", "8", "3"} {
		server := testkit.StartBinary(t, "--data-dir", dir, "--worker-threads", shards, "--max-memory", strconv.Itoa(limit))
		conn := testkit.Connect(t, server)
		if i == 0 {
			element := make([]byte, elementBytes)
			for n := range elements {
				_, _ = rand.Read(element) // it never fails
				testkit.Must(t, conn, "RPUSH", fmt.Sprint("list", n%3), string(element))
			}
		}
		testkit.Eventually(t, "the lists", func() bool { return testkit.Ask(t, conn, "LLEN", "list2") == fmt.Sprint("(integer) ", elements/3) })
		testkit.Eventually(t, "a snapshot", func() bool { return testkit.Ask(t, conn, "SAVE") == "OK" })
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", server.PID))
		kibibytes := func(name string) (n int64) {
			_, rest, _ := strings.Cut(string(status), name+":")
			if _, failed := fmt.Sscan(rest, &n); failed != nil {
				t.Fatal(name, err, failed)
			}
			return n
		}
		if peak := (kibibytes("VmHWM") - kibibytes("RssFile")) << 10; peak > accounts.Bound(limit) {
			t.Errorf("start %d: the server has taken %d MiB", i, peak/mib)
		}
		server.Kill()
	}
}

func TestAccountsShowWhatFillsTheMemory(t *testing.T) {
	c := newCell(t, asSite, 2)
	c.start("--max-memory", "64mb")
	c.peer.Kill() // so that metadata stays
	word := longWord[:4000]
	balance := func(account string) int { return int(c.info("mem_account_" + account)) }
	// f sends a command many times, with a number in the place of @.
	f := func(account string, times, wantBytes int, command ...string) {
		t.Helper()
		before, conn := balance(account), testkit.Connect(t, c.server)
		if account == "tracking" {
			testkit.Must(t, conn, "CLIENT", "TRACKING", "ON")
		}
		testkit.Load(t, conn, times, func(i int) (args []string) {
			for _, arg := range command {
				args = append(args, strings.ReplaceAll(arg, "@", strconv.Itoa(i)))
			}
			return args
		})
		testkit.Eventually(t, account+" to grow", func() bool { return balance(account)-before >= wantBytes })
		if grown := balance(account) - before; grown > 20*wantBytes {
			t.Errorf("%s has grown by %d bytes", account, grown)
		}
	}
	testkit.Must(t, c.conn, "FT.CREATE", "i", "SCHEMA", "t", "TAG")
	f("keys", 20_000, 100_000, "SET", "k@", "v")
	f("crdt_metadata", 20_000, 200_000, "SET", "m@", "v")
	f("values", 1000, 4e6, "SET", "v@", word)
	f("indexes", 5000, 100_000, "HSET", "h@", "t", "tag@")
	f("clients", 250, 1e6, "SUBSCRIBE", word+"@")
	f("scripts", 250, 1e6, "SCRIPT", "LOAD", "return @ --"+word)
	f("tracking", 3500, 14e6, "GET", word+"@")

	l := c.startLoad("fill", 64*mib, 64*mib)
	if <-l.done; !strings.HasPrefix(fmt.Sprint(l.firstRefusal), "OOM") {
		t.Fatal(l.firstRefusal, l.broken)
	}
	c.logNames(`accounts="values `)
	if bytes := balance("tracking"); bytes > 8*mib {
		t.Errorf("a full server tracks %d bytes of names", bytes)
	}
	testkit.Must(t, c.conn, "FLUSHALL")
	testkit.Eventually(t, "empty accounts", func() bool { return balance("keys")+balance("values")+balance("indexes") < 100_000 })
}
