package linking

import (
	"context"
	"runtime"
	"strconv"
	"strings"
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

func liveHeapBytes() int64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// Most shards have a backlog of large partitions, and each gathered frame waits for a slow commit.
func TestLinksDoNotAllHoldLongFrames(t *testing.T) {
	const shards, keys, valueBytes = 32, 48, 2 << 20
	ports := [2]int{testkit.FreePort(t), testkit.FreePort(t)}
	sender := openSite(t, 1, ports, shards, func(*engine.Engine) { time.Sleep(50 * time.Millisecond) })
	client, err := sender.NewClient()
	for i := 0; i < keys && err == nil; i++ {
		_, err = client.Do("SET", strconv.Itoa(i), strings.Repeat("v", valueBytes))
	}
	if err != nil {
		t.Fatal(err)
	}
	client.Close()

	before := liveHeapBytes()
	receiver := openSite(t, 2, ports, shards, func(*engine.Engine) {})
	testkit.Eventually(t, "the backlog to arrive", func() bool {
		if grown := liveHeapBytes() - before; grown > keys*valueBytes/2 {
			t.Fatalf("the heap has grown by %d MiB", grown>>20)
		}
		return receiver.Shards.Bytes() > keys*valueBytes
	})
}
