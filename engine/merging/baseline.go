package merging

import (
	"slices"
	"sync/atomic"

	"hyperkv/engine/internal/json/document"
	"hyperkv/internal/json/packed"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// A partition is isolated from a start, or from the end of its last link, until it has caught up with a peer. That peer's floor is
// not enough, because another peer may have settled more.
//
// Before the first change of a key in an isolated partition, the Book takes the key's baseline: a fingerprint of each
// value. A transfer compares the other sites' settled values with the baseline, as a three-way merge does (rejoin.go).
//
// Baselines are neither logged nor sent. They take the memory that the roll of a link would.

// baselines are those of one partition, without pointers for each key. Owned by the shard's turn.
type baselines struct {
	byKey        map[uint64]baseline
	fingerprints []uint64
	// created are the keys that did not exist, whose baselines are empty.
	created map[uint64]struct{}
	// bytes is what they count against the Book's bound.
	bytes int
}

// A baseline is a key as it was before this site changed it in isolation.
type baseline struct {
	// from and to are the key's part of baselines.fingerprints, which is sorted.
	from, to int32
	deadline int64
	// isKnown is false for a key that was too large, or was not read from disk.
	isKnown bool
}

const (
	// baselineMembersMax bounds the time that a baseline adds to one command.
	baselineMembersMax = 64 << 10
	// A key counts as baselineKeyBytes. A read from disk counts as baselineReadBytes more, which bounds the reads of a FLUSHALL.
	baselineKeyBytes, baselineReadBytes = 64, 4 << 10
	fingerprintBytes, createdKeyBytes   = 8, 32
)

func fingerprint(name []byte, v ledger.Value) uint64 {
	return mix(mix(shard.Hash(name), shard.Hash(v.Bytes)), uint64(v.Deadline))
}

// appendNodeFingerprints appends those of a document's node and of all nodes inside it. path is the node's pathSum.
func appendNodeFingerprints(dst []uint64, d *document.Document, v packed.Value, path uint64) []uint64 {
	if dst = append(dst, mix(path, sumOfNode(d, v))); !v.IsContainer() {
		return dst
	}
	for children := d.Children(v, 0); children.More(); {
		name, child := children.Next()
		dst = appendNodeFingerprints(dst, d, child, mix(path, shard.Hash(name)))
	}
	return dst
}

// pathSum hashes the name of a node without the positions of elements, which differ once an array is written anew.
func pathSum(name []byte) (sum uint64) {
	for r := (ledger.Reader{Bytes: name[1:]}); r.More(); {
		kind, text := readStep(&r)
		if kind == stepElement {
			text = nil
		}
		sum = mix(sum, shard.Hash(text))
	}
	return sum
}

func (k *key) baselineID() uint64 { return mix(k.reader.FirstHash, uint64(k.database)) }

// baseline returns that of the key, which is not known if none was taken.
func (k *key) baseline() baseline {
	base, _ := k.partition.baselines.find(k.baselineID())
	return base
}

func (all *baselines) find(id uint64) (base baseline, taken bool) {
	if _, isCreated := all.created[id]; isCreated {
		return baseline{isKnown: true}, true
	}
	base, taken = all.byKey[id]
	return base, taken
}

func (all *baselines) has(of baseline, fingerprint uint64) bool {
	_, found := slices.BinarySearch(all.fingerprints[of.from:of.to], fingerprint)
	return found
}

// takeBaseline is called before a change of the key, which has the entry so far.
func (k *key) takeBaseline(deed shard.Deed, e keyspace.Entry) {
	all := &k.partition.baselines
	if _, taken := all.find(k.baselineID()); taken {
		return
	}
	if !e.Exists() {
		k.noteCreated()
		return
	}
	base, bytes := baseline{from: int32(len(all.fingerprints)), deadline: deadlineOf(e)}, baselineKeyBytes
	switch {
	case e.IsStub() && deed == shard.Removes && !k.isCache:
		base.isKnown, bytes = k.fingerprintStub(e), bytes+baselineReadBytes
	case e.IsStub():
	case e.IsString():
		base.isKnown, all.fingerprints = true, append(all.fingerprints, fingerprint(nil, k.shownText(e)))
	default:
		base.isKnown = k.fingerprintMembers(e.Type())
	}
	base.to = int32(len(all.fingerprints))
	slices.Sort(all.fingerprints[base.from:])
	if all.byKey == nil {
		all.byKey = map[uint64]baseline{}
	}
	all.byKey[k.baselineID()] = base
	bytes += int(base.to-base.from) * fingerprintBytes
	all.bytes += bytes
	k.countBaselines(bytes)
}

// noteCreated takes the baseline of a key that does not exist. Such keys get half of the Book's share, or a stream of new keys would
// leave nothing for the removal of an old one. A key beyond that gets its baseline at its second change, with the site's own values.
func (k *key) noteCreated() {
	if (k.createdKeys+1)*createdKeyBytes > k.baselineBounds.ownBytes/2 {
		return
	}
	all := &k.partition.baselines
	if all.created == nil {
		all.created = map[uint64]struct{}{}
	}
	all.created[k.baselineID()] = struct{}{}
	all.bytes, k.createdKeys = all.bytes+createdKeyBytes, k.createdKeys+1
	k.countBaselines(createdKeyBytes)
}

// fingerprintMembers adds the fingerprints of the key's collection, unless that is too large.
func (k *key) fingerprintMembers(t object.Type) (ok bool) {
	all := &k.partition.baselines
	switch home := k.collection(k.database, t); {
	case home == nil || t.Layout().Len(home, k.reader.Limits(), k.reader.Now) > baselineMembersMax:
		return false
	case t == object.JSON:
		d := k.openDocument()
		all.fingerprints = appendNodeFingerprints(all.fingerprints, d, d.Root(), pathSum(nameRoot))
	default:
		k.eachShown(func(name []byte, v ledger.Value) { all.fingerprints = append(all.fingerprints, fingerprint(name, v)) })
	}
	return true
}

// fingerprintStub adds the fingerprints of a value on disk. A value that cannot be read can still be deleted.
func (k *key) fingerprintStub(e keyspace.Entry) (ok bool) {
	p, err := k.shard.Set().ReadPreview(shard.StubOf(e), auditBytesMax, baselineMembersMax)
	if err != nil {
		return false
	}
	if all := &k.partition.baselines; p.Type == object.String {
		all.fingerprints = append(all.fingerprints, fingerprint(nil, ledger.Value{Bytes: p.Text}))
		return len(p.Text) == e.StringLen()
	}
	var bench shard.Bench
	defer bench.Close()
	return k.showPreview(&p, &bench, func() { ok = k.fingerprintMembers(p.Type) }) == nil && ok
}

// A BaselineBudget counts the memory of the baselines of a server's Books, so that a shard with most of the writes can use what the
// others leave. The zero value is ready. Safe for concurrent use.
type BaselineBudget struct{ usedBytes atomic.Int64 }

// baselineBounds say up to when a Book takes baselines: while its own are within its share of site_backlog, or those of all Books
// within the whole. So no shard can take another's share, and all together take less than twice site_backlog.
type baselineBounds struct{ ownBytes, allBytes int }

// boundBaselines follows the settings.
func (b *Book) boundBaselines() {
	own := min(b.backlogBytesFor(b.owned), max(shareOf(int64(b.backlogBytes), b.owned), linkBacklogBytesMin))
	b.baselineBounds = baselineBounds{ownBytes: own, allBytes: b.backlogBytesFor(everyPartition)}
}

func (b *Book) countBaselines(bytes int) {
	if b.baselineBytes += bytes; b.baselineBudget != nil {
		b.baselineBudget.usedBytes.Add(int64(bytes))
	}
}

func (b *Book) hasRoomForBaseline() bool {
	return b.baselineBytes < b.baselineBounds.ownBytes ||
		b.baselineBudget != nil && b.baselineBudget.usedBytes.Load() < int64(b.baselineBounds.allBytes)
}

// wantsBaselines reports whether keys of a partition get baselines now.
func (b *Book) wantsBaselines(partition int) bool {
	return b.isolated.Has(partition) && len(b.levels.peers) > 0 && b.hasRoomForBaseline()
}

// isolateUnlinked isolates the partitions that no peer reports on.
func (b *Book) isolateUnlinked() {
	unlinked := b.owned
	for _, o := range b.outlets {
		if o.heard {
			unlinked = unlinked.Without(o.partitions)
		}
	}
	b.caughtUp = b.caughtUp.Without(unlinked)
	for number := range unlinked.All {
		b.isolated.Add(number)
	}
}

// endIsolation drops the baselines of the outlet's partitions that have caught up, and need no transfer from its peer.
func (o *Outlet) endIsolation() {
	b := o.book
	for number := range b.isolated.And(b.caughtUp).And(o.partitions).All {
		if p := b.partitions[number]; p.awaited == nil && p.seen.Covers(o.peers[number].floor) {
			b.isolated.Remove(number)
			b.countBaselines(-p.baselines.bytes)
			b.createdKeys -= len(p.baselines.created)
			p.baselines = baselines{}
		}
	}
}
