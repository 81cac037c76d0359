package durability

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// writers are those of all lives of a server.
type writers []writer

func newWriters() writers {
	all := make(writers, 8)
	for i := range all {
		all[i].name = "w" + strconv.Itoa(i)
		all[i].deadline.began = time.Now()
	}
	return all
}

// check holds what a server has against what was promised, and starts anew from that.
func (all writers) check(t *testing.T, s *testkit.Server) {
	t.Helper()
	c := testkit.Connect(t, s)
	for i := range all {
		all[i].check(t, c)
	}
}

// write lets all write at once until wait is called, which returns when the connections
// have broken and says how much was acknowledged.
func (all writers) write(t *testing.T, s *testkit.Server, seed uint64) (wait func() int) {
	t.Helper()
	before := all.acked()
	var wg sync.WaitGroup
	for i := range all {
		conn := dialMortal(t, s)
		if conn == nil {
			break
		}
		wg.Add(1)
		go func() {
			defer wg.Done()
			all[i].write(conn, seed+uint64(i)<<32)
		}()
	}
	return func() int {
		wg.Wait()
		for i := range all { // what was sent may have run until now
			all[i].deadline.ended = time.Now()
		}
		return all.acked() - before
	}
}

// dialMortal connects with a server that may end at any moment; nil if it has.
func dialMortal(t *testing.T, s *testkit.Server) *testkit.Conn {
	t.Helper()
	c, err := testkit.Dial(s.Network, s.Addr)
	if err != nil {
		if _, alive := s.Wait(testkit.Patience); alive != nil {
			t.Fatalf("the server is there, and cannot be reached: %v", err)
		}
		return nil
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// saveUntilItEnds takes snapshots all the while, behind which the log is cut.
func saveUntilItEnds(t *testing.T, s *testkit.Server) {
	t.Helper()
	c := dialMortal(t, s)
	if c == nil {
		return
	}
	go func() {
		for {
			if _, err := c.Do("BGSAVE"); err != nil {
				return
			}
			time.Sleep(time.Duration(rand.IntN(20)) * time.Millisecond)
		}
	}()
}

func (all writers) acked() (n int) {
	for i := range all {
		for _, acked := range all[i].acked {
			n += acked
		}
	}
	return n
}

// A server that is killed in the middle of anything comes back with all that it has
// acknowledged, whatever the policy, and also with another number of shards.
func TestKilled(t *testing.T) {
	for _, policy := range []string{"always", "everysec", "no"} {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			dir, all, acked := t.TempDir(), newWriters(), 0
			limit := systemtest.Lives(t)
			shards, life := 2, 0
			for ; life < limit || acked < 100*limit && life < 10*limit; life++ { // a busy machine writes less in each
				s := systemtest.StartDurable(t, dir, policy, shards, "--netio-engine", testkit.ServerOptions{Uring: life%2 == 0}.Engine())
				all.check(t, s)
				if t.Failed() {
					t.Fatalf("life %d of %d\n%s", life, limit, s.Log())
				}
				wait := all.write(t, s, uint64(life))
				saveUntilItEnds(t, s)
				time.Sleep(time.Duration(30+rand.IntN(400)) * time.Millisecond)
				s.Kill()
				acked += wait()
				if life%2 == 1 {
					shards = 1 + rand.IntN(4)
				}
			}
			s := systemtest.StartDurable(t, dir, policy, shards)
			all.check(t, s)
			s.Stop()
			systemtest.Exits(t, s, 0)
			t.Logf("%d lives, %d writes acknowledged", life, acked)
			if acked < 100*limit {
				t.Error("that proves little")
			}
		})
	}
}

// The same for servers that end on entering a system call, be it while they start: with
// what came before it done, and nothing of what comes after.
func TestKilledAtCalls(t *testing.T) {
	testkit.MayTrace(t)
	const short, long = 200 * time.Millisecond, 10 * time.Second
	calls := []struct {
		name     string
		max      int           // the one that is a thread's last, at most
		patience time.Duration // for that to come about
	}{
		{"mkdirat", 1, short}, // while it starts
		{"renameat", 2, short},
		{"fsync", 4, short},
		{"fallocate", 2, short},
		{"unlinkat", 2, short},
		{"fdatasync", 40, short},
		{"pwrite64", 40, long}, // while it serves
		{"sendto", 40, long},
	}
	for _, policy := range []string{"always", "everysec"} {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			dir, all, shards := t.TempDir(), newWriters(), 0
			starting, serving, late := 0, 0, 0
			limit := max(systemtest.Lives(t), len(calls))
			for life := range limit {
				call := calls[life%len(calls)]
				when := 1 + rand.IntN(call.max)
				if call.name == "sendto" { // the first replies are to those who ask whether it has started
					when += 10
				}
				rule := fmt.Sprintf("inject=%s:signal=KILL:when=%d", call.name, when)
				shards = 1 + shards%3 // another number than before, so that it begins new logs
				s, err := testkit.LaunchBinary(t, testkit.Straced(os.DevNull, "-e", "trace="+call.name, "-e", rule), systemtest.DurableFlags(dir, policy, shards)...)
				if err != nil {
					starting++
				} else {
					wait := all.write(t, s, uint64(life))
					saveUntilItEnds(t, s)
					if _, err := s.Wait(call.patience); err == nil {
						serving++
					} else {
						late++
					}
					if state := s.Kill(); !state.Sys().(syscall.WaitStatus).Signaled() {
						t.Fatalf("%s: %v\n%s", rule, state, s.Log())
					}
					wait()
				}
				if rand.IntN(2) == 0 {
					shards = 1 + rand.IntN(3)
				}
				s = systemtest.StartDurable(t, dir, policy, shards)
				all.check(t, s)
				if t.Failed() {
					t.Fatalf("life %d of %d: %s, %v\n%s", life, limit, rule, err, s.Log())
				}
				s.Kill()
			}
			t.Logf("%d lives ended while the server started, %d while it served, %d later", starting, serving, late)
			if starting == 0 || serving == 0 {
				t.Error("that proves little")
			}
		})
	}
}
