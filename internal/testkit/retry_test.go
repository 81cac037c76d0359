package testkit

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
)

// fatal records the end of a test, without ending it.
type fatal struct {
	testing.TB
	said string
}

func (f *fatal) Fatalf(format string, args ...any) {
	f.said = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

// retryLog diverts the reports of retries, and returns a function that counts them.
func retryLog(t *testing.T) (count func() int) {
	path := filepath.Join(t.TempDir(), "retries")
	t.Setenv("HYPERKV_TEST_RETRIES", path)
	return func() int {
		text, _ := os.ReadFile(path) // there is no file before the first retry
		return strings.Count(string(text), "\n")
	}
}

func TestInTime(t *testing.T) {
	f := func(needs time.Duration, wantRuns int, wantFailed bool) {
		t.Helper()
		retries, runs, test := retryLog(t), 0, &fatal{TB: t}
		var running sync.WaitGroup
		running.Go(func() {
			InTime(test, "a step", time.Second, func(budget time.Duration) bool { runs++; return budget >= needs })
		})
		running.Wait()
		if runs != wantRuns || retries() != runs-1 || (test.said != "") != wantFailed {
			t.Errorf("%d runs, %d reported, failure %q; want %d runs", runs, retries(), test.said, wantRuns)
		}
	}
	f(time.Second, 1, false)
	f(3*time.Second, 3, false)
	f(time.Hour, attemptsMax, true)
}

func TestWhichDelaysExplainAMismatch(t *testing.T) {
	// Each block is a command or a sleep, and "+" with the delay that it met.
	f := func(want bool, blocks ...string) {
		t.Helper()
		var m timing
		for _, block := range blocks {
			step, late, _ := strings.Cut(block, " +")
			delay, _ := time.ParseDuration(late)
			sleep, _ := time.ParseDuration(step)
			m.beginBlock()
			m.noteCommand(strings.Fields(step))
			m.record(sleep, delay)
		}
		if got := m.excuse(); (got != "") != want {
			t.Errorf("%q: the excuse is %q", blocks, got)
		}
	}
	f(false, "SET k v +5s", "GET k +5s")
	f(false, "SET k v EX 100 +5s", "GET k")
	f(true, "SET k v PX 100", "PING +60ms", "PING", "PING", "GET k +60ms")
	f(false, "SET k v PX 100", "GET k +60ms")
	f(false, "SET k v PX 100", "150ms", "PING", "PING", "GET k +5s")
	f(true, "EVAL redis.call('pexpire',KEYS[1],50) 1 k", "GET k +60ms")
	f(true, "BLPOP a b 0.1", "RPUSH a x +200ms")
	f(false, "BLPOP a b 0", "RPUSH a x +200ms")
	f(true, "SET k v EX 100 +500ms", "PING", "PING", "TTL k")
	f(false, "SET k v EX 100 +20ms", "PING", "PING", "TTL k")
	f(true, "SET k v EX 100 +20ms", "PTTL k")
	f(true, "50ms +20ms", "DBSIZE")
	f(false, "50ms +1ms", "DBSIZE")
}

// stalling is a target whose clients stand still before their first GETs.
type stalling struct {
	Target
	stalls int
}

func (s *stalling) Dial(t testing.TB) Client { return stallingClient{s.Target.Dial(t), s} }

type stallingClient struct {
	Client
	target *stalling
}

func (c stallingClient) Send(args ...string) error {
	if args[0] == "GET" && c.target.stalls > 0 {
		c.target.stalls--
		time.Sleep(110 * time.Millisecond)
	}
	return c.Client.Send(args...)
}

func TestOnlyTimedBlocksArePlayedAgain(t *testing.T) {
	redis := Redis(t)
	f := func(text string, stalls int, wantPass bool, retriesMin, retriesMax int) {
		t.Helper()
		s, err := parseScript("story.txt", text)
		if err != nil {
			t.Fatal(err)
		}
		retries := retryLog(t)
		mismatches := play(t, s, &stalling{redis, stalls})
		if n := retries(); (len(mismatches) == 0) != wantPass || n < retriesMin || n > retriesMax {
			t.Errorf("%q with %d stalls: %d retries, %q", text, stalls, n, mismatches)
		}
	}
	const timed = "SET k v PX 100\nGET k\n----\nOK\n\"v\"\n"
	f(timed, 1, true, 1, attemptsMax-1)
	f(timed, attemptsMax, false, attemptsMax-1, attemptsMax-1)
	f("SET k v\nGET k\n----\nOK\n\"w\"\n", 1, false, 0, 0)
}
