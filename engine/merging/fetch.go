package merging

import (
	"bytes"
	"slices"

	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/ledger"
)

// With a storage backend, each end of a link names the keys that it is about to read, and whoever carries its frames
// fetches their values without the turn. Keys that are in memory are named with the others, or they might be demoted to
// make room for those. The ledger is never on disk.

// mayReadDisk reports whether reading a key may load its value from a storage backend.
func (b *Book) mayReadDisk() bool { return b.shard.Set().Backend() != nil }

// Needs are the keys that the next Gather is going to read, nil if none of their values is on disk. It needs no turn,
// and belongs to the goroutine that calls Gather.
func (o *Outlet) Needs() shard.Needs { return o.needs }

// lookAhead says whether the first of some partitions that are due needs values from disk. If so, it notes the needs of
// about as many as a frame takes.
func (o *Outlet) lookAhead(due []int) (waits bool) {
	b := o.book
	if !b.mayReadDisk() {
		return false
	}
	o.eachRead(due[0], func(n named) { waits = waits || b.open(n.database, n.key, nil).isOnDisk() })
	lacksLeaves := false
	for valueBytes := 0; waits && o.fetched < len(due) && valueBytes < o.frameBytes(); o.fetched++ {
		o.plan(due[o.fetched])
		last, ofKey := named{}, 0
		o.eachRead(due[o.fetched], func(n named) {
			if compareKeys(n, last) != 0 {
				last, ofKey = n, 0
			}
			k := b.open(n.database, n.key, b.partitions[due[o.fetched]])
			if e := k.shallowEntry(); e.Exists() && e.IsStub() && ofKey == stepKeys {
				lacksLeaves = true
			} else if e.Exists() {
				ofKey++
				portion, members := o.portionOf(k, n)
				o.needs.AddPortion(b.shard.Set(), n.database, bytes.Clone(n.key), portion, members)
				valueBytes += e.ValueBytes()
			}
		})
	}
	// A stub does not tell into which pieces its members are going to be divided. So their leaves are fetched after one more plan.
	if o.plansAgain = lacksLeaves && !o.plansAgain; o.plansAgain {
		o.fetched = 0
	}
	return waits
}

// eachRead visits the names for which say would look at the data in the planned step of a partition.
func (o *Outlet) eachRead(number int, visit func(named)) {
	p, to := o.book.partitions[number], o.peers[number]
	kind := o.nextKind(p)
	if kind != kindWhole && kind != kindChanges {
		return
	}
	for n := range o.changed.each(number, to.step) {
		if kind == kindWhole || !to.seen.Has(n.dot) && (len(n.sent) == 0 || to.merges != p.merges || isPaged(o.book.shallowEntry(n))) {
			visit(n)
		}
	}
}

// MayNeedDisk reports whether the frame that has passed Check last may read values that are on disk. It needs no turn.
func (in *Inlet) MayNeedDisk() bool {
	return len(in.checked.whole) > 0 || in.checked.needs != nil && !in.book.shard.Set().InMemory(in.checked.needs)
}

// Needs returns the keys whose values that frame reads. A partition that comes whole is joined with all keys that it has here. It is called once.
func (in *Inlet) Needs(frame []byte) shard.Needs {
	b := in.book
	for _, whole := range in.checked.whole {
		for n := range in.keys.each(whole.partition, whole.ranges) {
			in.checked.needs.Add(b.shard.Set(), n.database, bytes.Clone(n.key))
		}
	}
	if in.checked.needs == nil {
		return nil
	}
	needs := make(shard.Needs, len(in.checked.needs))
	needs[b.shard.Index] = in.valuesToRead(frame)
	return needs.Clone()
}

// valuesToRead leaves out the needs of keys whose changes do not read them: see direct.go.
func (in *Inlet) valuesToRead(frame []byte) (needs []shard.Need) {
	b, m, all := in.book, &in.message, in.checked.needs[in.book.shard.Index]
	isOnDisk := func(n shard.Need) bool { return b.openHashed(n.Database, n.Key, n.Hash, nil).isOnDisk() }
	if in.level < dotsLevel || len(all) < len(in.checked.keys) || !slices.ContainsFunc(all, isOnDisk) {
		return all
	}
	r := ledger.Reader{Bytes: frame}
	for r.Word(); r.More(); {
		m.read(&r)
		p := b.partitions[m.partition]
		for x := (meeting{Meeting: in.meet(p)}); m.hasKeys() && in.key.read(&r); all = all[1:] {
			k := b.openHashed(in.key.database, in.key.key, in.key.hash, p)
			if in.meetKey(k, &x); m.kind == kindWhole || k.readsValue(&in.key, &x) {
				needs = append(needs, all[0])
			}
		}
	}
	return append(needs, all...)
}

// Halves divides the frame that has passed Check last between two of its messages. They are nil if it has only one.
func (in *Inlet) Halves(frame []byte) (first, second []byte) {
	at := in.checked.middle
	if at == 0 {
		return nil, nil
	}
	return frame[:at], slices.Concat(frame[:tokenBytes], frame[at:])
}

// shallowEntry is the data under a name, or its stub.
func (b *Book) shallowEntry(n named) keyspace.Entry {
	return b.open(n.database, n.key, nil).shallowEntry()
}

func (k *key) shallowEntry() keyspace.Entry { return k.reader.DBAt(k.database).Shallow().Held(k.name) }

func (k *key) isOnDisk() bool {
	if !k.mayReadDisk() {
		return false
	}
	e := k.shallowEntry()
	return e.Exists() && shard.OnDisk(e)
}
