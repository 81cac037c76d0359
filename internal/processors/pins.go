package processors

import (
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// Pins keeps each event loop on a CPU of its own. Safe for concurrent use.
//
// Linux pins threads, and Go moves goroutines between threads. A loop cannot stay locked to one thread, because Go ends the
// process when a coroutine that began on a locked thread goes on elsewhere, as scripts and snapshots of large collections do.
// So the pin follows the loop:
//
//  1. A loop locks itself to its thread only to sleep, and calls Pin then. It stays on that thread unless it is
//     preempted or blocks while it works.
//  2. If the loop is on another thread than the last time, Pin pins the new thread and frees the old one.
//  3. A thread that is started by a pinned one inherits the pin. Every sweepEvery, such threads are freed.
type Pins struct {
	cpus    []int // by loop
	allowed []int // the CPUs of all other threads
	log     *slog.Logger

	mu sync.Mutex // held to change threads, or the CPUs of any thread
	// threads has the ID of the thread that is pinned for each loop, or 0. No ID appears twice.
	threads []atomic.Int64
	warned  bool

	stop     chan struct{}
	sweeping sync.WaitGroup
}

const sweepEvery = time.Second

// NewPins chooses a CPU for each of so many loops, from listed or else from those that the process may use.
func NewPins(listed []int, loops int, log *slog.Logger) (*Pins, error) {
	allowed, err := ThreadCPUs(0)
	if err != nil {
		return nil, err
	}
	cpus, err := machine{os.DirFS("/")}.chooseCPUs(listed, allowed, loops)
	if err != nil {
		return nil, err
	}
	if procs := runtime.GOMAXPROCS(0); procs <= loops {
		return nil, fmt.Errorf("%d pinned event loops leave none of GOMAXPROCS=%d to other work; unset GOMAXPROCS, or lower event_loops", loops, procs)
	}
	if err := tryCPUs(cpus, allowed); err != nil {
		return nil, err
	}
	p := &Pins{cpus: cpus, allowed: allowed, log: log, threads: make([]atomic.Int64, loops), stop: make(chan struct{})}
	p.sweeping.Go(p.sweepUntilClosed)
	return p, nil
}

// tryCPUs asks the kernel, because a thread may also be pinned to a CPU outside its inherited mask, such as an isolated one.
func tryCPUs(cpus, allowed []int) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	for _, cpu := range cpus {
		if slices.Contains(allowed, cpu) {
			continue
		}
		if err := SetThreadCPUs(0, cpu); err != nil {
			return fmt.Errorf("CPU %d is offline, or not in the cpuset of the process: %w", cpu, err)
		}
		_ = SetThreadCPUs(0, allowed...)
	}
	return nil
}

// CPUs has the CPU of each loop.
func (p *Pins) CPUs() []int { return p.cpus }

// Pin puts the calling thread on the CPU of a loop. The caller is that loop, locked to the thread.
func (p *Pins) Pin(loop int) {
	thread := int64(threadID())
	if p.threads[loop].Load() == thread {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for other := range p.threads {
		if p.threads[other].Load() == thread {
			p.threads[other].Store(0)
		}
	}
	if old := p.threads[loop].Swap(thread); old != 0 {
		_ = SetThreadCPUs(int(old), p.allowed...) // it may have ended
	}
	if err := SetThreadCPUs(0, p.cpus[loop]); err != nil && !p.warned {
		p.warned = true
		p.log.Warn("an event loop is not pinned", "loop", loop, "cpu", p.cpus[loop], "err", err)
	}
}

// Close frees all threads. The loops have stopped.
func (p *Pins) Close() {
	close(p.stop)
	p.sweeping.Wait()
	for loop := range p.threads {
		p.threads[loop].Store(0)
	}
	p.sweep()
}

func (p *Pins) sweepUntilClosed() {
	ticker := time.NewTicker(sweepEvery)
	defer ticker.Stop()
	for {
		select {
		case <-p.stop:
			return
		case <-ticker.C:
			p.sweep()
		}
	}
}

// sweep frees the threads that have the pin of a loop and are not that loop's. Other masks are the operator's, and stay.
func (p *Pins) sweep() {
	entries, _ := os.ReadDir("/proc/self/task")
	for _, entry := range entries {
		if thread, err := strconv.Atoi(entry.Name()); err == nil {
			p.freeStray(thread)
		}
	}
}

func (p *Pins) freeStray(thread int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	cpus, _ := ThreadCPUs(thread)
	if len(cpus) != 1 {
		return
	}
	if loop := slices.Index(p.cpus, cpus[0]); loop >= 0 && p.threads[loop].Load() != int64(thread) {
		_ = SetThreadCPUs(thread, p.allowed...)
	}
}
