package group

import (
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
)

func TestLogsOfANodeShareTheirCache(t *testing.T) {
	const groups, last = 64, 100
	var sum atomic.Int64
	logs, data := make([]recent, groups), make([]byte, 32<<10)
	for i := range logs {
		logs[i].nodeBytes = &sum
		for index := uint64(1); index <= last; index++ {
			logs[i].put(index, []*raft.Log{{Index: index, Data: data}})
		}
	}
	if logs[0].bytes != recentBytesMax || logs[groups-1].get(last) == nil || sum.Load() > nodeRecentBytes+groups*recentBytesMin {
		t.Errorf("the first log keeps %d bytes, the last %d, and all %d", logs[0].bytes, logs[groups-1].bytes, sum.Load())
	}
	for i := range logs {
		logs[i].detach()
		logs[i].put(0, nil)
	}
	if sum.Load() != 0 {
		t.Errorf("stopped replicas count %d bytes", sum.Load())
	}
}
