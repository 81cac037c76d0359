package replicated

import (
	"cmp"
	"sync/atomic"
	"time"

	"hyperkv/cluster/node"
	"hyperkv/internal/diskspace"
)

// A logBudget bounds the Raft log, which all groups of a node share, and is the log's entry in the account of its volume (package
// diskspace). The log claims the space of the next snapshots. Safe for concurrent use.
//
//  1. The log may hold auto_aof_rewrite_min_size, or 1/logDiskParts of the disk's room if that is less. One busy group may use it all.
//  2. Beyond that, each group that has grown by its even share takes a snapshot. So does one that has used the whole budget.
//  3. A group waits until it has also grown by auto_aof_rewrite_percentage of its last snapshot, unless the log takes twice that part of the disk.
//
// The files hold up to twice the log, and three segments. On a nearly full volume:
//
//  4. With less than another reserve to spare, the volume is pressed. All groups take snapshots, and keep no entries before them.
//  5. With nothing to spare, writers wait for those snapshots if they can free space. Otherwise the volume is short, and the node reports
//     that: see cluster/node/disks.go. Snapshots are repeated as deletions come, until they have freed the space. The node reports the same
//     of a storage backend that has reached the limit of its volume, which happens long before the log is short.
//  6. While a majority has room, the data goes on growing. A short follower then takes only half a reserve of entries. It keeps the
//     rest of its free space for the leaders' snapshots, by which it learns of deletions.
type logBudget struct {
	leastBytes, percent *atomic.Int64
	logBytes            func() int64
	// groups is how many groups with slots the node hosts, and diskBytes the log's part of the disk, as of the last review.
	groups, diskBytes atomic.Int64

	level atomic.Int32 // the diskspace.Level of the volume
	// pressed and short are the states of steps 4 and 5, and reclaimable says that snapshots would remove enough of the log to be worth it.
	// peerPauses is that of node.Disks.
	pressed, short, reclaimable, peerPauses atomic.Bool
	// relieving says that the snapshots of step 4 are under way, and vainReliefs counts those in a row that have not helped.
	relieving   atomic.Bool
	vainReliefs atomic.Int32
	// refusedAt is when the node last had no room for a leader's entries, in Unix milliseconds.
	refusedAt atomic.Int64
	// keptBytes is the free space that entries leave, 0 as a rule.
	keptBytes atomic.Int64
	// holds says that writers wait. Owned by tendVolume.
	holds bool
}

const (
	logDiskParts = 8
	// reserveSegments is what the log needs of the reserve.
	reserveSegments = 4
	// Entries leave voteBytes of the last segment to votes and the meta group, and segments leave smallFileBytes to the topology.
	voteBytes, smallFileBytes = 128 << 10, 256 << 10
	// longRequestBytes is from which size on a leader's entries may not fit on a volume that is not pressed.
	longRequestBytes = 1 << 20
	// volumeEvery is how often the volume is reviewed, apart from each new segment. A refusal of entries is reported for refusalMemory.
	volumeEvery, refusalMemory = 200 * time.Millisecond, 3 * time.Second
	// reliefTriesMax is 2 because snapshots cannot remove what is written while they run.
	reliefTriesMax = 2
	// Snapshots for which nobody waits take at most 1/reliefParts of the time, or 1/peerReliefParts if they are for another node.
	reliefParts, peerReliefParts = 4, 32
	// reclaimPatience is how long the log's files may take to shrink behind snapshots.
	reclaimPatience = time.Second
)

func (d *Dataset) beginLogBudget() {
	b, p := &d.logBudget, d.o.Params
	b.leastBytes, b.percent, b.logBytes = p.Int64("auto-aof-rewrite-min-size"), p.Int64("auto-aof-rewrite-percentage"), d.files.store.Bytes
	d.reviewLogBudget()
}

// openAccount holds the reserve, and lets the node's files draw on it.
func (d *Dataset) openAccount() {
	d.files.account.Store(d.engine.Volumes.Of(d.files.path(logFolder)))
	d.reviewVolume()
}

// freeBytes is how much the node can still write to the volume of its log.
func (f *files) freeBytes() int64 {
	if a := f.account.Load(); a != nil {
		return a.Balance().FreeBytes
	}
	return min(diskspace.Free(f.path(logFolder)), diskspace.Unlimited)
}

