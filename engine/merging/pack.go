package merging

import (
	"encoding/binary"
	"slices"
	"strconv"

	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/ledger"
)

// A note takes a copy of its name and an entry in an index, which is most of its size. Only a sweep and a new link's search need that
// name, and both are done with a note that is stable and has nothing left to collect. So a sweep moves such a note into a pack, where
// it takes 14 bytes under a print of its name. Each partition has a pack for its strings, and each collection one for its members.
//
// A note is in one place only: whoever changes a packed note takes it out. So a sweep that finds its print taken has met another name,
// and leaves the note where it is. A note that is packed has been seen by each site that has the floor.
//
// A pack is some strings in the packsTable, each a ledger.Bucket, under names that lie in the partition:
//
//	{partition's key} │ hash of the collection's key 8, or nothing │ number of the bucket 4
//
// Releases up to 0.6.0 keep these keys without reading them, and so take the values for settled. They cannot replay SETRANGE of a bucket.

// A pack grows by a bucket when one is longer than bucketBytesMax, and shrinks when one has less than bucketBytesMin in use.
const bucketBytesMin, bucketBytesMax = 128, 1024

// A pack is a view of one, valid until the next is opened.
type pack struct {
	*Book
	db      shard.DB
	name    []byte // of the bucket that was last used
	buckets int
}

// packScratch is the memory of a Book's pack.
type packScratch struct{ name, bucket, stored []byte }

// openPack opens the pack that has the head of a key with a hash, or else a member, and returns the print to look for.
func (b *Book) openPack(p *partition, database int, keyHash uint64, member []byte) (pack, ledger.Print) {
	name, print := append(append(append(b.packing.name[:0], '{'), partitionKeys()[p.number]...), '}'), ledger.PrintOf(keyHash)
	if member != nil {
		name, print = binary.LittleEndian.AppendUint64(name, keyHash), ledger.PrintOf(shard.Hash(member))
	}
	b.packing.name = binary.LittleEndian.AppendUint32(name, 0)
	opened := pack{Book: b, db: b.reader.DBAt(tableOf(database, packsTable)), name: b.packing.name}
	_, first := opened.bucket(0)
	opened.buckets = first.Buckets()
	return opened, print
}

// bucket turns to one, which may be absent. It is borrowed until a bucket changes.
func (p *pack) bucket(number int) (keyspace.Entry, ledger.Bucket) {
	binary.LittleEndian.PutUint32(p.name[len(p.name)-4:], uint32(number))
	e := p.db.Held(p.name)
	if !e.Exists() {
		return e, nil
	}
	return e, e.Bytes()
}

var wordSetRange = []byte("SETRANGE")

// write overwrites or extends the bucket that was last turned to.
func (p *pack) write(e keyspace.Entry, at int, bytes []byte) {
	copy(p.db.Resize(p.name, e, max(e.StringLen(), at+len(bytes)))[at:], bytes)
	var digits [keyspace.IntTextBytes]byte
	p.shard.Note(p.db.Number, wordSetRange, p.name, strconv.AppendInt(digits[:0], int64(at), 10), bytes)
}

// refill gives a bucket those entries of some buckets that belong there, and nothing that is free.
func (p *pack) refill(number int, from ...int) {
	filled := ledger.AppendBucket(p.packing.bucket[:0], p.buckets)
	for _, other := range from {
		_, bucket := p.bucket(other)
		for _, entry := range bucket.Entries {
			if entry.Print() != 0 && entry.Print().BucketIn(p.buckets) == number {
				filled = append(filled, entry...)
			}
		}
	}
	p.packing.bucket = filled
	if e, _ := p.bucket(number); len(filled) > ledger.BucketHeaderBytes || number == 0 && p.buckets > 1 {
		p.db.SetBytes(p.name, filled, 0)
		p.shard.Note(p.db.Number, wordSet, p.name, filled)
	} else if e.Exists() {
		p.db.Delete(p.name, e)
		p.shard.Note(p.db.Number, wordDel, p.name)
	}
}

// resize adds a bucket, or removes the last.
func (p *pack) resize(by int) {
	last := p.buckets - 1 + max(by, 0)
	buddy := ledger.Buddy(last)
	if p.buckets += by; by > 0 {
		p.refill(last, buddy)
		p.refill(buddy, buddy)
	} else {
		p.refill(buddy, buddy, last)
		p.refill(last)
	}
	if buddy != 0 {
		e, _ := p.bucket(0)
		p.write(e, 0, ledger.AppendBucket(p.packing.bucket[:0], p.buckets))
	}
}

