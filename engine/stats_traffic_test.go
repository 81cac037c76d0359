package engine

import (
	"strings"
	"testing"
)

// Reads and writes are counted, those of other loops than the first once more, and buffers for
// replies when they grow and when they are given back.
func TestLoopStats(t *testing.T) {
	e := newEngine(t, Options{}, map[string]string{"worker_threads": "1"})
	p := connect(t, e)
	l := e.NewLoop(1, func() {})
	defer l.Close()
	q := connectTo(t, l, nil)
	defer q.session.Closed(nil)
	for range 3 {
		p.send("PING")
	}
	q.send("PING")
	q.send("PING")
	got := e.LoopStats()
	if got.Reads != 5 || got.Writes != 5 || got.AsideReads != 2 || got.AsideWrites != 2 || got.Expands != 2 || got.Shrinks != 0 {
		t.Errorf("after five PINGs: %+v", got)
	}
	p.send("ECHO", strings.Repeat("x", outputRoundBytes+1))
	if got := e.LoopStats(); got.Expands != 3 || got.Shrinks != 1 {
		t.Errorf("after a long reply: %+v", got)
	}
}
