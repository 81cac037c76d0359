package linking

import (
	"context"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"hyperkv/cluster/sitelink"
	"hyperkv/engine"
	"hyperkv/internal/accounts"
	"hyperkv/internal/testkit"
)

const testMaxMemory = 128 << 20

func TestLongFrameTravelsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f longFrames
		share := int(accounts.LongFrames.Of(testMaxMemory))
		admit := func(maxMemory int64, excessBytes int, wantWait time.Duration) (end func()) {
			t.Helper()
			began := time.Now()
			end, err := f.admit(t.Context(), maxMemory, excessBytes)
			if err != nil || time.Since(began) != wantWait {
				t.Fatalf("a frame with %d bytes in excess waits for %v: %v", excessBytes, time.Since(began), err)
			}
			return end
		}
		admit(testMaxMemory, share, 0)
		time.AfterFunc(time.Second, admit(testMaxMemory, 100*share, 0))
		admit(testMaxMemory, 0, 0)()
		admit(0, 1, 0)()
		endStuck := admit(testMaxMemory, 100*share, time.Second)
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := f.admit(ended, testMaxMemory, 1); err == nil {
			t.Error("a link that has ended is admitted")
		}
		admit(testMaxMemory, 1, sitelink.Silence)()
		if endStuck(); f.bytes != 0 {
			t.Errorf("%d bytes count without a frame", f.bytes)
		}
	})
}

// state returns the counted bytes, and whether a link waits for them to fall.
func (f *longFrames) state() (bytes int64, isAwaited bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.bytes, f.shrunk != nil
}

// crowd counts a frame that never becomes overdue.
func (f *longFrames) crowd() (end func()) {
	f.mu.Lock()
	f.bytes += testMaxMemory
	f.mu.Unlock()
	return func() {
		wake := f.add(1)
		f.mu.Lock()
		f.bytes -= testMaxMemory
		f.mu.Unlock()
		wake()
	}
}

func TestBothEndsOfALinkWaitForLongFrames(t *testing.T) {
	const shards, keys, valueBytes = 8, 16, 2 << 20
	ports := [2]int{testkit.FreePort(t), testkit.FreePort(t)}
	sender := openSite(t, 1, ports, shards, func(*engine.Engine) {})
	outgoing := &sender.peers.all[2].outgoing
	endOutgoing := outgoing.crowd()
	client, err := sender.engine.NewClient()
	for i := 0; i < keys && err == nil; i++ {
		_, err = client.Do("SET", strconv.Itoa(i), strings.Repeat("v", valueBytes))
	}
	if err != nil {
		t.Fatal(err)
	}
	client.Close()

	receiver := openSite(t, 2, ports, shards, func(*engine.Engine) {})
	incoming := &receiver.peers.all[1].incoming
	endIncoming := incoming.crowd()
	awaitStandstill := func(f *longFrames, what string) {
		t.Helper()
		testkit.Eventually(t, what, func() bool {
			_, isAwaited := f.state()
			return isAwaited
		})
		if bytes := receiver.engine.Shards.Bytes(); bytes > valueBytes {
			t.Fatalf("%d bytes have arrived in spite of %s", bytes, what)
		}
	}
	awaitStandstill(outgoing, "the wait of a sender")
	endOutgoing()
	awaitStandstill(incoming, "the wait of a receiver")
	endIncoming()
	testkit.Eventually(t, "the backlog to arrive, and no frame to count", func() bool {
		sent, _ := outgoing.state()
		received, _ := incoming.state()
		return receiver.engine.Shards.Bytes() > keys*valueBytes && sent == 0 && received == 0
	})
}

func TestGatheredFrameCountsUntilItIsSent(t *testing.T) {
	const valueBytes = 4 << 20
	ports := [2]int{testkit.FreePort(t), testkit.FreePort(t)}
	var outgoing atomic.Pointer[longFrames]
	var counted atomic.Bool
	sender := openSite(t, 1, ports, 1, func(*engine.Engine) {
		if f := outgoing.Load(); f != nil {
			if bytes, _ := f.state(); bytes > valueBytes/2 {
				counted.Store(true)
			}
		}
	})
	outgoing.Store(&sender.peers.all[2].outgoing)
	client, err := sender.engine.NewClient()
	if err == nil {
		defer client.Close()
		_, err = client.Do("SET", "key", strings.Repeat("v", valueBytes))
	}
	if err != nil {
		t.Fatal(err)
	}
	receiver := openSite(t, 2, ports, 1, func(*engine.Engine) {})
	testkit.Eventually(t, "the value to arrive", func() bool { return receiver.engine.Shards.Bytes() > valueBytes })
	if !counted.Load() {
		t.Error("the frame did not count while it waited for its commit")
	}
}
