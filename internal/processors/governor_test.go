package processors

import (
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A process that is idle for a while, then busy, then gets other processors, and at last has
// something long ahead. Its time passes when the test sleeps.
func TestGovernor(t *testing.T) {
	before := runtime.GOMAXPROCS(0)
	defer runtime.GOMAXPROCS(before)
	synctest.Test(t, func(t *testing.T) {
		var busy atomic.Bool
		var available atomic.Int32
		loops := new(toldLoops)
		told := &loops.procs
		began := time.Now()
		available.Store(3)
		g := &Governor{
			most:      3,
			available: func() int { return int(available.Load()) },
			cpuTime: func() time.Duration {
				if busy.Load() {
					return 3 * time.Since(began)
				}
				return 0
			},
			workDone: func() uint64 {
				if busy.Load() {
					return uint64(time.Since(began)) * uint64(runtime.GOMAXPROCS(0))
				}
				return 0
			},
			sharers: loops,
		}
		g.begin()
		after := func(d time.Duration, what string, want int) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			if n := runtime.GOMAXPROCS(0); n != want || int(told.Load()) != want {
				t.Errorf("%s: %d processors, told %d, want %d", what, n, told.Load(), want)
			}
		}
		after(0, "an idle process", 1)
		busy.Store(true)
		after(time.Second, "a busy one", 3)
		available.Store(2)
		after(lookEvery, "no more than there are", 2)
		available.Store(5)
		after(lookEvery+5*time.Second, "all that there are", 5)
		available.Store(3)
		after(lookEvery, "as many as before", 3)
		busy.Store(false)
		after(5*time.Second, "idle again", 1)
		g.NeedAll()
		after(0, "something long is ahead", 3)
		after(5*time.Second, "it is over", 1)
		loops.wanted.Store(4)
		after(time.Second, "the loops want more than the machine has", 4)
		after(lookEvery, "also after it was asked again", 4)
		loops.wanted.Store(0)
		after(time.Second, "no longer", 1)
		g.Stop()
		after(0, "the end", 3)
	})
}

type toldLoops struct{ procs, wanted atomic.Int32 }

func (l *toldLoops) ShareProcessors(procs, _ int) { l.procs.Store(int32(procs)) }
func (l *toldLoops) ProcessorsWanted() int        { return int(l.wanted.Load()) }

func TestGOMAXPROCSIsTheMost(t *testing.T) {
	loops := new(toldLoops)
	g := &Governor{most: 3, decided: true, sharers: loops}
	for wanted, want := range map[int32]int{3: 3, 4: 1} {
		loops.wanted.Store(wanted)
		if got := g.atLeastWanted(1); got != want {
			t.Errorf("the loops want %d processors and get %d, want %d", wanted, got, want)
		}
	}
}

func TestCPUTime(t *testing.T) {
	if CPUTime() <= 0 {
		t.Error("no processor time")
	}
}
