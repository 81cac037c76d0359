//go:build linux

package sites

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// These are the figures of docs/sites.md. Each iteration is a round: run them with -benchtime 3x.

const (
	value   = "0123456789abcdef0123456789abcdef"
	million = 1_000_000
)

var twoShards = []string{"--worker-threads", "2"}

// alone is a server that is no site.
func alone(b *testing.B) *site {
	s := &site{t: b}
	s.startWith(twoShards)
	return s
}

func stop(all ...*site) {
	for _, s := range all {
		s.kill()
	}
}

func median(figures []float64) float64 { return slices.Sorted(slices.Values(figures))[len(figures)/2] }

// cpu is how many microseconds the server has run.
func (s *site) cpu() (micros float64) {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", s.server.PID))
	for _, ticks := range strings.Fields(string(stat))[13:15] {
		n, _ := strconv.ParseFloat(ticks, 64)
		micros += n * 10_000
	}
	return micros
}

// pour sends so many commands, a thousand at a time.
func (s *site) pour(count int, command func(i int) []string) {
	for from := 0; from < count; from += 1000 {
		var request []byte
		for i := range 1000 {
			request = resp.AppendCommandString(request, command(from+i)...)
		}
		_ = s.Write(request)
		for range 1000 {
			if v, err := s.Receive(patience); err != nil || v.Err() != nil {
				s.t.Fatal(v, err)
			}
		}
	}
}

func setKey(i int) []string { return []string{"SET", fmt.Sprintf("key:%012d", i), value} }

func settled(all ...*site) {
	time.Sleep(200 * time.Millisecond)
	for _, s := range all {
		s.await("crdt_partitions_unsettled:0\r\ncrdt_partitions_awaited:0\r\ncrdt_ledger_keys:0\r", "INFO", "crdt")
	}
}

func connected(all ...*site) []*site {
	for _, s := range all {
		for _, other := range all {
			if other != s {
				s.await(fmt.Sprintf("crdt_peer%d:state=connected", other.number), "INFO", "crdt")
			}
		}
	}
	return all
}

func BenchmarkCPU(b *testing.B) {
	const requests = 400_000
	for _, command := range []string{"SET key:__rand_int__ " + value, "INCR key:__rand_int__", "SADD set member:__rand_int__"} {
		b.Run(strings.Fields(command)[0], func(b *testing.B) {
			load := func(s *site) {
				host, port, _ := strings.Cut(s.server.Addr, ":")
				flags := []string{"-h", host, "-p", port, "-P", "16", "-c", "50", "-r", "1000000", "-n", strconv.Itoa(requests)}
				if said, err := exec.Command("redis-benchmark", append(flags, strings.Fields(command)...)...).CombinedOutput(); err != nil {
					b.Fatalf("%v: %s", err, said)
				}
			}
			var without, writer, taker []float64
			for b.Loop() {
				s := alone(b)
				before := s.cpu()
				load(s)
				without = append(without, (s.cpu()-before)/requests)
				stop(s)

				all := connected(startSites(b, 3, twoShards...)...)
				first, second := all[0].cpu(), all[1].cpu()
				load(all[0])
				settled(all...)
				writer, taker = append(writer, (all[0].cpu()-first)/requests), append(taker, (all[1].cpu()-second)/requests)
				stop(all...)
			}
			b.ReportMetric(median(without), "µs-without")
			b.ReportMetric(median(writer)/median(without), "×-writer")
			b.ReportMetric(median(taker)/median(without), "×-other")
		})
	}
}

func BenchmarkMemory(b *testing.B) {
	for name, command := range map[string]func(int) []string{
		"string":  setKey,
		"member":  func(i int) []string { return []string{"SADD", fmt.Sprint("set:", i%1000), fmt.Sprintf("m:%08d", i)} },
		"counter": func(i int) []string { return []string{"INCR", fmt.Sprintf("key:%012d", i)} },
		"element": func(i int) []string { return []string{"RPUSH", fmt.Sprint("list:", i%1000), value} },
	} {
		b.Run(name, func(b *testing.B) {
			var unseen, seen []float64
			for b.Loop() {
				all := connected(startSites(b, 3, twoShards...)...)
				ledger := func() float64 { return all[0].fact("crdt", "crdt_ledger_bytes") / million }
				all[0].do("CRDT.PAUSE 3")
				all[1].do("CRDT.PAUSE 3")
				all[0].pour(million, command)
				time.Sleep(time.Second)
				unseen = append(unseen, ledger())
				all[0].do("CRDT.RESUME 3")
				all[1].do("CRDT.RESUME 3")
				settled(all...)
				time.Sleep(time.Second)
				seen = append(seen, ledger())
				stop(all...)
			}
			b.ReportMetric(median(unseen), "bytes-unseen")
			b.ReportMetric(median(seen), "bytes-settled")
		})
	}
}

// A write is visible when a client that waits for it at another site has it.
func BenchmarkVisible(b *testing.B) {
	var p50, p99 []float64
	for b.Loop() {
		all := connected(startSites(b, 3, twoShards...)...)
		var over atomic.Bool
		load, written := testkit.Connect(b, all[0].server), make(chan int)
		began := time.Now()
		go func() {
			count := 0
			for ; !over.Load(); time.Sleep(time.Millisecond) {
				var request []byte
				from := count
				for ; count < int(time.Since(began).Seconds()*20_000); count++ {
					request = resp.AppendCommandString(request, setKey(count)...)
				}
				_ = load.Write(request)
				for range count - from {
					_, _ = load.Receive(patience)
				}
			}
			written <- count
		}()
		var millis []float64
		for time.Since(began) < 10*time.Second {
			_ = all[1].Send("BLPOP", "probe", "0")
			time.Sleep(3 * time.Millisecond)
			sent := time.Now()
			_ = all[0].Send("RPUSH", "probe", "x")
			if _, err := all[1].Receive(patience); err != nil {
				b.Fatal(err)
			}
			millis = append(millis, time.Since(sent).Seconds()*1000)
			_, _ = all[0].Receive(patience)
		}
		if over.Store(true); <-written < 195_000 {
			b.Fatal("the load has not kept its pace")
		}
		slices.Sort(millis)
		p50, p99 = append(p50, median(millis)), append(p99, millis[len(millis)*99/100])
		stop(all...)
	}
	b.ReportMetric(median(p50), "ms-p50")
	b.ReportMetric(median(p99), "ms-p99")
}

func BenchmarkMeetAgain(b *testing.B) {
	var seconds []float64
	for b.Loop() {
		all := connected(startSites(b, 2, twoShards...)...)
		all[0].pour(million, setKey)
		settled(all...)
		all[0].do("CRDT.PAUSE 2")
		for i, s := range all { // half of each are to new keys, and half to keys that both write
			s.pour(100_000, func(n int) []string { return setKey(n/2 + n%2*(i+1)*million) })
		}
		began := time.Now()
		all[0].do("CRDT.RESUME 2")
		for _, s := range connected(all...) {
			s.await("unconfirmed_partitions=0", "INFO", "crdt")
		}
		seconds = append(seconds, time.Since(began).Seconds())
		for _, s := range all {
			testkit.Expect(b, s, "(integer) 1100000", "DBSIZE")
		}
		stop(all...)
	}
	b.ReportMetric(median(seconds), "s")
}
