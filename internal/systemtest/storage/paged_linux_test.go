package storage

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

var queueLimit = flag.Int("queue-limit", 64<<20, "max_memory of the servers whose queues are eight times as large")

// watchMemory follows the memory of a process that is not the page cache's, until wantWithin is called.
func (p process) watchMemory() (wantWithin func(limit int, when string)) {
	var most int
	var stopped atomic.Bool
	var watching sync.WaitGroup
	watching.Go(func() {
		for ; !stopped.Load() && p.Running(); time.Sleep(2 * time.Millisecond) {
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID))
			_, after, _ := strings.Cut(string(status), "RssAnon:")
			var kibibytes int
			_, _ = fmt.Sscan(after, &kibibytes) // the process may have ended
			most = max(most, kibibytes<<10)
		}
	})
	began := time.Now()
	return func(limit int, when string) {
		p.t.Helper()
		stopped.Store(true)
		watching.Wait()
		p.t.Logf("%s: %.2f of the limit, in %.1f s", when, float64(most)/float64(limit), time.Since(began).Seconds())
		if most > limit*11/10 && !testkit.RaceEnabled {
			p.t.Errorf("%s: the process has taken %d bytes of %d", when, most, limit)
		}
	}
}

func TestQueueLargerThanMemory(t *testing.T) {
	const bytes = 1000
	limit := *queueLimit
	end := 8*limit/bytes + 1
	for _, q := range queues {
		t.Run(q.name, func(t *testing.T) {
			eachReal(t, func(t *testing.T, name string) {
				// begin does not wait until the data is loaded.
				begin := func(dir string, flags ...string) process {
					s := testkit.StartBinary(t, append([]string{"--storage-backend", name, "--data-dir", dir, "--enable-debug-command", "yes",
						"--max-memory", fmt.Sprint(limit), "--worker-threads", "2", "--repl-diskless-sync-delay", "0"}, flags...)...)
					return process{client{testkit.Connect(t, s), t}, s}
				}
				during := func(p process, when string, f func()) {
					t.Helper()
					wantWithin := p.watchMemory()
					p.await("INFO persistence", "loading:0")
					f()
					wantWithin(limit, when)
				}
				dir, backup, digest := t.TempDir(), filepath.Join(t.TempDir(), "backup"), ""
				p := begin(dir)
				during(p, "pushed", func() { p.produce(q, 1, end, bytes) })
				p.Kill()
				p = begin(dir)
				during(p, "started after a kill", func() {
					p.expect(q.length, fmt.Sprint("(integer) ", end-1))
					digest = p.ask("DEBUG DIGEST")
				})
				during(p, "saved", func() { mustSay(t, "in snapshot", "backup", dir, backup) })

				replica := begin(t.TempDir())
				during(p, "sent to a replica", func() {
					during(replica, "received by a replica", func() {
						replica.do("REPLICAOF " + strings.Replace(p.Addr, ":", " ", 1))
						replica.await("INFO replication", "master_link_status:up")
						replica.expect("DEBUG DIGEST", digest)
					})
				})
				during(replica, "popped on the replica", func() {
					during(p, "popped", func() { p.consume(q, 1, end/2, bytes) })
					replica.await(q.length, fmt.Sprint("(integer) ", end-end/2))
				})
				replica.Kill()
				p.Kill()
				mustSay(t, ": ok", "check", dir)
				p = begin(dir)
				during(p, "popped after a kill", func() { p.consume(q, end/2, end, bytes) })
				p.expect(q.length, "(integer) 0")
				p.Kill()

				dir = t.TempDir()
				mustSay(t, "all checksums and contents are right", "restore", backup, dir)
				p = begin(dir, "--worker-threads", "3")
				during(p, "restored", func() { p.expect("DEBUG DIGEST", digest) })
			})
		})
	}
}
