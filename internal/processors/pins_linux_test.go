package processors

import (
	"log/slog"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// lockedThread returns the ID of a thread, and a function that runs others on that thread.
func lockedThread(t *testing.T) (id int, run func(func())) {
	work, done := make(chan func()), make(chan struct{})
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		for f := range work {
			f()
			done <- struct{}{}
		}
	}()
	t.Cleanup(func() { close(work) })
	run = func(f func()) { work <- f; <-done }
	run(func() { id = threadID() })
	return id, run
}

func TestPinFollowsItsLoop(t *testing.T) {
	if quota := (machine{os.DirFS("/")}).quota(); runtime.NumCPU() < 2 || quota > 0 && quota < 2 {
		t.Skip("two CPUs are needed")
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(3))
	p, err := NewPins(nil, 2, slog.Default())
	if err != nil {
		t.Fatal(err)
	}
	a, onA := lockedThread(t)
	b, onB := lockedThread(t)
	first, second, free := p.cpus[:1], p.cpus[1:], p.allowed
	expect := func(when string, wantA, wantB []int) {
		t.Helper()
		gotA, _ := ThreadCPUs(a)
		gotB, _ := ThreadCPUs(b)
		if !slices.Equal(gotA, wantA) || !slices.Equal(gotB, wantB) {
			t.Errorf("%s: the threads have %v and %v, want %v and %v", when, gotA, gotB, wantA, wantB)
		}
	}
	onA(func() { p.Pin(0) })
	expect("one loop", first, free)
	onB(func() { p.Pin(0) })
	expect("the loop has moved", free, first)
	onA(func() { p.Pin(1) })
	onB(func() { p.Pin(1) })
	onA(func() { p.Pin(0) })
	expect("two loops have exchanged their threads", first, second)
	onA(func() { p.Pin(1) })
	if err := SetThreadCPUs(b, second...); err != nil {
		t.Error(err)
	}
	p.sweep()
	expect("a thread had inherited a pin", second, free)
	p.Close()
	expect("closed", free, free)
}

func TestPinsAreRefused(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	f := func(procs int, listed []int, want string) {
		t.Helper()
		runtime.GOMAXPROCS(procs)
		if _, err := NewPins(listed, 1, slog.Default()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("GOMAXPROCS %d, CPUs %v: %v; want %s", procs, listed, err, want)
		}
	}
	f(1, nil, "GOMAXPROCS=1")
	f(2, []int{cpusMax - 1}, "CPU 1023")
}
