package object

import (
	"bytes"
	"encoding/binary"
	"math"
	"sort"

	"hyperkv/shard/ds"
)

// A stream remembers, for each producer, the idempotent IDs (IIDs) of the producer's latest entries, so that a repeated
// XADD adds nothing. The tree of the annex has one leaf for each record, and two kinds of records:
//
//	kind        key                      leaf
//	producer    0 │ hash of the name     queue 8 │ length of the name 4 │ name │ fingerprint 2, fingerprint 2, …
//	IID         queue │ serial           entry ID 16 │ IID
//
// A queue is a serial as well, and so above 0. Producers with equal hashes are in the order of their names.
//
// Invariant: a producer has at least one IID, and one fingerprint for each, in the order of the queue: from the oldest
// to the newest. An IID is found by scanning the fingerprints, which is quicker than an index up to the largest limit.
//
// An IID expires when its entry's ID is older than the duration. Readers skip expired IIDs, and Remember sweeps them.
//
// This layout is on disk as well: see stored.go before changing it.
const (
	producerRecords = 0

	producerNameLengthAt = 8
	producerNameAt       = 12
	fingerprintBytes     = 2
)

// Each sweepInterval-th IID starts a sweep, which takes up to sweepSteps steps: one for each producer that it visits
// and each IID that it removes. So sweeps remove expired IIDs faster than new IIDs come.
const (
	sweepInterval = 16
	sweepSteps    = 4 * sweepInterval
)

// A producerRecord and an iidRecord are leaves, borrowed until the next change.
type (
	producerRecord []byte
	iidRecord      []byte
)

func (r producerRecord) queue() uint64        { return binary.LittleEndian.Uint64(r) }
func (r producerRecord) name() []byte         { return r[producerNameAt:r.fingerprintsAt()] }
func (r producerRecord) fingerprints() []byte { return r[r.fingerprintsAt():] }
func (r producerRecord) count() int           { return len(r.fingerprints()) / fingerprintBytes }

func (r producerRecord) fingerprintsAt() int {
	return producerNameAt + int(binary.LittleEndian.Uint32(r[producerNameLengthAt:]))
}

func (r iidRecord) entry() StreamID { return readID(r) }
func (r iidRecord) iid() []byte     { return r[idBytes:] }

func fingerprint(iid []byte) uint16 { return uint16(ds.Hash(iid)) }

// IdempotencyLimits say how long a stream remembers IIDs, and how many for each producer.
type IdempotencyLimits struct{ DurationSeconds, Size int64 }

// Limits returns the stream's own limits; set is false if the stream has none.
func (a *StreamAnnex) Limits() (l IdempotencyLimits, set bool) {
	l = IdempotencyLimits{int64(a.get(annexDuration)), int64(a.get(annexSize))}
	return l, l.DurationSeconds != 0
}

// SetLimits gives the stream limits of its own, both above 0, and forgets all IIDs.
func (a *StreamAnnex) SetLimits(l IdempotencyLimits) {
	a.set(annexDuration, uint64(l.DurationSeconds))
	a.set(annexSize, uint64(l.Size))
	if a.records.Len() == 0 {
		return
	}
	// Severing a.records itself would move the StreamView of every XADD to the heap.
	groups := &a.stream.groups
	records := groups.load(groups.Leaf(a.ref)[groupPendingAt:])
	gone, _ := records.Sever(0, records.Len())
	a.records = records
	a.save()
	leave(a.stream.home, gone...)
}

// Counts returns how many IIDs the stream has ever recorded, and how many duplicates it has refused.
func (a *StreamAnnex) Counts() (added, duplicates int64) {
	return int64(a.get(annexAdded)), int64(a.get(annexDuplicates))
}

// SetCounts changes what Counts returns.
func (a *StreamAnnex) SetCounts(added, duplicates int64) {
	a.set(annexAdded, uint64(added))
	a.set(annexDuplicates, uint64(duplicates))
}

// CountDuplicate adds one to the duplicates of Counts.
func (a *StreamAnnex) CountDuplicate() { a.increment(annexDuplicates) }

// increment stops at the largest count, which a payload may bring.
func (a *StreamAnnex) increment(f annexField) { a.set(f, min(a.get(f), math.MaxInt64-1)+1) }

// Expired reports whether the IID of an entry has expired at a time in Unix milliseconds.
func (a *StreamAnnex) Expired(entry StreamID, now int64) bool {
	oldest := now - 1000*int64(a.get(annexDuration))
	return oldest >= 0 && entry.Ms <= uint64(oldest)
}

