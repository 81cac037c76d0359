package netio_test

import (
	"bytes"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/netio"
)

// The clock stands still, so no tick makes up for a loop that was not roused.
func TestDozing(t *testing.T) {
	clock, woken := newHandClock(), make(chan struct{}, 1)
	backend := &toy{woken: func(*toyLoop) { woken <- struct{}{} }}
	s := serve(t, backend, netio.Options{Cooperative: true, Clock: clock})
	dozes := func() bool {
		stacks := make([]byte, 1<<20)
		return bytes.Contains(stacks[:runtime.Stack(stacks, true)], []byte("dozeRun"))
	}
	clock.tick(t, s, backend.loops)
	testkit.Eventually(t, "an idle loop dozes", dozes)
	c := dial(t, s)
	for range 2000 {
		backend.loops[0].wake()
		ask(t, c, "x", "x")
		<-woken
		on(t, s, 0, func() {})
	}
	clock.tick(t, s, backend.loops)
	testkit.Eventually(t, "a loop dozes that is woken often", dozes)

	ask(t, c, "x", "x")
	clock.tick(t, s, backend.loops)
	testkit.Eventually(t, "a loop that only reads does not", func() bool { return !dozes() })
	clock.tick(t, s, backend.loops)
	testkit.Eventually(t, "an idle loop dozes again", dozes)

	c.Close()
	testkit.Eventually(t, "the connection is closed", func() bool { return s.Connections() == 0 })
	testkit.Eventually(t, "it dozes after a close, and when the server stops", dozes)
}

// lightLoad makes the loops of serve doze all the time.
var lightLoad bool

func TestWhileDozing(t *testing.T) {
	lightLoad = true
	t.Cleanup(func() { lightLoad, overTLS, promiseReplies, scatterConns = false, nil, false, false })
	testConnections(t)
}

func TestOnlyALightLoadIsReadWhileDozing(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs epoll")
	}
	var used atomic.Int64
	clock, backend := newHandClock(), &toy{}
	s := serve(t, backend, netio.Options{Engine: netio.Epoll, Clock: clock, CPUTime: func() time.Duration { return time.Duration(used.Load()) }})
	c := dial(t, s)
	readsOf100 := func() uint64 {
		clock.tick(t, s, backend.loops)
		before := s.DozingReads()
		for range 100 {
			ask(t, c, "x", "x")
		}
		return s.DozingReads() - before
	}
	testkit.Eventually(t, "a light load is read without gnet", func() bool { return readsOf100() >= 90 })
	used.Add(int64(time.Hour))
	if reads := readsOf100(); reads > 0 {
		t.Errorf("%d reads of a heavy load", reads)
	}
}