// drawReserve is disk.OS.MakeRoom.
func (f *files) drawReserve(_ string, bytes int64) bool {
	a := f.account.Load()
	defer f.noteReserved(bytes)
	return a != nil && a.Draw(bytes)
}

func (f *files) noteReserved(int64) {
	select {
	case f.grown <- struct{}{}:
	default:
	}
}

// unitBytes is engine.Durability.FreeBytes. The writes of a node that leads nothing are for the leaders to judge.
func (d *Dataset) unitBytes() int64 {
	if !d.node.Disks().Leads {
		return diskspace.Unlimited
	}
	b := d.files.account.Load().Balance()
	return b.FreeBytes - b.HeldBytes
}

// hasRoom is node.Options.HasRoom.
func (d *Dataset) hasRoom(bytes int) bool {
	b := &d.logBudget
	if !b.pressed.Load() && bytes < longRequestBytes || d.writableBytes(d.files.freeBytes()) >= int64(bytes)+voteBytes {
		return true
	}
	b.refusedAt.Store(time.Now().UnixMilli())
	return false
}

// writableBytes is how much the log takes of entries, given so much free space.
func (d *Dataset) writableBytes(freeBytes int64) int64 {
	return d.files.store.WritableBytes(freeBytes - smallFileBytes - d.logBudget.keptBytes.Load())
}

// reviewKept is step 6.
func (b *logBudget) reviewKept(balance diskspace.Balance, quorum diskspace.Level) {
	if !b.short.Load() || quorum != diskspace.Roomy {
		b.keptBytes.Store(0)
	} else {
		b.keptBytes.CompareAndSwap(0, max(balance.FreeBytes-balance.ReserveBytes/2, balance.ReserveBytes/2))
	}
}

func (b *logBudget) diskLevel() diskspace.Level { return diskspace.Level(b.level.Load()) }

// tendVolume runs until the dataset is closed.
func (d *Dataset) tendVolume() {
	defer d.engine.SetJournalLagging(false)
	for node.Tick(d.ctx, volumeEvery, d.files.grown) {
		d.reviewVolume()
	}
}

// reviewVolume decides which writes the node's volume takes, and which its groups do.
func (d *Dataset) reviewVolume() {
	b, store, account := &d.logBudget, d.files.store, d.files.account.Load()
	logBytes, snapshotBytes := store.FileBytes()
	balance := account.Review(diskspace.Log, diskspace.Use{FileBytes: logBytes + snapshotBytes, ClaimBytes: store.SnapshotRoom(),
		ReserveBytes: diskspace.LogReserve(reserveSegments*store.SegmentBytes(), snapshotBytes)})
	spareBytes := balance.SpareBytes()
	if d.backend != nil { // whose limit keeps the reserve, and which may never return what it has drawn
		spareBytes += balance.ReserveBytes / 2
	}
	short := spareBytes < 0
	reclaimable := max(store.Bytes(), logBytes-3*store.SegmentBytes()) >= balance.ReserveBytes/4
	b.pressed.Store(spareBytes < balance.ReserveBytes)
	b.short.Store(short)
	b.reclaimable.Store(reclaimable)
	if !short {
		b.vainReliefs.Store(0)
	}
	b.holds = short && (reclaimable || b.holds && b.relieving.Load()) && b.vainReliefs.Load() < reliefTriesMax && balance.BulkBytes() > balance.ClaimBytes/2
	b.reviewKept(balance, d.node.Disks().Quorum)
	old, level := b.diskLevel(), diskspace.Roomy
	switch {
	case d.writableBytes(balance.FreeBytes) < store.SegmentBytes()/2 || time.Since(time.UnixMilli(b.refusedAt.Load())) < refusalMemory:
		level = diskspace.Spent
	case short && (!b.holds || old != diskspace.Roomy), d.engine.BackendFillsVolume():
		level = diskspace.Short
	}
	if level != old {
		b.level.Store(int32(level))
		level.Report(d.log)
		d.node.DiskChanged()
	}
	disks := d.node.Disks()
	if b.peerPauses.Store(disks.PeerPauses); !disks.Leads {
		level = diskspace.Roomy
	}
	d.engine.SetDiskLevel(max(level, disks.Quorum))
	d.engine.SetJournalLagging(b.holds && disks.Leads)
}

