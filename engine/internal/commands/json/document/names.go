package document

import (
	"encoding/binary"
	"sort"

	"hyperkv/internal/invariant"
	"hyperkv/internal/json/packed"
	"hyperkv/shard/ds"
	"hyperkv/shard/object"
)

// The tree of names says in which chunk a member of a large object is. An entry is the two words of an object.Key:
//
//	container 48 │ hash of the name 32 │ sequence of the chunk 48      in bits
//
// A leaf is a sorted run of entries, and its key is its first entry. Equal entries may occur.
const (
	entryBytes   = 16
	sequenceBits = 48
	sequenceMask = 1<<sequenceBits - 1

	entriesMax    = 31 // with its header, a full leaf fits a slot of 512 bytes
	entriesLow    = entriesMax / 4
	entriesMerged = entriesMax * 3 / 4
)

// entryOf returns the entry of a name in the chunk with a key.
func entryOf(chunk object.Key, name []byte) object.Key {
	hash := uint64(uint32(ds.Hash(name)))
	return object.Key{Hi: chunk.Hi<<16 | hash>>16, Lo: hash<<sequenceBits | chunk.Lo}
}

func entryAt(leaf []byte, i int) object.Key {
	return object.Key{Hi: binary.LittleEndian.Uint64(leaf[i*entryBytes:]), Lo: binary.LittleEndian.Uint64(leaf[i*entryBytes+8:])}
}

// lowerBound returns the position of the first entry of a leaf that is not below e.
func lowerBound(leaf []byte, e object.Key) int {
	return sort.Search(len(leaf)/entryBytes, func(i int) bool { return !entryAt(leaf, i).Less(e) })
}

// prefetch asks for a leaf at once, which a search would wait for line by line (BenchmarkLargeObject in package jsonpath).
func (d *Document) prefetch(c *object.Cursor, bytes int) {
	ds.Prefetch(d.home.Nodes().At(c.Leaf()), bytes)
}

func (d *Document) findMember(container uint64, name []byte, ranked bool) (member packed.Value, rank int, found bool) {
	sought := entryOf(object.Key{Hi: container}, name)
	for c := d.names.Seek(sought, nil); c.Valid(); c.Next() {
		d.prefetch(&c, c.Count()*entryBytes)
		leaf := d.names.Leaf(c.Leaf())
		for i := lowerBound(leaf, sought); i < c.Count(); i++ {
			e := entryAt(leaf, i)
			if e.Hi != sought.Hi || e.Lo&^sequenceMask != sought.Lo {
				return member, 0, false
			}
			at := d.chunks.Seek(object.Key{Hi: container, Lo: e.Lo & sequenceMask}, nil)
			d.prefetch(&at, chunkBytesMax)
			if member, rank, found = d.chunk(&at).Member(name); found && ranked {
				return member, at.Rank() - d.rankOf(container) + rank, true
			} else if found {
				return member, 0, true
			}
		}
	}
	return member, 0, false
}

func (d *Document) addNames(chunk packed.Value, key object.Key) {
	for items := chunk.Items(); items.More(); {
		name, _ := items.Next()
		d.addName(key, name)
	}
}

func (d *Document) moveNames(chunk packed.Value, from, to object.Key) {
	for items := chunk.Items(); items.More(); {
		name, _ := items.Next()
		d.removeName(from, name)
		d.addName(to, name)
	}
}

func (d *Document) addName(chunk object.Key, name []byte) {
	t, e := &d.names, entryOf(chunk, name)
	put := func(room []byte) {
		binary.LittleEndian.PutUint64(room, e.Hi)
		binary.LittleEndian.PutUint64(room[8:], e.Lo)
	}
	if t.Len() == 0 {
		leaf := t.NewLeaf(entryBytes, 0)
		put(t.Leaf(leaf))
		t.Append(leaf, e, 1)
		return
	}
	c := t.Seek(e, nil)
	if c.Count() >= entriesMax {
		d.splitNames(&c)
		c = t.Seek(e, nil)
	}
	leaf, room := t.Splice(c.Leaf(), lowerBound(t.Leaf(c.Leaf()), e)*entryBytes, 0, entryBytes)
	put(room)
	c.Set(leaf, entryAt(t.Leaf(leaf), 0), c.Count()+1)
}

func (d *Document) splitNames(c *object.Cursor) {
	t, kept := &d.names, c.Count()/2
	moved := c.Count() - kept
	right := t.NewLeaf(moved*entryBytes, 0)
	copy(t.Leaf(right), t.Leaf(c.Leaf())[kept*entryBytes:])
	left, _ := t.Splice(c.Leaf(), kept*entryBytes, moved*entryBytes, 0)
	c.Set(left, c.Key(), kept)
	c.InsertAfter(right, entryAt(t.Leaf(right), 0), moved)
}

func (d *Document) removeName(chunk object.Key, name []byte) {
	e := entryOf(chunk, name)
	c := d.names.Seek(e, nil)
	leaf := d.names.Leaf(c.Leaf())
	i := lowerBound(leaf, e)
	invariant.Assert(i < c.Count() && entryAt(leaf, i) == e, "a member of a document is not in the tree of names")
	d.removeEntries(&c, i, 1)
}

// removeNames removes all entries of a container.
func (d *Document) removeNames(container uint64) {
	low, high := object.Key{Hi: container << 16}, object.Key{Hi: (container + 1) << 16}
	for c := d.names.Seek(high, nil); c.Valid(); c = d.names.Seek(high, nil) {
		leaf := d.names.Leaf(c.Leaf())
		from, to := lowerBound(leaf, low), lowerBound(leaf, high)
		if from == to {
			return
		}
		d.removeEntries(&c, from, to-from)
	}
}

// removeEntries takes entries out of the cursor's leaf, which is merged with the next if little is left.
func (d *Document) removeEntries(c *object.Cursor, from, count int) {
	t := &d.names
	if count == c.Count() {
		t.FreeLeaf(c.Leaf())
		c.Remove()
		return
	}
	leaf, _ := t.Splice(c.Leaf(), from*entryBytes, count*entryBytes, 0)
	c.Set(leaf, entryAt(t.Leaf(leaf), 0), c.Count()-count)
	if next := *c; c.Count() < entriesLow && next.Next() && c.Count()+next.Count() <= entriesMerged {
		leaf, room := t.Splice(leaf, c.Count()*entryBytes, 0, next.Count()*entryBytes)
		copy(room, t.Leaf(next.Leaf()))
		c.Set(leaf, c.Key(), c.Count()+next.Count())
		t.FreeLeaf(next.Leaf())
		next.Remove()
	}
}
