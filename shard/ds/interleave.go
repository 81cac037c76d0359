package ds

import "sync/atomic"

// nodeMask has a bit for each NUMA node that Linux can have.
type nodeMask [1024 / 64]uint64

// interleaved are the nodes over which new mappings are spread; nil for the system's choice.
var interleaved atomic.Pointer[nodeMask]

// InterleaveOver spreads the pages of all memory that is mapped from now on over these NUMA nodes. Any event loop runs any
// shard, so the node that touches a page first is no better for the page than another, and would fill up alone when one
// client loads the dataset. Without nodes, where the system refuses, or where the process has been given a memory policy,
// the system places the pages as usual.
func InterleaveOver(nodes []int) {
	if len(nodes) == 0 || hasMemoryPolicy() {
		interleaved.Store(nil)
		return
	}
	var mask nodeMask
	for _, node := range nodes {
		if node >= 0 && node < 64*len(mask) {
			mask[node/64] |= 1 << (node % 64)
		}
	}
	interleaved.Store(&mask)
}
