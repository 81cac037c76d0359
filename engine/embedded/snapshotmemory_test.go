package embedded_test

import (
	"context"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
	"weak"

	"hyperkv/engine/snapshot"
)

// forgetfulSink counts how many of the blocks that it has stored were in memory at once, at most.
type forgetfulSink struct {
	stored []weak.Pointer[byte]
	most   int
}

func (s *forgetfulSink) Write(_ int, b snapshot.Block) error {
	runtime.GC()
	alive := 0
	for _, p := range s.stored {
		if p.Value() != nil {
			alive++
		}
	}
	s.stored, s.most = append(s.stored, weak.Make(&b.Bytes[0])), max(s.most, alive)
	return nil
}

func TestSnapshotLetsGoOfStoredValues(t *testing.T) {
	l := newLab(t, 1, epoch)
	defer l.Close()
	const keys = 20
	c, value := l.client(t), strings.Repeat("x", 300<<10)
	set := func() {
		for i := range keys {
			if _, err := c.Do("SET", strconv.Itoa(i), value); err != nil {
				t.Error(err)
			}
		}
	}
	set()
	var sink forgetfulSink
	taken, err := snapshot.Take(context.Background(), l.Engine, snapshot.Options{Native: true, Slice: -1, Pause: sync.OnceFunc(set)}, &sink)
	if err != nil || taken != keys || sink.most > 2 {
		t.Errorf("of %d values, %d stayed in memory: %v", taken, sink.most, err)
	}
}

// sliceSink counts the keys that one slice has taken, at most.
type sliceSink struct{ keys, most int }

func (s *sliceSink) Write(_ int, b snapshot.Block) error {
	s.keys += b.Keys
	s.most = max(s.most, s.keys)
	return nil
}

// Each value fills a block. A negative Slice takes one step of the scan, which is the least.
func TestSnapshotSliceEndsWithItsFirstBlock(t *testing.T) {
	l := newLab(t, 1, epoch)
	defer l.Close()
	c, value := l.client(t), strings.Repeat("x", 64<<10)
	for i := range 200 {
		if _, err := c.Do("SET", strconv.Itoa(i), value); err != nil {
			t.Fatal(err)
		}
	}
	most := func(slice time.Duration) int {
		var sink sliceSink
		if _, err := snapshot.Take(t.Context(), l.Engine, snapshot.Options{Native: true, Slice: slice, Pause: func() { sink.keys = 0 }}, &sink); err != nil {
			t.Fatal(err)
		}
		return sink.most
	}
	if step, slice := most(-1), most(time.Hour); slice > step || step > 2 {
		t.Errorf("a slice has taken %d values, and one step takes %d", slice, step)
	}
}
