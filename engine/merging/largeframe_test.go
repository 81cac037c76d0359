package merging

import (
	"runtime"
	"strconv"
	"strings"
	"testing"
	"weak"
)

func TestLargeFrameIsFreedAfterItsMerge(t *testing.T) {
	for _, command := range []string{"SET k v", "RPUSH k v", "HSET k f v", "SADD k v", "ZADD k 1 v", "XADD k * f v", `JSON.SET k $ {"a":"v"}`} {
		t.Run(command, func(t *testing.T) {
			w := newWorld(t, 13, 2, "{k}0")
			for i := range 20 {
				words := strings.NewReplacer("k", "{k}"+strconv.Itoa(i), "v", strings.Repeat("v", bufferBytesMax/10))
				w.sites[0].ask(strings.Fields(words.Replace(command))...)
			}
			large := 0
			for _, l := range w.connect(w.sites[0], w.sites[1]) {
				for range 20 {
					_, _ = l.carry(stepReport | stepHear | stepGather) // without a frame the test fails below
				}
				frames := l.changes
				for i := range frames {
					frame, isLarge := weak.Make(&frames[i][0]), len(frames[i]) > bufferBytesMax
					if _, err := l.carry(stepTake); err != nil {
						t.Fatal(err)
					}
					if frames[i] = nil; isLarge {
						large++
						if runtime.GC(); frame.Value() != nil {
							t.Error("the frame is still in memory")
						}
					}
				}
			}
			if large != 1 {
				t.Errorf("%d large frames", large)
			}
			w.finish()
		})
	}
}
