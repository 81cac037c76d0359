package merging

import (
	"errors"

	"hyperkv/shard"
)

// A Digester computes Book.Digest in steps, between which commands run. Keys that change meanwhile count in one of their states, or
// not at all. It belongs to one goroutine.
type Digester struct {
	book       *Book
	partitions PartitionSet
	audit      audit
	sum        runningSum
	// met are the hashes of the last keys, in two generations. A walk repeats only keys from near its cursor.
	met [2]map[uint64]struct{}
}

// metKeysMax bounds a generation. It is many times the keys of one segment of an index.
const metKeysMax = 16 << 10

var errBookEnded = errors.New("the shard's leader or its slots have changed: try again")

// NewDigester needs the turn.
func (b *Book) NewDigester(partitions PartitionSet) *Digester {
	return &Digester{book: b, partitions: partitions, audit: audit{walk: new(dataWalk)}, met: [2]map[uint64]struct{}{{}, {}}}
}

// Step needs the turn. While there is more, Read and Step have to follow.
func (d *Digester) Step() (more bool, err error) {
	b, a := d.book, &d.audit
	b.sumsJournals, b.sumsAsOlder = true, b.hasOlderPeer()
	defer func() { b.sumsJournals, b.sumsAsOlder = false, false }()
	switch {
	case b.shard.Scribe() != shard.Scribe(b):
		return false, errBookEnded
	case len(a.cold) > 0:
		a.sumCold(b, func(*partition) *runningSum { return &d.sum })
		return d.sum.err == nil, d.sum.err
	}
	return a.walk.step(b, func(p *partition, database int, key []byte) {
		if d.partitions.Has(p.number) && d.isNew(database, key) {
			a.sumKey(b.open(database, key, p), &d.sum)
		}
	}), nil
}

// Read reads values from disk for the next Step. It needs no turn.
func (d *Digester) Read() {
	if len(d.audit.cold) > 0 {
		d.audit.readCold(d.book.shard)
	}
}

// Sum is the digest, after the last Step.
func (d *Digester) Sum() uint64 { return d.sum.sum }

func (d *Digester) isNew(database int, key []byte) bool {
	hash := mix(shard.Hash(key), uint64(database))
	for _, generation := range d.met {
		if _, met := generation[hash]; met {
			return false
		}
	}
	if len(d.met[0]) == metKeysMax {
		clear(d.met[1])
		d.met[0], d.met[1] = d.met[1], d.met[0]
	}
	d.met[0][hash] = struct{}{}
	return true
}
