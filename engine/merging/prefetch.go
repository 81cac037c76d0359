package merging

import (
	"unsafe"

	"hyperkv/internal/prefetch"
	"hyperkv/shard"
)

// Writes are spread over hundreds of partitions, and a frame has about one key of each. The state of a partition has left the
// processor's cache between two of its writes, so each end asks for that state ahead (BenchmarkCPU in internal/systemtest/sites).

// partitionsAhead is how many partitions before its use the state of a partition is asked for.
const partitionsAhead = 4

func prefetchAll[T any](at *T) {
	if at != nil {
		prefetch.Lines(unsafe.Pointer(at), int(unsafe.Sizeof(*at)))
	}
}

// prefetchEnd asks for the place of the partition's next name.
func (r *roll) prefetchEnd(partition int) {
	if names := r.list(partition).names; len(names) < cap(names) {
		prefetch.Lines(unsafe.Pointer(&names[:cap(names)][len(names)]), min(cap(names)-len(names), nameBytesUsual))
	}
}

// prefetchStart asks for the partition's first names.
func (r *roll) prefetchStart(partition int) {
	if names := r.list(partition).names; len(names) > 0 {
		prefetch.Lines(unsafe.Pointer(&names[0]), min(len(names), 2*nameBytesUsual))
	}
}

const nameBytesUsual = 128

// prefetchForWrite asks for what recording a change of this site needs.
func (b *Book) prefetchForWrite(partition int) {
	prefetchAll(b.partitions[partition])
	for _, o := range b.outlets {
		o.changed.prefetchEnd(partition)
	}
}

// prefetchForMerge asks for what a message of another site needs.
func (b *Book) prefetchForMerge(partition int) {
	prefetchAll(b.partitions[partition])
	for _, o := range b.outlets {
		prefetchAll(o.peers[partition])
		o.changed.prefetchEnd(partition)
	}
}

// prefetchForGather asks for what say needs.
func (o *Outlet) prefetchForGather(partition int) {
	prefetchAll(o.book.partitions[partition])
	prefetchAll(o.peers[partition])
	o.changed.prefetchStart(partition)
}

// membersAhead is how many members of a message are prefetched together. Each has a path into the data and one into the ledger.
const membersAhead = shard.MembersNear / 2

// prefetchMembers asks for what merging some members into a large collection reads.
func (k *key) prefetchMembers(members []member) {
	if len(members) < 2 {
		return
	}
	c, hash := &k.reader, shard.Hash(k.name)
	for i := 0; i < len(members) && c.PathToMember(k.database, k.name, hash, members[i].name[1:]); i++ {
	}
	for i := 0; i < len(members) && c.PathToMember(tableOf(k.database, membersTable), k.name, hash, members[i].name); i++ {
	}
	c.FollowPaths()
}
