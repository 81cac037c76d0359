package replicated

import (
	"cmp"
	"sync/atomic"

	"hyperkv/internal/diskspace"
)

// A logBudget bounds the Raft log, which all groups of a node share. Safe for concurrent use.
//
//  1. The log may hold auto_aof_rewrite_min_size, or 1/logDiskParts of the disk's room if that is less. One busy group may use it all.
//  2. Beyond that, each group that has grown by its even share takes a snapshot. So does one that has used the whole budget.
//  3. A group waits until it has also grown by auto_aof_rewrite_percentage of its last snapshot, unless the log takes twice that part of the disk.
//
// The files hold up to twice the log, and three segments.
type logBudget struct {
	leastBytes, percent *atomic.Int64
	logBytes            func() int64
	// groups is how many groups with slots the node hosts, and diskBytes the log's part of the disk, as of the last review.
	groups, diskBytes atomic.Int64
}

const logDiskParts = 8

func (d *Dataset) beginLogBudget() {
	b, p := &d.logBudget, d.o.Params
	b.leastBytes, b.percent, b.logBytes = p.Int64("auto-aof-rewrite-min-size"), p.Int64("auto-aof-rewrite-percentage"), d.files.store.Bytes
	d.reviewLogBudget()
}

func (d *Dataset) reviewLogBudget() {
	b, t, groups := &d.logBudget, d.topology.Load(), int64(0)
	for number := 0; t != nil && number < t.Meta(); number++ {
		if t.Groups[number].Hosts(d.files.identity.id()) && !t.Idle(number) {
			groups++
		}
	}
	b.groups.Store(max(groups, 1))
	b.diskBytes.Store(max(diskspace.Free(d.files.path(logFolder))/logDiskParts+b.logBytes()/logDiskParts, segmentBytesMin))
}

func (b *logBudget) bytes() int64 { return min(b.leastBytes.Load(), b.diskBytes.Load()) }

func (b *logBudget) crowdsDisk() bool { return b.logBytes() > 2*b.diskBytes.Load() }

// snapshotAfter is node.Options.SnapshotAfter.
func (b *logBudget) snapshotAfter(lastBytes int64) int64 {
	least := b.bytes()
	if b.logBytes() > least {
		least /= b.groups.Load()
	}
	if b.crowdsDisk() {
		lastBytes = 0
	}
	return max(least, lastBytes/100*cmp.Or(b.percent.Load(), 100), 1)
}

// streamBytesMax is how much a node keeps of all its logs for followers of the cluster.
const streamBytesMax = 1 << 30

// streamBytes is node.Options.StreamBytes.
func (b *logBudget) streamBytes() int64 {
	return min(streamBytesMax, b.diskBytes.Load()) / b.groups.Load()
}

// spareBytes is node.Options.SpareBytes. The spare entries save a follower that was briefly away from fetching the snapshot.
func (b *logBudget) spareBytes(lastBytes int64) int64 {
	if b.crowdsDisk() {
		return 0
	}
	return max(b.bytes()/b.groups.Load(), lastBytes) / 4
}
