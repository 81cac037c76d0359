package merging

import (
	"slices"

	"hyperkv/internal/topology"
	"hyperkv/shard"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// Sites that have seen the same of a partition have the same data, unless one of them has a defect. So each walks its
// data again and again, and they compare the sums of partitions that have not changed meanwhile. A sum that is kept up
// to date with each change would miss just those defects by which data changes unnoticed.

// A digest is the sum of a partition's keys, when it had seen a vector.
type digest struct {
	seen ledger.Vector
	sum  uint64
	// gated are the parts of the sum that the types of each gate have.
	gated [gateCount]uint64
	// published counts up with each; 0 says that there is none.
	published uint64
	// changes is that of the partition at the time.
	changes uint64
	// last is what the last walk has found. One may meet a key twice, so it takes two that agree.
	last struct{ changes, sum uint64 }
}

// A peerDigest is the digest of another site.
type peerDigest struct {
	seen ledger.Vector
	sum  uint64
	// isFull says that the sum includes all types that both sites know.
	isFull bool
	// published is that of this site's digest when the two were last compared.
	published uint64
}

// An audit is one walk.
type audit struct {
	walk *dataWalk // nil between two
	// cold are the keys that it has met on disk, of which ReadAudited has read the first so many.
	cold       []coldKey
	read       int
	coldReader *contentReader
}

// A runningSum is what an audit has found of one partition so far.
type runningSum struct {
	// changes is that of the partition when the audit began.
	changes, sum uint64
	gated        [gateCount]uint64
	// err is about a value that could not be read from disk.
	err error
}

// add adds the sum of a key with a type.
func (r *runningSum) add(t object.Type, sum uint64) {
	r.sum += sum
	if level := levelOf(t); level >= documentLevel {
		r.gated[level-documentLevel] += sum
	}
}

// sumAt is the sum of the keys that a site with a feature level can have.
func (d *digest) sumAt(level int) uint64 {
	sum := d.sum
	for i, part := range d.gated {
		if documentLevel+i > level {
			sum -= part
		}
	}
	return sum
}

// Audited says that there are digests of all partitions as they are.
func (b *Book) Audited() bool {
	for _, p := range b.mine {
		if p.digest.changes != p.changes || p.digest.sum != p.digest.last.sum {
			return false
		}
	}
	return true
}

// auditedSum is nil if the walk under way can give the partition no digest.
func (p *partition) auditedSum() *runningSum {
	if p.audited.changes != p.changes || p.audited.err != nil || len(p.ahead) > 0 {
		return nil
	}
	return &p.audited
}

// sumKey adds a key to a sum, now or when its value has been read from disk.
func (a *audit) sumKey(k *key, sum *runningSum) {
	if e := k.shallowEntry(); k.sumsFromDisk(e) {
		if a.cold = append(a.cold, k.coldKeyOf(e)); a.coldReader == nil {
			a.coldReader = &contentReader{value: k.contentReader().value}
		}
	} else {
		sum.add(typeOf(e), k.sumOf(e, nil))
	}
}

// Audit takes a step of a walk, which it begins if need be, and says whether there is more of that. See also AuditAwaitsDisk.
func (b *Book) Audit() (more bool) {
	a := &b.audit
	if a.walk == nil {
		a.walk = new(dataWalk)
		for _, p := range b.mine {
			p.audited = runningSum{changes: p.changes}
		}
	}
	if len(a.cold) > 0 {
		a.sumCold(b, (*partition).auditedSum)
		return true
	}
	some := slices.ContainsFunc(b.mine, func(p *partition) bool { return p.auditedSum() != nil })
	if some && a.walk.step(b, func(p *partition, database int, key []byte) {
		if sum := p.auditedSum(); sum != nil {
			a.sumKey(b.open(database, key, p), sum)
		}
	}) {
		return true
	}
	repeats := a.walk.repeats // two such walks tend to repeat the same keys
	*a = audit{}              // frees the memory of a.cold
	for _, p := range b.mine {
		d, sum := &p.digest, p.audited.sum
		if p.auditedSum() == nil {
			continue
		}
		if !repeats && d.last.changes == p.changes && d.last.sum == sum && (d.changes != p.changes || d.sum != sum) {
			d.seen, d.sum, d.gated, d.changes = append(d.seen[:0], p.seen...), sum, p.audited.gated, p.changes
			if d.published++; d.gated[gateCount-1] != 0 {
				b.levels.sketched.Add(p.number)
			}
		}
		d.last.changes, d.last.sum = p.changes, sum
	}
	return false
}

// Digest is the sum of the keys of some partitions. It walks all keys at once; see Digester.
func (b *Book) Digest(partitions PartitionSet) (sum uint64) {
	var bench shard.Bench
	defer bench.Close()
	for w := new(dataWalk); w.step(b, func(p *partition, database int, key []byte) {
		if partitions.Has(p.number) {
			k := b.open(database, key, p)
			sum += k.sumOf(k.shallowEntry(), &bench)
		}
	}); {
	}
	return sum
}

// compare finds partitions that differ from those of the other site. Both sites take them whole: see key.heal.
func (in *Inlet) compare() {
	b := in.book
	for number, theirs := range in.digests {
		p := b.partitions[number]
		mine := &p.digest
		if mine.changes != p.changes || theirs.published == mine.published || !mine.seen.Covers(theirs.seen) || !theirs.seen.Covers(mine.seen) {
			continue
		}
		theirs.published = mine.published // it is compared again when either is another
		level := topology.LevelFirst
		if theirs.isFull {
			level = in.level
		}
		if in.digests[number] = theirs; theirs.sum == mine.sumAt(level) || b.levels.withholds(number, level) {
			continue
		}
		b.counts.Divergences++
		b.log.Error("a partition differs from that of another site which has seen the same changes", "partition", number, "site", in.site)
		if p.awaited == nil {
			in.healing.Add(number)
			in.miss(p)
		}
	}
}

// heal begins the merge of a key in a partition that has differed, and reports whether that is all. The site with the lower number wins:
// it only makes its data show what its own ledger says. But a key that it lacks is sent to it again, because nobody knows whether
// the key is lost there or has stayed here, and to keep it does less harm.
func (k *key) heal(in *keyMessage, x *meeting) (isDone bool) {
	if !k.entry().Exists() { // a defect may have left these
		k.unpack(nil)
		k.dropPack()
	}
	if x.keepsOwn {
		return typeOf(k.entry()) == object.JSON || in.root() != nil
	}
	if in.showsValue() || x.piece != (piece{}) || !k.entry().Exists() || !k.isWithin(x.Theirs) || !in.within(x.Mine) {
		return false
	}
	k.log.Error("a key that another site lacks is sent to it", "database", k.database, "key", shortName(k.name))
	k.rewrite()
	return true
}