// Find returns the entry that a producer has added under an IID, even if the IID has expired.
func (a *StreamAnnex) Find(producer, iid []byte) (entry StreamID, found bool) {
	owner, found := a.seekProducer(producer)
	if !found {
		return entry, false
	}
	p := a.producerAt(&owner)
	position := a.position(p, iid)
	if position < 0 {
		return entry, false
	}
	c := a.seekIID(p, position)
	return a.iidAt(&c).entry(), true
}

// Remember records the entry of a producer's IID, in place of any other entry. A producer that has too many IIDs then
// loses its oldest. The stream must have limits. now is the time by which other IIDs are swept, 0 for no sweep.
func (a *StreamAnnex) Remember(producer, iid []byte, entry StreamID, now int64) {
	a.increment(annexAdded)
	owner, found := a.seekProducer(producer)
	if !found {
		a.addProducer(&owner, producer)
		owner, _ = a.seekProducer(producer)
	}
	p := a.producerAt(&owner)
	queue := p.queue()
	position := a.position(p, iid) // of the IID that goes
	if position < 0 && p.count() > 0 && uint64(p.count()) >= a.get(annexSize) {
		position = 0
	}
	if position >= 0 {
		lost, fingerprints := a.seekIID(p, position), p.fingerprints()
		copy(fingerprints[position*fingerprintBytes:], fingerprints[(position+1)*fingerprintBytes:])
		binary.LittleEndian.PutUint16(fingerprints[len(fingerprints)-fingerprintBytes:], fingerprint(iid))
		owner.Set(owner.Leaf(), owner.Key(), 1)
		a.remove(&lost)
	} else {
		binary.LittleEndian.PutUint16(a.splice(&owner, len(p), 0, fingerprintBytes), fingerprint(iid))
	}
	a.enqueue(queue, iid, entry)
	if now > 0 && a.get(annexAdded)%sweepInterval == 0 {
		a.sweep(now)
	}
	a.save()
}

// sweep removes expired IIDs, and the producers that are left without any. It goes on where the last sweep stopped.
func (a *StreamAnnex) sweep(now int64) {
	hash := a.get(annexSweep)
	for steps := sweepSteps; steps > 0; steps-- {
		owner, found := a.seekFrom(Key{producerRecords, hash})
		if !found {
			hash = 0
			break
		}
		hash = owner.Key().Lo
		p := a.producerAt(&owner)
		oldest := a.seekIID(p, 0)
		if !a.Expired(a.iidAt(&oldest).entry(), now) {
			hash++
			continue
		}
		last := p.count() == 1
		a.splice(&owner, p.fingerprintsAt(), fingerprintBytes, 0)
		if a.remove(&oldest); last {
			owner, _ = a.seekFrom(Key{producerRecords, hash})
			a.remove(&owner)
		}
	}
	a.set(annexSweep, hash)
}

// Tracked counts the IIDs that have not expired, and the producers that have such IIDs. It takes a search for each
// producer. A producer's IIDs are taken to expire from the oldest on, which only XIDMPRECORD of an old entry upsets.
func (a *StreamAnnex) Tracked(now int64) (producers, iids int64) {
	for owner, more := a.seekFrom(Key{Hi: producerRecords}); more; more = nextWithin(&owner, producerRecords) {
		p := a.producerAt(&owner)
		live := p.count()
		if oldest := a.seekIID(p, 0); a.Expired(a.iidAt(&oldest).entry(), now) {
			second := oldest.Rank() + 1
			live -= 1 + sort.Search(live-1, func(i int) bool {
				c, _ := a.records.AtRank(second + i)
				return !a.Expired(a.iidAt(&c).entry(), now)
			})
		}
		if live > 0 {
			producers, iids = producers+1, iids+int64(live)
		}
	}
	return producers, iids
}

// EachIID calls f with the IIDs of one producer after the other, each producer's from the oldest, until f returns
// false. It shows expired IIDs too. The names are borrowed until f returns.
func (a *StreamAnnex) EachIID(f func(producer, iid []byte, entry StreamID) bool) {
	for owner, more := a.seekFrom(Key{Hi: producerRecords}); more; more = nextWithin(&owner, producerRecords) {
		queue := a.producerAt(&owner).queue()
		for c, more := a.seekFrom(Key{Hi: queue}); more; more = nextWithin(&c, queue) {
			if r := a.iidAt(&c); !f(a.producerAt(&owner).name(), r.iid(), r.entry()) {
				return
			}
		}
	}
}

