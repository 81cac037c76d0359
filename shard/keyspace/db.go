package keyspace

import (
	"unsafe"

	"hyperkv/shard/ds"
	"hyperkv/shard/object"
)

// A DB is one numbered database of one shard. Owned by the shard's turn.
type DB struct {
	index     index
	crowd     *index // nil unless hashes collide
	records   ds.Arena
	deadlines deadlines
	members   deadlines // of collections, by their first member to expire
	timed     int       // how many of those are hashes

	nodes   ds.Arena         // what collections keep outside their records
	remains []object.Remains // of deleted collections, for Sweep
	parts   []object.Remains // what others have lost at once, for Sweep as well
	// unsweptBytes is the sum of object.Remains.Bytes in remains and parts.
	unsweptBytes int64

	withheld int // records that only a Text has
	apart    int // nodes that only twins have

	cursor int   // of Compact: which arena is next
	cut    uint8 // the flagCut of records that were made since the last BeginCut

	walk nodeWalk // of TightenNodes
	hand hand     // of Candidates

	tagged    bool
	owner     Owner
	stubs     int
	stubBytes int64 // the sizes of their values
	nameBytes int64 // the lengths of all keys, if tagged

	undo *UndoLog // nil unless what happens may be undone
}

// New returns an empty database, which holds no memory.
func New() *DB { return &DB{members: deadlines{members: true}} }

// Len returns the number of keys.
func (d *DB) Len() int {
	if d.crowd != nil {
		return d.index.count + d.crowd.count
	}
	return d.index.count
}

// Expect says that there will be so many keys, in whatever order they come.
func (d *DB) Expect(keys int) { d.index.expected = max(d.index.expected, keys) }

// Volatile returns the number of keys that have a deadline.
func (d *DB) Volatile() int { return d.deadlines.count }

// Close gives back all memory at once. The DB must not be used afterwards. Safe
// to call from another goroutine when the shard cannot reach the DB any more.
func (d *DB) Close() {
	d.check()
	d.checkNodes()
	d.index.close()
	if d.crowd != nil {
		d.crowd.close()
	}
	d.deadlines.close()
	d.members.close()
	d.nodes.Close()
	d.remains, d.parts, d.unsweptBytes = nil, nil, 0
	d.records.Close()
}

// Find returns the entry of a key; hash is Hash(key).
func (d *DB) Find(hash uint64, key []byte) Entry {
	if e := d.findIn(&d.index, hash, key); e.ref != 0 || d.crowd == nil {
		return e
	}
	return d.findInCrowd(key)
}

// findIn looks for a key in one index.
func (d *DB) findIn(x *index, hash uint64, key []byte) Entry {
	if len(x.directory) == 0 {
		return Entry{}
	}
	s := x.at(hash)
	k := s.bucket(s.home(hash & tagMask))
	pattern := hash & 0xff * everyByte
	for m := k.matchLow(pattern); m != 0; m &= m - 1 {
		if ref := k.refs[lowSlot(m)]; ref != 0 {
			if r := (record{d.records.At(ref)}); r.is(key) {
				return Entry{d, r, ref}
			}
		}
	}
	for m := k.matchHigh(pattern); m != 0; m &= m - 1 {
		if ref := k.refs[highSlot(m)]; ref != 0 {
			if r := (record{d.records.At(ref)}); r.is(key) {
				return Entry{d, r, ref}
			}
		}
	}
	if k.meta&(lentFlag|stashFlag) == 0 {
		return Entry{}
	}
	return d.findAway(s, hash, key)
}

// findAway looks where the keys of a full bucket go.
func (d *DB) findAway(s segment, hash uint64, key []byte) Entry {
	home := s.home(hash & tagMask)
	print := uint8(hash)
	flags := s.bucket(home).meta
	if flags&lentFlag != 0 {
		k := s.bucket(s.after(home))
		for i := slotsPerBucket - k.guests(); i < slotsPerBucket; i++ {
			if k.prints[i] == print {
				if r := (record{d.records.At(k.refs[i])}); r.is(key) {
					return Entry{d, r, k.refs[i]}
				}
			}
		}
	}
	if flags&stashFlag != 0 {
		h := s.header()
		for i, ref := range &h.refs {
			if ref != 0 && h.prints[i] == print {
				if r := (record{d.records.At(ref)}); r.is(key) {
					return Entry{d, r, ref}
				}
			}
		}
	}
	return Entry{}
}

// PrefetchBucket asks for the bucket of a key, the first stage of a burst: the
// cache misses of a burst overlap when they are started together.
func (d *DB) PrefetchBucket(hash uint64) {
	if x := &d.index; len(x.directory) > 0 {
		s := x.at(hash)
		ds.Prefetch(unsafe.Pointer(s.bucket(s.home(hash&tagMask))), 1)
	}
}

// recordNearBytes is how far into a record a burst asks for memory: a small one
// lies in two cache lines more often than in one.
const recordNearBytes = 48

// likelyRecord is the first record with the fingerprint of a hash, at home or as a guest of the next bucket; 0 if there is none.
func (s segment) likelyRecord(hash uint64) ds.Ref {
	home := s.home(hash & tagMask)
	k, pattern := s.bucket(home), hash&0xff*everyByte
	if m := k.matchLow(pattern); m != 0 {
		return k.refs[lowSlot(m)]
	}
	if m := k.matchHigh(pattern); m != 0 {
		return k.refs[highSlot(m)]
	}
	if k.meta&lentFlag != 0 {
		next := s.bucket(s.after(home))
		for i := slotsPerBucket - next.guests(); i < slotsPerBucket; i++ {
			if next.prints[i] == uint8(hash) {
				return next.refs[i]
			}
		}
	}
	return 0
}

// PrefetchRecord asks for the record that Find would most likely look at, the
// second stage of a burst, and says whether there is one.
func (d *DB) PrefetchRecord(hash uint64) bool {
	x := &d.index
	if len(x.directory) == 0 {
		return false
	}
	s := x.at(hash)
	ref := s.likelyRecord(hash)
	if ref == 0 {
		ds.Prefetch(ds.Pointer(s.address()), 1) // the header counts a new key
		return false
	}
	at := d.records.At(ref)
	ds.Prefetch(at, 1)
	ds.Prefetch(unsafe.Add(at, recordNearBytes), 1)
	return true
}
