package netio

import (
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// When gnet finds no events, it calls runtime.Gosched before it sleeps. That yield takes the scheduler's global lock, wakes
// a thread for an idle processor, and often carries the loop to another core. A loop that has a processor of its own avoids
// the yield: at the end of each callback it sleeps until gnet's poller has events, so gnet never finds none.
//
// The loop need not know whether the callback is the last of gnet's round. Sockets are level-triggered, so the poller stays
// readable as long as any connection of the round has not been served. Only the descriptor that announces tasks is
// edge-triggered, and the loop looks for tasks by itself.

// waitsItself reports whether the loop waits here. A ring and a dozer wait in their own ways. Without a spare processor
// the yield is needed, for the goroutines that the loop has made runnable.
func (l *loop) waitsItself() bool {
	return runtime.GOOS == "linux" && l.keepsProcessor && l.server.roomy.Load() &&
		l.ring.queues == nil && !l.ring.bell.rung && l.dozer.poller.Load() == nil
}

// waitAfterRead is the last thing that a callback for a readable socket does.
func (l *loop) waitAfterRead() {
	if l.waitsItself() && l.poller.tasksDue.Load() == 0 {
		l.waitForEvents()
	}
}

// waitAfterTask is the last thing that a task does. While gnet runs tasks, posting another one does not wake the poller,
// so the loop does what gnet does after the last task:
//
//  1. It clears tasksDue. From then on, posting a task wakes the poller.
//  2. It looks for tasks that were posted before, and only sleeps if there are none.
//  3. If a task has ended the sleep, gnet runs that task in the same round. The loop takes the announcement out of
//     the poller, which would otherwise cause a round without a callback, and then a yield.
func (l *loop) waitAfterTask() {
	p := &l.poller
	if !l.waitsItself() || p.hasTasks() {
		return
	}
	if p.tasksDue.Store(0); p.hasTasks() {
		return
	}
	if l.waitForEvents(); p.hasTasks() {
		dropEdgeEvents(p.fd)
	}
}

// waitForEvents sleeps until gnet's poller has events. After an error gnet waits instead.
func (l *loop) waitForEvents() {
	if l.pin != nil {
		l.lockThread()
		defer runtime.UnlockOSThread()
	}
	fds := [1]unix.PollFd{{Fd: int32(l.poller.fd), Events: unix.POLLIN}}
	for {
		if _, err := unix.Poll(fds[:], -1); err != unix.EINTR {
			return
		}
	}
}

// yieldEvery is less than the 10 ms after which the scheduler would interrupt the loop, perhaps while it is not locked.
const yieldEvery = 8 * time.Millisecond

// lockThread is called before the loop sleeps, if it has to wake on the same thread: for its ring, or for its pin. The caller
// unlocks the thread before the backend runs, whose coroutines must not begin or go on on a locked thread.
func (l *loop) lockThread() {
	runtime.LockOSThread()
	if l.pin != nil {
		l.pin(l.index)
	}
	if now := time.Now(); now.Sub(l.yielded) > yieldEvery || !l.server.roomy.Load() {
		l.yielded = now
		runtime.Gosched()
	}
}
