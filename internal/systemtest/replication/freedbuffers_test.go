package replication

import (
	"net"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/accounts"
	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// What has waited for stalled replicas is garbage when they have caught up or gone, and no reason to evict.
func TestCacheKeepsItsKeysAfterStalledReplicas(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("resident memory is read from /proc")
	}
	const limit, pages, pageBytes = 64 << 20, 7000, 10_000
	// The process needs up to 30 % of the limit for itself, which comes to count within seconds: so the keys
	// right after the load are no measure. Garbage that counts takes half of the limit.
	const pagesMin = limit * 6 / 10 / pageBytes
	page := strings.Repeat("x", pageBytes)
	for name, end := range map[string]syscall.Signal{"caught up": syscall.SIGCONT, "gone": syscall.SIGKILL} {
		t.Run(name, func(t *testing.T) {
			s := testkit.StartBinary(t, "--maxmemory", strconv.Itoa(limit), "--eviction-policy", "lru", "--appendonly", "no", "--repl-diskless-sync-delay", "0",
				"--worker-threads", "2", "--repl-timeout", "600")
			primary := testkit.Connect(t, s)
			host, port, _ := net.SplitHostPort(s.Addr)
			var replicas []*testkit.Server
			for range 2 { // which share their buffer
				r := testkit.StartBinary(t, "--appendonly", "no", "--replicaof", host+" "+port)
				c := testkit.Connect(t, r)
				testkit.Eventually(t, "the link", func() bool { return systemtest.Info(t, c, "master_link_status") == "up" })
				replicas = append(replicas, r)
			}
			signal := func(sig syscall.Signal) {
				for _, r := range replicas {
					if err := r.Signal(sig); err != nil {
						t.Fatal(err)
					}
				}
			}
			number := func(name string) int {
				n, _ := strconv.Atoi(systemtest.Info(t, primary, name))
				return n
			}

			signal(syscall.SIGSTOP)
			testkit.Load(t, primary, pages, func(i int) []string { return []string{"SET", strconv.Itoa(i), page} })
			signal(end)
			testkit.Eventually(t, "the buffer to be given back to the system", func() bool {
				anonymous := 0 // used_memory_rss also has the pages of the program's file, as many as the page cache happens to map
				for _, account := range accounts.Table {
					anonymous += number("mem_account_" + account.Name)
				}
				return number("mem_clients_slaves") == 0 && anonymous < limit*11/10
			})
			if left := testkit.Must(t, primary, "DBSIZE").Int; left < pagesMin {
				t.Errorf("%d keys are left, want at least %d", left, pagesMin)
			}
		})
	}
}
