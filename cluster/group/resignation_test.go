package group_test

import (
	"strings"
	"sync"
	"testing"
	"time"
)

// serverLog is what a machine has logged. Safe for concurrent use.
type serverLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *serverLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *serverLog) has(text string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Contains(l.text.String(), text)
}

func TestLostLeadershipIsLoggedWithItsCause(t *testing.T) {
	f := func(want string, strike func(w *world, a, b *machine)) {
		simulateThree(t, setup{}, func(w *world, a, b, _ *machine) {
			strike(w, a, b)
			w.await("the log says "+want, func() bool { return a.log.has(want) })
			w.check(a.log.has("lost leadership") != strings.Contains(want, "transferring"), "a transfer is no loss")
		})
	}
	f("no majority has answered within 300ms; silent: ", func(w *world, a, _ *machine) { w.isolate(a) })
	f("a write to the Raft log has taken 4s", func(_ *world, a, _ *machine) {
		a.onDisk("append", taking(4*time.Second))
		a.list().write("slow")
	})
	f("transferring leadership", func(w *world, a, b *machine) { w.must(a.replica().Transfer(w.t.Context(), b.id)) })
}