// add reports false if the print is taken.
func (p *pack) add(print ledger.Print, stored []byte) bool {
	e, bucket := p.bucket(print.BucketIn(p.buckets))
	added := []byte(ledger.AppendEntry(p.packing.bucket[:0], print, stored))
	p.packing.bucket = added
	at := max(len(bucket), ledger.BucketHeaderBytes)
	for offset, entry := range bucket.Entries {
		if entry.Print() == print {
			return false
		} else if entry.Print() == 0 && len(entry) == len(added) && entry[0]&1 == added[0]&1 {
			at = offset
		}
	}
	if p.write(e, at, added); at > bucketBytesMax {
		p.resize(1)
	}
	return true
}

func (p *pack) remove(print ledger.Print) {
	number := print.BucketIn(p.buckets)
	e, bucket := p.bucket(number)
	at, removed := bucket.Find(print)
	if removed == nil {
		return
	}
	used := -len(removed)
	for _, entry := range bucket.Entries {
		if entry.Print() != 0 {
			used += len(entry)
		}
	}
	freed, isSparse := removed.Freed(), 4*used < 3*len(bucket)
	if p.write(e, at, freed[:]); isSparse {
		p.refill(number, number)
	}
	if used < bucketBytesMin && p.buckets > 1 {
		p.resize(-1)
	}
}

// levelNotesMin is for how many notes of a shard a cluster rises to dotsLevel, and so can no longer go back to a release without packs.
const levelNotesMin = 1 << 16

// mayPack is false while notes are going to be settled.
func (b *Book) mayPack() bool {
	return !b.settles && (b.engine.HasLevel(dotsLevel) || b.sweeps.last.kept+b.sweeps.written >= levelNotesMin && b.engine.CheckLevel(dotsLevel) == nil)
}

// isPackable reports whether a note that is stable and trimmed needs no name any more. A removal of the key has to find counters,
// a sweep a deadline without a value, and documents and later types their members.
func (n *noted) isPackable() bool {
	place := &n.head.Text
	if n.member != nil {
		if place = &n.place; kindOf(n.member).Type().Level >= documentLevel {
			return false
		}
	}
	return len(place.Runs) == 0 && ledger.Any(place.Writes, ledger.Shown)
}

// pack moves a packable note, and reports whether it could. The caller removes the note.
func (b *Book) pack(p *partition, n *noted) bool {
	if n.member == nil {
		for i := range n.head.Deadline.Writes {
			if w := &n.head.Deadline.Writes[i]; w.Superseded() > 1 { // by now it only matters that there was one
				w.Value = ledger.AppendRenewal(nil, 1, w.FirstDeadline())
			}
		}
		b.packing.stored = n.head.Store(b.packing.stored[:0])
	} else {
		b.packing.stored = n.place.Store(b.packing.stored[:0])
	}
	if len(b.packing.stored) > ledger.PackedBytesMax {
		return false
	}
	into, print := b.openPack(p, n.database, shard.Hash(n.key), n.member)
	return into.add(print, b.packing.stored)
}

// packed returns the stored form of a member, or of the head if there is no name, kept. It is nil unless that is packed.
func (k *key) packed(member []byte) []byte {
	p, print := k.openPack(k.partition, k.database, k.reader.FirstHash, member)
	_, bucket := p.bucket(print.BucketIn(p.buckets))
	if _, entry := bucket.Find(print); entry != nil {
		return k.keep(entry.Stored())
	}
	return nil
}

// unpack removes that.
func (k *key) unpack(member []byte) {
	p, print := k.openPack(k.partition, k.database, k.reader.FirstHash, member)
	p.remove(print)
}

// eachPacked visits the stored forms of all packed members, which are borrowed.
func (k *key) eachPacked(visit func(stored []byte)) {
	p, _ := k.openPack(k.partition, k.database, k.reader.FirstHash, []byte{})
	for number := range p.buckets {
		_, bucket := p.bucket(number)
		for _, entry := range bucket.Entries {
			if entry.Print() != 0 {
				visit(entry.Stored())
			}
		}
	}
}

// dropPack removes all packed members.
func (k *key) dropPack() {
	p, _ := k.openPack(k.partition, k.database, k.reader.FirstHash, []byte{})
	var names [][]byte
	for number := range p.buckets {
		if e, _ := p.bucket(number); e.Exists() {
			p.db.Delete(p.name, e)
			names = append(names, k.keep(p.name))
		}
	}
	for some := range slices.Chunk(names, batchMembers) {
		k.shard.Note(p.db.Number, append([][]byte{wordDel}, some...)...)
	}
}
