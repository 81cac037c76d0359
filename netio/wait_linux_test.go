package netio_test

import (
	"bytes"
	"runtime"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/netio"
)

// gnet yields before it sleeps, so a loop that sleeps in waitForEvents has not yielded. The clock stands still: a loop
// that has gone to sleep in gnet stays there, and no tick makes up for a lost wake-up.
func TestLoopWaitsWithoutYielding(t *testing.T) {
	clock, woken := newHandClock(), make(chan struct{}, 1)
	backend := &toy{woken: func(*toyLoop) { woken <- struct{}{} }}
	s := serve(t, backend, netio.Options{Engine: netio.Epoll, FixedProcessors: true, Clock: clock})
	stacks := make([]byte, 1<<20)
	sleepsIn := func(function, after string) {
		t.Helper()
		testkit.Eventually(t, "the loop sleeps in "+function+" after "+after, func() bool {
			for stack := range bytes.SplitSeq(stacks[:runtime.Stack(stacks, true)], []byte("\n\n")) {
				if bytes.Contains(stack, []byte("[syscall")) && bytes.Contains(stack, []byte(function)) {
					return true
				}
			}
			return false
		})
	}
	c := dial(t, s)
	for range netio.DirectReads {
		ask(t, c, "x", "x")
	}
	testkit.Eventually(t, "gnet has the connection", func() bool { return s.DirectConns() == 0 })
	for range 10 {
		ask(t, c, "x", "x")
		sleepsIn("waitAfterRead", "a read")
		for range 3 {
			backend.loops[0].wake()
			<-woken
			sleepsIn("waitAfterTask", "a wake-up")
		}
	}
	s.HoldReplies()
	for range 10 {
		ask(t, c, "x", "x")
		sleepsIn("releaseRun", "a round whose replies were held")
	}
	for range 2000 {
		backend.loops[0].wake()
		ask(t, c, "x", "x")
		<-woken
	}

	s.ShareProcessors(1, 1)
	ask(t, c, "x", "x")
	sleepsIn("netpoll.(*Poller).Polling", "the spare processor has gone")
	testkit.Eventually(t, "the loop leaves the waiting to gnet", func() bool {
		return !bytes.Contains(stacks[:runtime.Stack(stacks, true)], []byte("waitForEvents"))
	})
}
