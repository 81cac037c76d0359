package shard

import (
	"testing"
	"time"
)

func TestLeaseGate(t *testing.T) {
	var g leaseGate
	request := func(bytes int64, want bool) *gatePass {
		t.Helper()
		p, granted := g.request(bytes, 100)
		if granted != want {
			t.Fatalf("%d bytes: granted %v, want %v", bytes, granted, want)
		}
		return p
	}
	end := func(p *gatePass) {
		p.finishReading()
		p.release()
	}
	// isGrantedAfter lets leasePatience pass so many times for one pass.
	isGrantedAfter := func(p *gatePass, ticks int) bool {
		tick, granted := make(chan time.Time), make(chan bool, 1)
		go func() { granted <- p.await(tick) }()
		for range ticks + 1 { // the last is taken only when the one before has had its effect
			select {
			case tick <- time.Time{}:
			case answer := <-granted:
				return answer
			}
		}
		g.mu.Lock()
		waits := len(g.queue) > 0 && g.queue[0] == p
		g.mu.Unlock()
		if !waits {
			return <-granted
		}
		p.answer <- false // ends the goroutine, and leaves the pass in the queue
		return <-granted
	}

	a, b := request(60, true), request(40, true)
	huge, small := request(500, false), request(1, false)
	end(a)
	if len(small.answer) > 0 || len(huge.answer) > 0 {
		t.Fatal("a pass was granted out of order, or beyond the capacity")
	}
	end(b)
	if !huge.await(nil) || len(small.answer) > 0 {
		t.Fatal("a pass beyond the capacity is not granted alone")
	}

	if isGrantedAfter(small, 5) {
		t.Fatal("patience has ended while a value was being read")
	}
	huge.finishReading()
	behind := request(100, false)
	if !isGrantedAfter(small, 5) || len(behind.answer) > 0 {
		t.Fatal("a holder that never ends must let the next pass through, and no more")
	}
	if huge.release(); len(behind.answer) > 0 {
		t.Fatal("the holder that was given up on has counted twice")
	}
	if g.close(); behind.await(nil) {
		t.Fatal("a closed gate grants a pass")
	}
}