func producerKey(name []byte) Key { return Key{producerRecords, ds.Hash(name)} }

func (a *StreamAnnex) producerAt(c *Cursor) producerRecord { return a.records.Leaf(c.Leaf()) }
func (a *StreamAnnex) iidAt(c *Cursor) iidRecord           { return a.records.Leaf(c.Leaf()) }

// nextWithin moves the cursor to the next record, and reports whether that record's key has the same Hi.
func nextWithin(c *Cursor, hi uint64) bool { return c.Next() && c.Key().Hi == hi }

// seekProducer returns the cursor of a producer, or else of the record beside which the producer belongs.
func (a *StreamAnnex) seekProducer(name []byte) (c Cursor, found bool) {
	t, key := &a.records, producerKey(name)
	if t.depth == 0 {
		return c, false
	}
	c = t.Seek(key, func(leaf ds.Ref) int { return compareBytes(producerRecord(t.Leaf(leaf)).name(), name) })
	return c, c.Key() == key && string(a.producerAt(&c).name()) == string(name)
}

// seekIID returns the cursor of the IID at a position of a producer's queue.
func (a *StreamAnnex) seekIID(p producerRecord, position int) (c Cursor) {
	if c, _ = a.seekFrom(Key{Hi: p.queue()}); position > 0 {
		c, _ = a.records.AtRank(c.Rank() + position)
	}
	return c
}

// position returns where an IID is in a producer's queue, or -1.
func (a *StreamAnnex) position(p producerRecord, iid []byte) int {
	fingerprints, wanted := p.fingerprints(), fingerprint(iid)
	for at := 0; ; at++ {
		skipped := bytes.IndexByte(fingerprints[at:], byte(wanted))
		if skipped < 0 {
			return -1
		}
		if at += skipped; at%fingerprintBytes != 0 || binary.LittleEndian.Uint16(fingerprints[at:]) != wanted {
			continue
		}
		if c := a.seekIID(p, at/fingerprintBytes); string(a.iidAt(&c).iid()) == string(iid) {
			return at / fingerprintBytes
		}
	}
}

// seekFrom returns the cursor of the first record from a key on, among the records whose keys have the same Hi.
func (a *StreamAnnex) seekFrom(key Key) (c Cursor, found bool) {
	if a.records.depth == 0 {
		return c, false
	}
	c = a.records.Seek(key, func(ds.Ref) int { return 1 })
	if c.Key().Less(key) && !c.Next() {
		return c, false
	}
	return c, c.Key().Hi == key.Hi
}

// addProducer adds a producer without IIDs at the cursor that seekProducer has returned.
func (a *StreamAnnex) addProducer(c *Cursor, name []byte) {
	t, key := &a.records, producerKey(name)
	before := t.depth > 0 && (key.Less(c.Key()) || key == c.Key() && compareBytes(a.producerAt(c).name(), name) > 0)
	queue := a.nextSerial()
	ref := t.NewLeaf(producerNameAt+len(name), fingerprintBytes)
	leaf := t.Leaf(ref)
	binary.LittleEndian.PutUint64(leaf, queue)
	binary.LittleEndian.PutUint32(leaf[producerNameLengthAt:], uint32(len(name)))
	copy(leaf[producerNameAt:], name)
	insertLeaf(t, c, ref, key, before)
}

// enqueue adds an IID at the end of a producer's queue.
func (a *StreamAnnex) enqueue(queue uint64, iid []byte, entry StreamID) {
	t, key := &a.records, Key{queue, a.nextSerial()}
	ref := t.NewLeaf(idBytes+len(iid), 0)
	leaf := t.Leaf(ref)
	writeID(leaf, entry)
	copy(leaf[idBytes:], iid)
	c := t.Seek(key, nil) // the producer, at least, comes before the key
	c.InsertAfter(ref, key, 1)
}

// splice is Tree.Splice for the record at the cursor. Other cursors stay valid.
func (a *StreamAnnex) splice(c *Cursor, at, old, fresh int) []byte {
	ref, place := a.records.Splice(c.Leaf(), at, old, fresh)
	c.Set(ref, c.Key(), 1)
	return place
}

func (a *StreamAnnex) remove(c *Cursor) {
	a.records.FreeLeaf(c.Leaf())
	c.Remove()
}
