package engine

import (
	"strings"
	"testing"
	"time"
)

func TestClientBytesArePublishedInSteps(t *testing.T) {
	for _, shards := range []int{2, 16, 64} {
		e := newEngine(t, Options{}, onShards(shards))
		p := connect(t, e)
		var last int64
		changes := 0
		ask := func(want string, args ...string) {
			t.Helper()
			p.ask(want, args...)
			sum := e.clients.bytes.Load()
			if sum != last {
				last, changes = sum, changes+1
			}
			if behind := p.session.memory.held() - sum; max(behind, -behind) >= clientBytesStep {
				t.Fatalf("%d shards: the sum is behind by %d bytes", shards, behind)
			}
		}
		for range 100 {
			ask("+OK\r\n", "MULTI")
			ask("+QUEUED\r\n", "GET", "a")
			ask("*1\r\n$-1\r\n", "EXEC")
		}
		if changes != 0 {
			t.Errorf("%d shards: 100 small transactions have changed the sum %d times", shards, changes)
		}
		ask("+OK\r\n", "MULTI")
		for range 1000 {
			ask("+QUEUED\r\n", "GET", strings.Repeat("k", 200))
		}
		if steps := int(p.session.memory.held() / clientBytesStep); changes != steps || steps < 3 {
			t.Errorf("%d shards: %d changes for %d steps", shards, changes, steps)
		}
		if shown, held := e.ClientUsage().Bytes, p.session.memory.held(); shown != held {
			t.Errorf("%d shards: INFO shows %d of %d bytes", shards, shown, held)
		}
		ask("+QUEUED\r\n", "GET", "a")
		p.session.loop.Tick(time.Now())
		if sum, held := e.clients.bytes.Load(), p.session.memory.held(); sum != held {
			t.Errorf("%d shards: after a tick the sum is %d of %d bytes", shards, sum, held)
		}
	}
}

func TestClientBytesOfASessionThatMoves(t *testing.T) {
	e := newEngine(t, Options{}, onShards(2))
	p, to := connect(t, e), newCrowd(t, e)
	p.session.SetName(strings.Repeat("n", 8<<10))
	if !p.session.Leave(to.loop) {
		t.Fatal("an idle session does not move")
	}
	to.loop.Arrive(p.session, 9)
	p.session.Closed(nil)
	if to.tick(0); e.heldBytes() != 0 {
		t.Errorf("clients hold %d bytes while one loop is behind", e.heldBytes())
	}
	quiet(t, e)
}
