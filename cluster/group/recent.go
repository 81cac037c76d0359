package group

import (
	"sync"

	"github.com/hashicorp/raft"
)

// What is kept of the end of a log: some times what is on its way to followers and to the state.
const (
	recentEntriesMax = 2 * entriesMax
	recentBytesMax   = 4 * batchBytes
)

// recent is the last entries of a log. Safe for concurrent use.
type recent struct {
	mu      sync.Mutex
	entries []*raft.Log // with consecutive indexes
	bytes   int
}

func (r *recent) get(index uint64) *raft.Log {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.entries) == 0 || index-r.entries[0].Index >= uint64(len(r.entries)) {
		return nil
	}
	return r.entries[index-r.entries[0].Index]
}

// put adds entries that begin at an index. Unless that is the next one, all others are forgotten.
func (r *recent) put(index uint64, entries []*raft.Log) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := len(r.entries); n > 0 && r.entries[n-1].Index+1 != index {
		r.entries, r.bytes = nil, 0
	}
	for _, e := range entries {
		r.entries, r.bytes = append(r.entries, e), r.bytes+len(e.Data)
	}
	for len(r.entries) > recentEntriesMax || r.bytes > recentBytesMax {
		r.bytes -= len(r.entries[0].Data)
		r.entries[0], r.entries = nil, r.entries[1:]
	}
}
