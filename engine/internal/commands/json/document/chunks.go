package document

import (
	"hyperkv/internal/json/packed"
	"hyperkv/internal/longcopy"
	"hyperkv/shard/ds"
	"hyperkv/shard/object"
)

// These sizes of content guide what is written. A reader depends on none of them.
const (
	// containerBytesMax is the largest container that stays packed inside a chunk.
	containerBytesMax = 4 << 10
	// chunkBytesMax bounds a chunk of several items. With its headers it fits a slot of 1 KiB.
	chunkBytesMax = 1012
	// A chunk that shrinks below chunkBytesLow is merged with a neighbour, if both have no more than chunkBytesMerged.
	chunkBytesLow    = chunkBytesMax / 4
	chunkBytesMerged = chunkBytesMax * 3 / 4
)

// firstKey is the key of the first chunk of a new container.
func firstKey(container uint64) object.Key { return object.Key{Hi: container, Lo: 1} }

func (d *Document) chunk(c *object.Cursor) packed.Value { return packed.Of(d.chunks.Leaf(c.Leaf())) }

// rankOf returns how many items the containers with lower numbers have.
func (d *Document) rankOf(container uint64) int {
	c := d.chunks.Seek(object.Key{Hi: container}, nil)
	if !c.Valid() || c.Key().Hi >= container {
		return 0
	}
	return c.Rank() + c.Count()
}

// span returns the rank in the tree of a container's first item, and the number of its items.
func (d *Document) span(container uint64) (first, count int) {
	if first = d.rankOf(container); container == d.lastContainer {
		return first, d.chunks.Len() - first
	}
	return first, d.rankOf(container+1) - first
}

// editChunks makes the edits inside a container that has a number. It goes from the last chunk to the first, so that the
// ranks of the remaining edits stay true.
func (d *Document) editChunks(scratch []byte, container uint64, kind packed.Kind, edits []Edit, level int) {
	first, count := d.span(container)
	for len(edits) > 0 {
		r := rewriting{d: d, kind: kind, level: level, indexed: kind == packed.Object, key: firstKey(container)}
		old := packed.Run(kind, nil, 0)
		if count > 0 {
			last := &edits[len(edits)-1]
			reach := last.rank(level)
			if last.endsAt(level) {
				reach = min(reach+max(last.removes-1, 0), count-1)
			}
			c, offset := d.chunks.AtRank(first + reach)
			old, r.key, r.rank = d.chunk(&c), c.Key(), reach-offset
		}
		start, earlier := r.rank, len(edits)
		for earlier > 0 && edits[earlier-1].rank(level) >= start {
			earlier--
		}
		if r.items = old.Items(); earlier > 0 && edits[earlier-1].endsAt(level) {
			e := &edits[earlier-1]
			overlap := max(e.rank(level)+e.removes-start, 0) // of a removal that begins in an earlier chunk
			e.removes -= overlap
			r.remove(overlap)
		}
		var at int
		scratch, at = packed.Open(scratch[:0])
		scratch = r.apply(scratch, edits[earlier:])
		scratch = closeLike(old, scratch, at, old.Len()+r.gained)

		p := placement{rank: first + start, key: r.key, indexed: true, bytesMax: chunkBytesMax}
		if start+old.Len() < count && len(scratch) < chunkBytesMax*3/2 {
			p.bytesMax = len(scratch) * 5 / 8 // only the last chunk is left full when it splits
		}
		d.replaceChunk(scratch, old, p)
		edits = edits[:earlier]
	}
}

// A placement says where and how the items of a packed container become chunks.
type placement struct {
	rank     int // in the tree, of the first item
	key      object.Key
	bytesMax int
	// indexed reports whether the members are in the tree of names already, under key.
	indexed bool
}

// replaceChunk puts the items of a packed container in the place of a chunk. An old chunk without items is none.
func (d *Document) replaceChunk(fresh []byte, old packed.Value, p placement) {
	v := packed.Of(fresh)
	if old.Len() > 0 && v.Len() > 0 && (v.Bytes() <= chunkBytesMax || v.Len() == 1 && v.Bytes() <= containerBytesMax) {
		c, _ := d.chunks.AtRank(p.rank)
		if d.setChunk(&c, fresh); v.Bytes() < min(old.Bytes(), chunkBytesLow) {
			d.mergeChunk(fresh[:0], p.rank)
		}
		return
	}
	if old.Len() > 0 {
		d.removeChunk(p.rank)
	}
	d.store(fresh[len(fresh):], v, p)
}

func (d *Document) setChunk(c *object.Cursor, chunk []byte) {
	leaf, room := d.chunks.Splice(c.Leaf(), 0, len(d.chunks.Leaf(c.Leaf())), len(chunk))
	copy(room, chunk)
	if count := packed.Of(chunk).Len(); leaf != c.Leaf() || count != c.Count() {
		c.Set(leaf, c.Key(), count)
	}
}

