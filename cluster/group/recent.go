package group

import (
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// What is kept of the end of a log: some times what is on its way to followers and to the state.
const (
	recentEntriesMax = 2 * entriesMax
	recentBytesMax   = 4 * batchBytes
	// While all logs of a node keep more than nodeRecentBytes, each keeps its newest write, or recentBytesMin.
	nodeRecentBytes = 9 * recentBytesMax
	recentBytesMin  = batchBytes / 4
)

// recent is the last entries of a log. Safe for concurrent use.
type recent struct {
	mu      sync.Mutex
	entries []*raft.Log // with consecutive indexes
	bytes   int
	// nodeBytes is the sum of bytes over the logs of the node.
	nodeBytes *atomic.Int64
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
	before := r.bytes
	if n := len(r.entries); n > 0 && r.entries[n-1].Index+1 != index {
		r.entries, r.bytes = nil, 0
	}
	for _, e := range entries {
		r.entries, r.bytes = append(r.entries, e), r.bytes+len(e.Data)
	}
	spare := max(nodeRecentBytes-int(r.nodeBytes.Load())+before, recentBytesMin)
	for len(r.entries) > recentEntriesMax || r.bytes > recentBytesMax || r.bytes > spare && len(r.entries) > len(entries) {
		r.dropFirst()
	}
	r.nodeBytes.Add(int64(r.bytes - before))
}

// dropBefore forgets the entries that the log has dropped, so that a follower which lacks them is offered the snapshot.
func (r *recent) dropBefore(index uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := r.bytes
	for len(r.entries) > 0 && r.entries[0].Index < index {
		r.dropFirst()
	}
	r.nodeBytes.Add(int64(r.bytes - before))
}

// dropFirst needs mu.
func (r *recent) dropFirst() {
	r.bytes -= len(r.entries[0].Data)
	r.entries[0], r.entries = nil, r.entries[1:]
}

// detach takes the entries of a replica that has stopped out of the node's sum.
func (r *recent) detach() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.nodeBytes.Add(int64(-r.bytes))
	r.nodeBytes = new(atomic.Int64)
}
