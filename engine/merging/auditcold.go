package merging

import (
	"bytes"
	"cmp"
	"errors"
	"sync"

	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// An audit loads no value into the keyspace, where it would push out those that clients use. A key whose value is on
// disk waits in audit.cold until ReadAudited has read what its sum needs, without the turn.

// A coldKey is such a key.
type coldKey struct {
	database  int
	partition *partition
	stub      shard.Stub
	preview   shard.Preview
	err       error // of reading the preview
}

const (
	// ReadAudited ends when it has read auditReadBytes, and reads up to auditReadersMax short values at a time.
	auditReadBytes  = 1 << 20
	auditReadersMax = 16
)

func (a *audit) postpone(k *key, stub keyspace.Entry) {
	c := coldKey{database: k.database, partition: k.partition, stub: shard.StubOf(stub)}
	c.stub.Name = bytes.Clone(k.name)
	a.cold = append(a.cold, c)
}

var errPaged = errors.New("the value is paged")

// needsLeaves reports whether the sum of a value in memory needs leaves that are only on disk.
func (k *key) needsLeaves(e keyspace.Entry) bool {
	return isPaged(e) && e.Type().Layout().Len(k.collection(k.database, e.Type()), k.reader.Limits(), k.reader.Now) <= auditMembersMax
}

// notePaged is sumKey for such a value. The audit leaves its partition without a digest.
func (a *audit) notePaged(k *key, sum *runningSum) {
	if a.loadsPaged {
		a.paged = append(a.paged, named{database: k.database, key: bytes.Clone(k.name)})
	} else {
		sum.err = errPaged
	}
}

// ReadAudited reads some of the values that Audit has added to its needs, for the next call of Audit. It needs no turn,
// and belongs to the goroutine that calls Audit.
func (b *Book) ReadAudited() { b.audit.readCold(b.shard.Set()) }

func (a *audit) readCold(set *shard.Set) {
	set.LongAhead()
	var reading sync.WaitGroup
	defer reading.Wait()
	readers := make(chan struct{}, auditReadersMax)
	for readBytes := 0; a.read < len(a.cold) && readBytes < auditReadBytes; a.read++ {
		c := &a.cold[a.read]
		read := func() { c.preview, c.err = set.ReadPreview(c.stub, auditBytesMax, auditMembersMax) }
		if c.stub.Parted { // how much it takes is known only afterwards
			read()
			readBytes += c.preview.ReadBytes
			continue
		}
		readBytes += c.stub.Bytes
		readers <- struct{}{}
		reading.Go(func() {
			read()
			<-readers
		})
	}
}

// auditCold is the step of an audit that has cold keys. It sums those that were read. If there are none it asks for
// them in needs, or without needs reads them under the turn.
func (b *Book) auditCold(needs *shard.Needs) {
	a := &b.audit
	switch {
	case a.read > 0:
	case needs == nil:
		b.ReadAudited()
	default:
		for _, c := range a.cold {
			needs.Add(b.shard.Set(), c.database, c.stub.Name)
		}
		return
	}
	a.sumCold(b, (*partition).auditedSum)
}

// sumCold adds the keys that were read to the sums of their partitions, where those are not nil.
func (a *audit) sumCold(b *Book, sumOf func(*partition) *runningSum) {
	var bench shard.Bench
	defer bench.Close()
	for i := range a.cold[:a.read] {
		c := &a.cold[i]
		all := sumOf(c.partition)
		if all == nil {
			continue
		}
		k := b.open(c.database, c.stub.Name, c.partition)
		var sum uint64
		e := k.shallowEntry()
		switch {
		case k.needsLeaves(e):
			a.notePaged(k, all)
			continue
		case !e.Exists() || !e.IsStub():
			sum, c.err = k.sumOf(e, nil), nil
		case c.err == nil && c.preview.Type == e.Type(): // or else the key has been replaced meanwhile
			sum, c.err = k.sumPreview(e, &c.preview, &bench)
		}
		if isCorrupt(c.err) {
			k.seekCopy(c.err)
		}
		all.add(typeOf(e), sum)
		all.err = cmp.Or(all.err, c.err)
	}
	clear(a.cold[:a.read])
	a.cold, a.read = a.cold[a.read:], 0
}

// sumPreview is sumOf for a stub whose preview was read.
func (k *key) sumPreview(stub keyspace.Entry, p *shard.Preview, bench *shard.Bench) (sum uint64, err error) {
	switch sum = k.sumOfRecord(stub); {
	case p.Type == object.String:
		return sumText(sum, stub.StringLen(), p.Text), nil
	case p.Members > 0:
		return mix(sum, uint64(p.Members)), nil
	}
	err = k.showPreview(p, bench, func() { sum = k.sumMembers(sum, p.Type) })
	return sum, err
}

// showPreview lets the preview of a collection stand in for the key's data during a call.
func (k *key) showPreview(p *shard.Preview, bench *shard.Bench, read func()) error {
	return p.Show(bench, func(v *shard.Collection) {
		k.benched = v
		defer func() { k.benched = nil }()
		read()
	})
}