func (d *Document) removeChunk(rank int) {
	c, _ := d.chunks.AtRank(rank)
	d.chunks.FreeLeaf(c.Leaf())
	c.Remove()
}

// mergeChunk joins the chunk at a rank with a neighbour, if both are small.
func (d *Document) mergeChunk(scratch []byte, rank int) {
	fit := func(a, b *object.Cursor) bool {
		return a.Key().Hi == b.Key().Hi && d.chunk(a).Bytes()+d.chunk(b).Bytes() <= chunkBytesMerged
	}
	here, _ := d.chunks.AtRank(rank)
	left, right := here, here
	if !right.Next() || !fit(&left, &right) {
		if right = here; !left.Prev() || !fit(&left, &right) {
			return
		}
	}
	front, back := d.chunk(&left), d.chunk(&right)
	if back.Kind() == packed.Object {
		d.moveNames(back, right.Key(), left.Key())
	}
	frontItems, backItems := front.Items(), back.Items()
	scratch, at := packed.Open(scratch)
	scratch = backItems.CopyRest(frontItems.CopyRest(scratch))
	d.setChunk(&left, closeLike(front, scratch, at, front.Len()+back.Len()))
	d.chunks.FreeLeaf(right.Leaf())
	right.Remove()
}

// store divides the items of a packed container among new chunks. Large containers among the items get numbers.
func (d *Document) store(scratch []byte, v packed.Value, p placement) {
	items, key := v.Items(), p.key
	for done := 0; done < v.Len(); {
		if v.IsUntagged() {
			count := p.bytesMax / (v.Bytes() / v.Len())
			scratch = v.Slice(done, min(done+count, v.Len())).Append(scratch[:0])
		} else {
			scratch = d.appendChunk(scratch[:0], &items, v.Kind(), p.bytesMax)
		}
		chunk, leaf := packed.Of(scratch), d.chunks.NewLeaf(len(scratch), 0)
		longcopy.Copy(d.chunks.Leaf(leaf), scratch)
		d.insertLeaf(p.rank+done, leaf, key, chunk.Len())
		if done += chunk.Len(); v.Kind() != packed.Object {
			continue
		}
		if !p.indexed {
			d.addNames(chunk, key)
		} else if key != p.key {
			d.moveNames(chunk, p.key, key)
		}
		key.Lo += uint64(chunk.Len())
	}
}

// appendChunk takes the items of one chunk, at least one, and appends the chunk.
func (d *Document) appendChunk(dst []byte, items *packed.Items, kind packed.Kind, bytesMax int) []byte {
	const headersBytes = 8 // about what an item needs besides its name and its content
	dst, at := packed.Open(dst)
	start, count := len(dst), 0
	for ; items.More(); count++ {
		rest := *items
		name, v := rest.Next()
		bytes, numbered := v.Bytes(), v.IsContainer() && v.Bytes() > containerBytesMax
		if numbered {
			bytes = 0
		}
		if count > 0 && len(dst)-start+len(name)+bytes+headersBytes > bytesMax {
			break
		}
		if *items = rest; kind == packed.Object {
			dst = packed.AppendString(dst, name)
		}
		if !numbered {
			dst = v.Append(dst)
			continue
		}
		d.lastContainer++
		dst = packed.AppendReference(dst, v.Kind(), d.lastContainer)
		d.store(dst[len(dst):], v, placement{rank: d.chunks.Len(), key: firstKey(d.lastContainer), bytesMax: chunkBytesMax})
	}
	return packed.Close(dst, at, kind, count)
}

// insertLeaf adds a chunk at a rank that lies between two chunks.
func (d *Document) insertLeaf(rank int, leaf ds.Ref, key object.Key, count int) {
	switch {
	case rank == d.chunks.Len():
		d.chunks.Append(leaf, key, count)
	case rank > 0:
		c, _ := d.chunks.AtRank(rank - 1)
		c.InsertAfter(leaf, key, count)
	default:
		c := d.chunks.First()
		second, secondKey, secondCount := c.Leaf(), c.Key(), c.Count()
		c.Set(leaf, key, count)
		c.InsertAfter(second, secondKey, secondCount)
	}
}

// release frees the chunks of a value that leaves the document, and returns how many nodes the value had.
func (d *Document) release(v packed.Value) (nodes int) {
	if !v.IsReference() {
		return v.Nodes()
	}
	first, count := d.span(v.Reference())
	for count > 0 {
		c, offset := d.chunks.AtRank(first + count - 1)
		for items := d.chunk(&c).Items(); items.More(); {
			_, child := items.Next()
			nodes += d.release(child)
		}
		count -= offset + 1
		d.removeChunk(first + count)
	}
	if v.Kind() == packed.Object {
		d.removeNames(v.Reference())
	}
	return 1 + nodes
}
