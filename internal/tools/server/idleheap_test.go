package server

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Reserves go back after work, once, and not while there is work.
func TestReleaseHeapWhenIdle(t *testing.T) {
	synctest.Test(t, testReleaseHeapWhenIdle)
}

func testReleaseHeapWhenIdle(t *testing.T) {
	var work, collections atomic.Uint64
	released := make(chan time.Time, 10)
	stop := make(chan struct{})
	done := make(chan struct{})
	go func() {
		defer close(done)
		releaseHeapWhenIdle(stop, work.Load, collections.Load, func() { released <- time.Now() })
	}()
	began := time.Now()
	for time.Since(began) < 2*idleChecksMin*idleCheckEvery {
		work.Add(2 * idleWorkMax)
		time.Sleep(10 * time.Millisecond)
	}
	busyUntil := time.Now()
	select {
	case at := <-released:
		if at.Before(busyUntil) {
			t.Error("released while there was work")
		}
	case <-time.After(10 * idleChecksMin * idleCheckEvery):
		t.Fatal("not released at rest")
	}
	select {
	case <-released:
		t.Error("released again without work in between")
	case <-time.After(2 * idleChecksMin * idleCheckEvery):
	}
	collections.Add(1) // by a single large command
	select {
	case <-released:
	case <-time.After(10 * idleChecksMin * idleCheckEvery):
		t.Error("not released after a collection")
	}
	close(stop)
	<-done
}
