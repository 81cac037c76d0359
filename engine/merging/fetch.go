package merging

import (
	"bytes"

	"hyperkv/shard"
	"hyperkv/shard/keyspace"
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

// Needs are the keys of the frame that has passed Check last, where values may be on disk.
func (in *Inlet) Needs() shard.Needs { return in.checked.needs }

// NeedsOwn says that those are not all yet: a partition that comes whole is joined with all keys that it has here.
// It needs no turn.
func (in *Inlet) NeedsOwn() bool { return len(in.checked.whole) > 0 }

// AddOwnNeeds adds these keys to Needs.
func (in *Inlet) AddOwnNeeds() {
	for _, whole := range in.checked.whole {
		for n := range in.keys.each(whole.partition, whole.ranges) {
			in.checked.needs.Add(in.book.shard.Set(), n.database, bytes.Clone(n.key))
		}
	}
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
