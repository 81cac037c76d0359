package processors

import (
	"os"
	"runtime"
	"sync/atomic"
	"time"

	"hyperkv/internal/clock"
)

// Governor follows the load with GOMAXPROCS. Its methods are safe for concurrent use.
//
// There is one GOMAXPROCS in a process, so there should be one Governor. It is
// for a server that has the process to itself; an embedded one leaves it alone.
type Governor struct {
	most     int                  // how many processors there are
	cpuTime  func() time.Duration // processor time of this process so far
	workDone func() uint64        // what the process has done so far, say in commands
	sharers  Sharers
	// decided says that somebody has set GOMAXPROCS, which is then the most.
	decided bool
	// available is how many processors there are, looked up every lookEvery; nil if that
	// does not change.
	available func() int

	allNeeded atomic.Bool // NeedAll was called
	wake      chan struct{}
	stop      chan struct{}
	done      chan struct{}
}

const (
	// A sample is taken every sampleBusy, and about every sampleIdle while the load is below idleLoad.
	sampleBusy = 20 * time.Millisecond
	sampleIdle = 100 * time.Millisecond
	idleLoad   = 0.05

	// lookEvery is how often it is looked how many processors there are. Each time stops the
	// world twice, for some microseconds.
	lookEvery = 10 * time.Second
)

// Sharers are the event loops, which share the processors. Its methods are called by the Governor's goroutine.
type Sharers interface {
	// ShareProcessors is told each number of processors before it comes into force, and how many event
	// loops have work for one: no more of them for the sake of something long.
	ShareProcessors(procs, loops int)
	// ProcessorsWanted is the least that there should be, also if the machine has fewer: loops that keep
	// a processor while they wait do not load it.
	ProcessorsWanted() int
}

// Govern starts following the load with between 1 processor and all that the process
// may use, also when that changes: a container may get another limit while it runs.
// workDone tells how much the process has done since its start; only its growth
// matters.
func Govern(workDone func() uint64, sharers Sharers) *Governor {
	rememberCount()
	g := &Governor{most: runtime.GOMAXPROCS(0), cpuTime: CPUTime, workDone: workDone, sharers: sharers}
	if g.decided = os.Getenv("GOMAXPROCS") != ""; !g.decided {
		g.available = availableProcessors
	}
	g.begin()
	return g
}

func (g *Governor) begin() {
	g.wake, g.stop, g.done = make(chan struct{}, 1), make(chan struct{}), make(chan struct{})
	go g.run()
}

// Stop ends it, and hands out all processors. It is called once.
func (g *Governor) Stop() {
	close(g.stop)
	<-g.done
	g.use(g.most, g.most)
}

func (g *Governor) use(procs, loops int) {
	g.sharers.ShareProcessors(procs, loops)
	if procs != runtime.GOMAXPROCS(0) { // which stops the world
		runtime.GOMAXPROCS(procs)
	}
}

// NeedAll hands out all processors at once, because something long is about to run
// beside the event loops. Any goroutine may call it; it does not block.
func (g *Governor) NeedAll() {
	if !g.allNeeded.Load() && !g.allNeeded.Swap(true) {
		wakeMonitor()
		select {
		case g.wake <- struct{}{}:
		default:
		}
	}
}

func (g *Governor) atLeastWanted(procs int) int {
	if wanted := g.sharers.ProcessorsWanted(); !g.decided || wanted <= g.most {
		return max(procs, wanted)
	}
	return procs
}

func (g *Governor) run() {
	defer close(g.done)
	a := allotment{most: g.most, procs: 1, loops: 1}
	procs, loops := g.atLeastWanted(a.procs), a.loops
	g.use(procs, loops)
	timer := time.NewTimer(sampleIdle)
	defer timer.Stop()
	lastTime, lastWork, lastAt := g.cpuTime(), g.workDone(), time.Now()
	lastLook := lastAt
	for {
		select {
		case <-g.stop:
			return
		case <-g.wake:
		case <-timer.C:
		}
		if g.allNeeded.Swap(false) {
			a.needAll()
		}
		cpuTime, work, now := g.cpuTime(), g.workDone(), time.Now()
		if g.available != nil && now.Sub(lastLook) >= lookEvery {
			g.most, lastLook = g.available(), now
			a.resize(g.most)
			procs = runtime.GOMAXPROCS(0) // no more than there are, now
		}
		took := now.Sub(lastAt)
		load := float64(cpuTime-lastTime) / float64(took)
		if took >= sampleBusy/2 {
			a.sample(load, float64(work-lastWork)/took.Seconds(), took)
			lastTime, lastWork, lastAt = cpuTime, work, now
		}
		if due := g.atLeastWanted(a.procs); due != procs || a.loops != loops {
			procs, loops = due, a.loops
			g.use(procs, loops)
		}
		if load < idleLoad {
			timer.Reset(clock.UntilBeat())
		} else {
			timer.Reset(sampleBusy)
		}
	}
}
