package merging

import (
	"strings"
	"testing"
)

func TestSiteWithAFullDiskTakesOnlyRemovals(t *testing.T) {
	f := func(command string, isRefused bool) {
		t.Helper()
		w := newWorld(t, 13, 2, "{k}s", "{k}h", "{k}l")
		w.tells("1 SET {k}s a; 1 HSET {k}h f 1 g 2; 1 RPUSH {k}l a b; settle")
		defer w.close()
		w.cut(w.sites[0], w.sites[1])
		w.tells("1 " + command)
		l := w.connect(w.sites[0], w.sites[1])[0]
		l.inlet.book.engine.SetVolumeFull()
		for step := stepReport; len(l.changes) == 0; step = stepHear | stepGather {
			_, _ = l.carry(step) // nothing is taken
		}
		if err := l.inlet.Check(l.changes[0]); (err != nil) != isRefused || isRefused && !strings.Contains(err.Error(), "no space left") {
			t.Errorf("%s: %v", command, err)
		}
		l.inlet.book.engine.SetStorageFull(true) // storage_max_disk alone refuses no site
		if err := l.inlet.Check(l.changes[0]); err != nil {
			t.Errorf("%s with room on the disk: %v", command, err)
		}
	}
	for _, command := range []string{"SET {k}s b", "HSET {k}h h 3", "RPUSH {k}l c"} {
		f(command, true)
	}
	for _, command := range []string{"DEL {k}s {k}h {k}l", "HDEL {k}h f", "LPOP {k}l", "EXPIRE {k}h 1000"} {
		f(command, false)
	}
}
