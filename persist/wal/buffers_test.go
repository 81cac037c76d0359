package wal

import (
	"bytes"
	"sync"
	"testing"

	"hyperkv/internal/frail"
)

func TestLogsKeepNoLargeBuffers(t *testing.T) {
	var appending sync.WaitGroup
	for number := range 4 {
		o := stagedOptions(frail.New())
		o.StagedBytes = 16 << 10
		l := openStaged(t, o)
		appending.Go(func() {
			for round := range 20 {
				for _, size := range []int{100, round * 10_000, 100} {
					l.Append(KindFirst, 0, bytes.Repeat([]byte{byte(number)}, size+1))
				}
				err := l.Write()
				if kept := max(cap(l.buffer), cap(l.batch.bytes), cap(l.setAside)); err != nil || kept > 2*o.StagedBytes {
					t.Errorf("after round %d a log keeps a buffer of %d bytes: %v", round, kept, err)
					return
				}
			}
			if found, err := Check(o, nil, nil); err != nil || found.Last != l.Appended() {
				t.Errorf("after record %d: %+v, %v", l.Appended(), found, err)
			}
		})
	}
	appending.Wait()
}
