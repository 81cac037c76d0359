package main

import (
	"net"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/testkit"
)

// What has waited for stalled replicas is garbage when they have caught up or gone, and no reason to evict.
func TestCacheKeepsItsKeysAfterStalledReplicas(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("resident memory is read from /proc")
	}
	const pages = 7000
	page := strings.Repeat("x", 10_000)
	for name, end := range map[string]syscall.Signal{"caught up": syscall.SIGCONT, "gone": syscall.SIGKILL} {
		t.Run(name, func(t *testing.T) {
			s := testkit.StartBinary(t, "--maxmemory", "64MiB", "--eviction-policy", "lru", "--appendonly", "no", "--repl-diskless-sync-delay", "0",
				"--worker-threads", "2", "--repl-timeout", "600")
			primary := testkit.Connect(t, s)
			host, port, _ := net.SplitHostPort(s.Addr)
			var replicas []*testkit.Server
			for range 2 { // which share their buffer
				r := testkit.StartBinary(t, "--appendonly", "no", "--replicaof", host+" "+port)
				c := testkit.Connect(t, r)
				testkit.Eventually(t, "the link", func() bool { return info(t, c, "master_link_status") == "up" })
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
				n, _ := strconv.Atoi(info(t, primary, name))
				return n
			}

			signal(syscall.SIGSTOP)
			testkit.Load(t, primary, pages, func(i int) []string { return []string{"SET", strconv.Itoa(i), page} })
			before := testkit.Must(t, primary, "DBSIZE").Int
			signal(end)
			testkit.Eventually(t, "the buffer to be given back to the system", func() bool {
				return number("mem_clients_slaves") == 0 && number("used_memory_rss") < 100<<20
			})
			if after := testkit.Must(t, primary, "DBSIZE").Int; after < before*85/100 || before < pages*6/10 {
				t.Errorf("%d keys are left of %d", after, before)
			}
		})
	}
}
