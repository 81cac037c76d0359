package storage

import (
	"crypto/sha1"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

var queueLimit = flag.Int("queue-limit", 64<<20, "max_memory of the servers whose queues are eight times as large")

// longPatience is for a step that reads a dataset of several times max_memory.
const longPatience = 5 * testkit.Patience

// readAll sends a command that reads the whole dataset, which takes longer than a reply is awaited otherwise.
func (p process) readAll(command ...string) resp.Value {
	p.t.Helper()
	must(p.t, p.Send(command...))
	reply, err := p.Receive(longPatience)
	if err != nil || reply.Err() != nil {
		p.t.Fatal(command, reply, err)
	}
	return reply
}

func (p process) longDigest() string {
	p.t.Helper()
	digest := p.readAll("DEBUG", "DIGEST").Text()
	if len(digest) != 2*sha1.Size {
		p.t.Fatal("DEBUG DIGEST: ", digest)
	}
	return digest
}

func (p process) expectLongDigest(want string) {
	p.t.Helper()
	if got := p.longDigest(); got != want {
		p.t.Errorf("the digest is %s, want %s", got, want)
	}
}

func TestQueueLargerThanMemory(t *testing.T) {
	const bytes = 1000
	limit := *queueLimit
	end := 8*limit/bytes + 1
	for _, q := range queues {
		t.Run(q.name, func(t *testing.T) {
			eachReal(t, func(t *testing.T, name string) {
				testkit.Rotate(t)
				during := func(p process, when string, f func()) {
					t.Helper()
					began, peak := time.Now(), watchProcess(t, p.Process)
					f()
					most := peak()
					t.Logf("%s: %.2f of the limit, in %.1f s", when, float64(most)/float64(limit), time.Since(began).Seconds())
					if most > int64(limit)*11/10 && !testkit.RaceEnabled {
						t.Errorf("%s: the process has taken %d bytes of %d", when, most, limit)
					}
				}
				// begin watches the server while it loads its data.
				begin := func(when, dir, shards string) process {
					port := fmt.Sprint(testkit.FreePort(t))
					s := &testkit.Server{Network: "tcp", Addr: "127.0.0.1:" + port, Process: testkit.StartProcess(t, testkit.ProcessSpec{Args: []string{
						"serve", "--host", "127.0.0.1", "--port", port, "--metrics-port", "0", "--storage-backend", name, "--data-dir", dir, "--enable-debug-command", "yes",
						"--max-memory", fmt.Sprint(limit), "--worker-threads", shards, "--repl-diskless-sync-delay", "0"}})}
					during(process{Server: s}, when, func() {
						testkit.Eventually(t, "the data to be loaded", func() bool { return testkit.Ping(s.Network, s.Addr, time.Second) == nil })
					})
					return process{client{testkit.Connect(t, s), t}, s}
				}
				dir, backup, digest := t.TempDir(), filepath.Join(t.TempDir(), "backup"), ""
				p := begin("started", dir, "2")
				during(p, "pushed", func() { p.produce(q, 1, end, bytes) })
				p.Kill()
				p = begin("started after a kill", dir, "2")
				during(p, "digested", func() {
					p.expect(q.length, fmt.Sprint("(integer) ", end-1))
					digest = p.longDigest()
				})
				during(p, "saved", func() { mustSay(t, "in snapshot", "backup", dir, backup) })

				replica := begin("started as a replica", t.TempDir(), "2")
				during(p, "sent to a replica", func() {
					during(replica, "received by a replica", func() {
						replica.do("REPLICAOF " + strings.Replace(p.Addr, ":", " ", 1))
						if !testkit.Poll(longPatience, func() bool { return strings.Contains(replica.ask("INFO replication"), "master_link_status:up") }) {
							t.Fatal("the replica has no copy:", replica.ask("INFO replication"))
						}
						replica.expectLongDigest(digest)
					})
				})
				during(replica, "popped on the replica", func() {
					during(p, "popped", func() { p.consume(q, 1, end/2, bytes) })
					replica.await(q.length, fmt.Sprint("(integer) ", end-end/2))
				})
				replica.Kill()
				p.Kill()
				mustSay(t, ": ok", "check", dir)
				p = begin("started after pops and a kill", dir, "2")
				during(p, "popped after a kill", func() { p.consume(q, end/2, end, bytes) })
				p.expect(q.length, "(integer) 0")
				p.Kill()

				dir = t.TempDir()
				mustSay(t, "all checksums and contents are right", "restore", backup, dir)
				p = begin("restored", dir, "3")
				p.expectLongDigest(digest)
			})
		})
	}
}

// BenchmarkQueue fills a queue to eight times -queue-limit and drains it, in turn on a server with a backend and on one
// that has it all in memory. Both write an AOF. It reports the medians of their ratios.
func BenchmarkQueue(b *testing.B) {
	const depth = 100
	for _, q := range queues {
		for _, bytes := range []int{100, 1000} {
			batches := 8 * *queueLimit / bytes / depth
			var produce, consume []byte // one element for each command
			for range depth {
				produce = resp.AppendCommandString(produce, append(words(q.push), element(0, bytes))...)
				consume = resp.AppendCommandString(consume, words(q.pop)...)
			}
			// run returns the seconds, and those of the server's CPU, for each of the two phases.
			run := func(b *testing.B, name string, flags ...string) (seconds []float64) {
				dir := b.TempDir()
				defer os.RemoveAll(dir)
				p := launch(b, name, dir, append(flags, "--worker-threads", "2", "--save", "", "--auto-aof-rewrite-percentage", "0")...)
				defer p.Kill()
				p.do(q.create...)
				for _, batch := range [][]byte{produce, consume} {
					began, cpu := time.Now(), p.cpuSeconds()
					for range batches {
						err := p.Write(batch)
						for i := 0; i < depth && err == nil; i++ {
							var v resp.Value
							if v, err = p.Receive(patience); err == nil {
								err = v.Err()
							}
						}
						if err != nil {
							b.Fatal(err)
						}
					}
					seconds = append(seconds, time.Since(began).Seconds(), p.cpuSeconds()-cpu)
				}
				return seconds
			}
			b.Run(fmt.Sprint(q.name, "/", bytes), func(b *testing.B) {
				benchEach(b, func(b *testing.B, name string) {
					var ratios [4][]float64
					for b.Loop() {
						plain, paged := run(b, "memory"), run(b, name, "--max-memory", fmt.Sprint(*queueLimit))
						b.Logf("seconds in memory %.2f, paged %.2f", plain, paged)
						for i := range ratios {
							ratios[i] = append(ratios[i], plain[i]/paged[i])
						}
					}
					for i, unit := range []string{"push-speed", "push-per-cpu", "pop-speed", "pop-per-cpu"} {
						b.ReportMetric(median(ratios[i]), unit)
					}
				})
			})
		}
	}
}

func (p process) cpuSeconds() (seconds float64) {
	info := testkit.Must(p.t, p.client, "INFO", "cpu").Text()
	for _, name := range []string{"used_cpu_sys:", "used_cpu_user:"} {
		var part float64
		_, after, _ := strings.Cut(info, name)
		if _, err := fmt.Sscan(after, &part); err != nil {
			p.t.Fatal(name, err)
		}
		seconds += part
	}
	return seconds
}
