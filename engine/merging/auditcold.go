package merging

import (
	"bytes"
	"cmp"
	"sync"

	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// An audit loads no value into the keyspace, where it would push out those that clients use. A key whose value is on
// disk waits in audit.cold until ReadAudited has summed its content, without the turn and in parts if it is long.

// A coldKey is such a key.
type coldKey struct {
	database  int
	partition *partition
	preview   shard.Preview
	content   content
	err       error // of reading the value
}

const (
	// ReadAudited ends when it has read auditReadBytes, and reads up to auditReadersMax short values at a time.
	auditReadBytes  = 1 << 20
	auditReadersMax = 16
)

// sumsFromDisk reports whether the sum of the key's entry needs something that is only on disk.
func (k *key) sumsFromDisk(e keyspace.Entry) bool {
	if !e.Exists() || !shard.OnDisk(e) || k.mayDiffer(e) {
		return false
	}
	return e.IsStub() || e.Type().Layout().Len(k.collection(k.database, e.Type()), k.reader.Limits(), k.reader.Now) <= auditMembersMax
}

func (k *key) coldKeyOf(e keyspace.Entry) coldKey {
	c := coldKey{database: k.database, partition: k.partition, preview: shard.Preview{Stub: shard.StubOf(e)}}
	c.preview.Name, c.preview.Paged = bytes.Clone(k.name), !e.IsStub()
	return c
}

func (c *coldKey) readPreview(set *shard.Set) {
	if !c.preview.Paged {
		c.preview, c.err = set.ReadPreview(c.preview.Stub, auditBytesMax, auditMembersMax)
	}
}

// sumPreview follows readPreview. inParts shows a collection that is too long for a preview.
func (c *coldKey) sumPreview(r *contentReader, bench *shard.Bench, inParts func(visit func(*shard.Collection)) error) {
	visit := func(v *shard.Collection) { c.content = r.ofCollection(v) }
	switch p := &c.preview; {
	case c.err != nil:
	case p.Type == object.String:
		c.content = contentOfText(p.Text)
	case p.Members > 0:
		c.content = content{of: p.Type, sum: uint64(p.Members)}
	case p.Paged:
		c.err = inParts(visit)
	default:
		c.err = p.Show(bench, visit)
	}
}

// contentNow reads the content of a value on disk while the shard waits.
func (k *key) contentNow(e keyspace.Entry, bench *shard.Bench) content {
	c := k.coldKeyOf(e)
	k.shard.ReadNow(k.name, func() error {
		c.readPreview(k.shard.Set())
		c.sumPreview(k.contentReader(), bench, func(visit func(*shard.Collection)) error { return k.shard.ShowInPartsNow(bench, e, visit) })
		return c.err
	})
	return c.content
}

// AuditAwaitsDisk reports whether ReadAudited has to come before the next step of Audit.
func (b *Book) AuditAwaitsDisk() bool { return len(b.audit.cold) > 0 && b.audit.read == 0 }

// ReadAudited reads some of the values that Audit has met on disk. The caller holds no turn, and is the goroutine that calls Audit.
func (b *Book) ReadAudited() { b.audit.readCold(b.shard) }

func (a *audit) readCold(s *shard.Shard) {
	set, first := s.Set(), a.read
	set.LongAhead()
	var reading sync.WaitGroup
	readers := make(chan struct{}, auditReadersMax)
	for readBytes := 0; a.read < len(a.cold) && readBytes < auditReadBytes; a.read++ {
		c := &a.cold[a.read]
		if !c.preview.Parted {
			readBytes += c.preview.Bytes
			readers <- struct{}{}
			reading.Go(func() {
				c.readPreview(set)
				<-readers
			})
		} else if c.readPreview(set); c.preview.Paged { // how much it takes is known only afterwards
			readBytes = auditReadBytes
		} else {
			readBytes += c.preview.ReadBytes
		}
	}
	reading.Wait()
	var bench shard.Bench
	defer bench.Close()
	for i := first; i < a.read; i++ {
		c := &a.cold[i]
		c.sumPreview(a.coldReader, &bench, func(visit func(*shard.Collection)) error {
			return s.ShowInParts(&bench, c.database, c.preview.Name, visit)
		})
	}
}

// sumCold adds the keys that were read to the sums of their partitions, where those are not nil.
func (a *audit) sumCold(b *Book, sumOf func(*partition) *runningSum) {
	for _, c := range a.cold[:a.read] {
		all := sumOf(c.partition)
		if all == nil {
			continue
		}
		k := b.open(c.database, c.preview.Name, c.partition)
		switch e := k.shallowEntry(); {
		case !k.sumsFromDisk(e) || c.err == nil && c.content.of != e.Type(): // it has been loaded or replaced meanwhile
			a.sumKey(k, all)
		case c.err == nil:
			all.add(e.Type(), k.sumWith(e, c.content))
		default:
			if all.err = cmp.Or(all.err, c.err); isCorrupt(c.err) {
				k.seekCopy(c.err)
			}
		}
	}
	clear(a.cold[:a.read])
	a.cold, a.read = a.cold[a.read:], 0
}
