package testkit

import (
	"errors"
	"os"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// A test that expects a key to be still alive, a client to be still waiting or a reply within some
// time proves nothing if the machine stands still meanwhile. So stalls are measured, and an attempt
// that fails after one is made again. Any other failure counts at once, and so does that of the last
// attempt.
const (
	attemptsMax = 4

	// stallShort is half the life of the shortest-lived keys that tests look at.
	stallShort = 10 * time.Millisecond
	// stallShortBlocks is how many blocks of a script a short stall can spoil, its own included.
	stallShortBlocks = 3
	// stallLong can spoil all that follows: a TTL is rounded to seconds.
	stallLong = 200 * time.Millisecond
)

// delays is by how much the steps of a script took longer than they were meant to. That shows stalls
// of the server too, which may be another process.
type delays struct {
	last    time.Time       // when the last step ended
	longest []time.Duration // of each block so far
}

func (d *delays) beginBlock() { d.longest = append(d.longest, 0) }

// note ends a step.
func (d *delays) note(meant time.Duration) {
	now, block := time.Now(), len(d.longest)-1
	d.longest[block] = max(d.longest[block], now.Sub(d.last)-meant)
	d.last = now
}

// noteWait ends the wait for a reply.
func (d *delays) noteWait(patience time.Duration, err error) {
	switch {
	case !errors.Is(err, os.ErrDeadlineExceeded):
		d.note(0)
	case patience < replyPatience:
		d.note(patience)
	default: // a reply that never comes is no stall
		d.last = time.Now()
	}
}

// stall is the delay that may have spoilt the current block, or 0.
func (d *delays) stall() time.Duration {
	if ever := slices.Max(d.longest); ever >= stallLong {
		return ever
	}
	if recent := slices.Max(d.longest[max(len(d.longest)-stallShortBlocks, 0):]); recent >= stallShort {
		return recent
	}
	return 0
}

// RetryStalled runs a test that depends on real time, and runs it again if it fails after this process
// has stood still for longer than the test can bear. The test must set up all that it changes. It is
// not for those that look for races: their rare failure could be taken for a stall.
func RetryStalled(t testing.TB, bearable time.Duration, test func(t testing.TB)) {
	t.Helper()
	retryStalled(t, bearable, watchStalls, test)
}

func retryStalled(t testing.TB, bearable time.Duration, watch func() func() time.Duration, test func(t testing.TB)) {
	t.Helper()
	for range attemptsMax - 1 {
		a := &attempt{TB: t, endWatch: watch()}
		a.run(test)
		switch stall := a.endWatch(); {
		case !a.Failed() && a.skipped:
			t.SkipNow()
		case !a.Failed():
			return
		case stall <= bearable:
			t.FailNow()
		default:
			t.Logf("trying again, because that came after a stall of %v", stall)
		}
	}
	test(t)
}

// watchStalls measures how late a goroutine wakes up. end returns the most until its first call.
func watchStalls() (end func() time.Duration) {
	const every = 2 * time.Millisecond
	var ended atomic.Bool
	result, last := make(chan time.Duration), time.Now()
	go func() {
		var longest time.Duration
		for over := false; !over; {
			time.Sleep(every)
			over = ended.Load()
			now := time.Now()
			longest, last = max(longest, now.Sub(last)-every), now
		}
		result <- longest
	}()
	return sync.OnceValue(func() time.Duration {
		ended.Store(true)
		return <-result
	})
}

// An attempt is a test whose failures are only logged. Safe for concurrent use as far as a test is.
type attempt struct {
	testing.TB
	endWatch func() time.Duration
	failed   atomic.Bool
	skipped  bool

	mu       sync.Mutex // guards cleanups
	cleanups []func()
}

// run runs the test and then its clean-ups, each on a goroutine that FailNow may end.
func (a *attempt) run(test func(t testing.TB)) {
	for f := func() { test(a) }; f != nil; f = a.popCleanup() {
		over := make(chan struct{})
		go func() {
			defer close(over)
			f()
		}()
		<-over
	}
}

func (a *attempt) popCleanup() (f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if last := len(a.cleanups) - 1; last >= 0 {
		f, a.cleanups = a.cleanups[last], a.cleanups[:last]
	}
	return f
}

func (a *attempt) Cleanup(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.cleanups = append(a.cleanups, f)
}

func (a *attempt) Fail() {
	a.failed.Store(true)
	a.endWatch() // a later stall explains nothing
}

func (a *attempt) Failed() bool { return a.failed.Load() }
func (a *attempt) FailNow()     { a.Fail(); runtime.Goexit() }
func (a *attempt) SkipNow()     { a.skipped = true; runtime.Goexit() }

func (a *attempt) Error(args ...any) { a.Helper(); a.Log(args...); a.Fail() }
func (a *attempt) Fatal(args ...any) { a.Helper(); a.Log(args...); a.FailNow() }
func (a *attempt) Skip(args ...any)  { a.Helper(); a.Log(args...); a.SkipNow() }

func (a *attempt) Errorf(format string, args ...any) { a.Helper(); a.Logf(format, args...); a.Fail() }
func (a *attempt) Fatalf(format string, args ...any) {
	a.Helper()
	a.Logf(format, args...)
	a.FailNow()
}
func (a *attempt) Skipf(format string, args ...any) { a.Helper(); a.Logf(format, args...); a.SkipNow() }