// relieveVolume takes the snapshots of steps 4 and 5, until the dataset is closed. It also takes some for a peer that refuses entries,
// which has to fetch snapshots to learn of deletions.
func (d *Dataset) relieveVolume() {
	b := &d.logBudget
	var ended time.Time
	var took time.Duration
	var datasetBytes int64
	for dirty := ^uint64(0); node.Tick(d.ctx, volumeEvery, nil); {
		since := time.Since(ended)
		for datasetBytes > 2*d.engine.Shards.Bytes() { // the next snapshots take less
			took, datasetBytes = took/2, datasetBytes/2
		}
		switch {
		case d.topology.Load() == nil:
			continue
		case b.pressed.Load() && b.reclaimable.Load() && b.vainReliefs.Load() < reliefTriesMax:
		case b.short.Load() && since >= max(reliefParts*took, reclaimPatience) && (d.engine.Stats().Dirty != dirty || b.reclaimable.Load() && since >= retryAfter):
		case b.peerPauses.Load() && since >= max(peerReliefParts*took, retryAfter) && d.engine.Stats().Dirty != dirty:
		default:
			continue
		}
		var err error
		dirty, datasetBytes = d.engine.Stats().Dirty, d.engine.Shards.Bytes()
		took, err = d.relieve()
		if ended = time.Now(); err != nil || b.short.Load() && b.reclaimable.Load() {
			b.vainReliefs.Add(1)
		} else {
			b.vainReliefs.Store(0)
		}
		if err != nil && !b.short.Load() {
			node.Pause(d.ctx, retryAfter, nil)
		}
	}
}

// relieve takes a snapshot of each group, and waits for the log to shrink.
func (d *Dataset) relieve() (took time.Duration, err error) {
	b := &d.logBudget
	b.relieving.Store(true)
	defer b.relieving.Store(false)
	began := time.Now()
	err = d.saver.saveAll(d.ctx) // beside the saver's requests, so that SAVE is not refused meanwhile
	took = time.Since(began)
	for began := time.Now(); err == nil && b.short.Load() && time.Since(began) < reclaimPatience && node.Pause(d.ctx, reclaimPatience/50, nil); {
		d.files.noteReserved(0)
	}
	return took, err
}

func (d *Dataset) reviewLogBudget() {
	b, t, groups := &d.logBudget, d.topology.Load(), int64(0)
	for number := 0; t != nil && number < t.Meta(); number++ {
		if t.Groups[number].Hosts(d.files.identity.id()) && !t.Idle(number) {
			groups++
		}
	}
	b.groups.Store(max(groups, 1))
	b.diskBytes.Store(max(d.files.freeBytes()/logDiskParts+b.logBytes()/logDiskParts, segmentBytesMin))
}

func (b *logBudget) bytes() int64 { return min(b.leastBytes.Load(), b.diskBytes.Load()) }

func (b *logBudget) crowdsDisk() bool { return b.pressed.Load() || b.logBytes() > 2*b.diskBytes.Load() }

// snapshotAfter is node.Options.SnapshotAfter.
func (b *logBudget) snapshotAfter(lastBytes int64) int64 {
	least := b.bytes()
	if b.logBytes() > least {
		least /= b.groups.Load()
	}
	if b.logBytes() > 2*b.diskBytes.Load() {
		lastBytes = 0
	}
	return max(least, lastBytes/100*cmp.Or(b.percent.Load(), 100), 1)
}

// streamBytesMax is how much a node keeps of all its logs for followers of the cluster.
const streamBytesMax = 1 << 30

// streamBytes is node.Options.StreamBytes.
func (b *logBudget) streamBytes() int64 {
	if b.short.Load() {
		return 0
	}
	return min(streamBytesMax, b.diskBytes.Load()) / b.groups.Load()
}

// spareBytes is node.Options.SpareBytes. The spare entries save a follower that was briefly away from fetching the snapshot.
func (b *logBudget) spareBytes(lastBytes int64) int64 {
	if b.crowdsDisk() || b.peerPauses.Load() {
		return 0
	}
	return max(b.bytes()/b.groups.Load(), lastBytes) / 4
}
