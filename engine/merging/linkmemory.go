package merging

import (
	"hyperkv/internal/accounts"
	"hyperkv/internal/slot"
)

// The rolls of links lie on the Go heap. Where max_memory limits the whole process, keys are evicted or values demoted for them.
// So the links to one peer have parts of max_memory together, and each link has the share of its partitions.

// linkBacklogBytesMin is what the changes of one link may take, however small its part of accounts.PeerBacklog.
const linkBacklogBytesMin = 64 << 10

// shareOf is the part of so many bytes that goes with some partitions.
func shareOf(bytes int64, partitions PartitionSet) int {
	return int(bytes / slot.Partitions * int64(partitions.Len()))
}

// backlogBytesFor is how many bytes of changes may wait on the roll of a link.
func (b *Book) backlogBytesFor(partitions PartitionSet) int {
	if !b.shard.Set().Evicts() {
		return b.backlogBytes
	}
	share := shareOf(accounts.PeerBacklog.Of(b.engine.MaxMemory()), partitions)
	return min(b.backlogBytes, max(share, linkBacklogBytesMin))
}

// countBacklog follows each frame that was taken. A long backlog arrives as fast as whole partitions do, and needs the same reserve.
// A short one does not, so a link that was down for a moment demotes no values. Neither does one that waits for room on the disk or for
// a copy of an unreadable value, since that may take any time.
func (in *Inlet) countBacklog(frameBytes int) {
	if expected := in.lagging.Without(in.behind).Without(in.refused.partitions); expected.IsEmpty() {
		in.backlogBytes = 0
	} else {
		in.backlogBytes += frameBytes
	}
	in.hasLongBacklog.Store(in.backlogBytes > 0 && in.backlogBytes > in.book.backlogBytesFor(in.partitions))
}

const frameBytesMin, frameBytesMax, bufferBytesMax = 8 << 10, 64 << 10, 1 << 20

func frameShare(maxMemory int64, partitions PartitionSet) int {
	return accounts.LinkFrames.Each(maxMemory, slot.Partitions/max(partitions.Len(), 1), frameBytesMin, bufferBytesMax)
}

// frameBytes is from which size on a frame takes no more partitions.
func (o *Outlet) frameBytes() int {
	return min(frameShare(o.book.engine.MaxMemory(), o.partitions), frameBytesMax)
}

// BufferBytes is the largest buffer that an end of a link keeps between frames. A frame is longer only for a large partition.
func BufferBytes(maxMemory int64, partitions PartitionSet) int {
	share := frameShare(maxMemory, partitions)
	return max(share, 2*min(share, frameBytesMax))
}
