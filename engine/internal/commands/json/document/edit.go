package document

import (
	"cmp"
	"slices"

	"hyperkv/internal/json/packed"
	"hyperkv/internal/longcopy"
	"hyperkv/shard/object"
)

// A Location is the definite path of a value: the rank of each item on the way to it. It begins with 0, which is the
// document's value.
type Location []int32

// Depth returns how many containers lie around the value.
func (l Location) Depth() int { return len(l) - 1 }

// Contains reports whether other lies inside the value at l, or is that value.
func (l Location) Contains(other Location) bool {
	return len(other) >= len(l) && slices.Equal(l, other[:len(l)])
}

// An Edit changes adjacent items of one container, beginning at a location.
type Edit struct {
	at            Location
	removes, adds int
	items         []byte
	// replaces reports whether items is a value without a name, which takes the place of one value.
	replaces bool
	// clears reports whether that value is the emptied container that it replaces.
	clears bool
}

// Set replaces a value by a packed one.
func Set(at Location, value []byte) Edit {
	return Edit{at: at, removes: 1, adds: 1, items: value, replaces: true}
}

// Clear is Set of an empty container in the place of one of its kind. An Observer hears that each item goes.
func Clear(at Location, empty []byte) Edit {
	e := Set(at, empty)
	e.clears = true
	return e
}

// Insert puts packed items before the item at a location, whose last rank may be the container's length. An object takes
// members only there, and only under names that it lacks.
func Insert(at Location, items []byte, count int) Edit {
	return Edit{at: at, adds: count, items: items}
}

// Remove takes out one item or more, but not the document's value.
func Remove(at Location, count int) Edit { return Edit{at: at, removes: count} }

// rank is the edit's rank at a level of the document, and endsAt reports whether it changes the container of that level.
func (e *Edit) rank(level int) int    { return int(e.at[level]) }
func (e *Edit) endsAt(level int) bool { return len(e.at) == level+1 }

// covers reports whether e removes or replaces the item that a later edit is about.
func (e *Edit) covers(later *Edit) bool {
	level := len(e.at) - 1
	return len(later.at) > level && e.at[:level].Contains(later.at) && later.rank(level) < e.rank(level)+e.removes
}

// normalize sorts edits into the order of the document, and drops those that others make pointless.
func normalize(edits []Edit) []Edit {
	slices.SortStableFunc(edits, func(a, b Edit) int {
		return cmp.Or(slices.Compare(a.at, b.at), cmp.Compare(a.removes, b.removes))
	})
	kept, cover := edits[:0], -1
	for _, e := range edits {
		switch {
		case cover < 0 || !kept[cover].covers(&e):
			if kept = append(kept, e); e.removes > 0 {
				cover = len(kept) - 1
			}
		case e.replaces && kept[cover].replaces && len(e.at) == len(kept[cover].at):
			kept[cover] = e
		}
	}
	return kept
}

// Apply makes all edits, whose locations are those before the first change. An edit inside a value that another edit removes
// or replaces does nothing, and of two Sets of one value the later one counts. Ranges of Remove must not overlap in part.
//
// Apply cannot fail: the caller has checked depth and size. The items of the edits must not be borrowed from the document.
// Apply may reorder and overwrite the list.
func (d *Document) Apply(edits []Edit) {
	if len(edits) > 1 {
		edits = normalize(edits)
	}
	d.home.Change()
	if d.large {
		d.scratch = slices.Grow(d.scratch[:0], 8*chunkBytesMax)
		if root := d.Root(); root.IsReference() && len(edits) > 0 && !edits[0].endsAt(0) {
			d.editChunks(d.scratch, root.Reference(), root.Kind(), edits, 1) // and container 0 stays as it is
		} else {
			d.editChunks(d.scratch, 0, packed.Array, edits, 0)
		}
		d.save()
		return
	}
	top := rewriting{d: d, items: packed.Run(packed.Array, d.home.Root(), 1).Items(), kind: packed.Array}
	if d.scratch = top.apply(d.scratch[:0], edits); len(d.scratch) <= packedBytesMax {
		longcopy.Copy(d.resize(len(d.scratch)), d.scratch)
		return
	}
	clear(d.resize(rootBytes))
	d.home.SetEncoding(object.JSONTree)
	d.Open(d.home)
	d.fill(d.scratch)
}

func (d *Document) resize(n int) []byte {
	if root := d.home.Root(); len(root) == n {
		return root
	}
	return d.home.Resize(n)
}

// A rewriting copies the items of one packed container, and makes edits on the way.
type rewriting struct {
	d     *Document
	items packed.Items
	kind  packed.Kind
	level int // of the items, in a Location
	rank  int // of the next item
	// gained is how many items more there are than before.
	gained int
	// indexed reports whether the container is a chunk of an object, and key is that chunk's.
	indexed bool
	key     object.Key
}

// apply appends all items that are left, as the edits make them.
func (r *rewriting) apply(dst []byte, edits []Edit) []byte {
	for len(edits) > 0 {
		e, taken := &edits[0], 1
		dst, r.rank = r.items.Copy(dst, e.rank(r.level)-r.rank), e.rank(r.level)
		switch {
		case !e.endsAt(r.level):
			for taken < len(edits) && edits[taken].rank(r.level) == r.rank {
				taken++
			}
			var child packed.Value
			dst, child = r.keepName(dst)
			dst = r.d.rewrite(dst, child, edits[:taken], r.level+1)
		case e.replaces:
			var old packed.Value
			if dst, old = r.keepName(dst); r.d.large {
				r.d.nodes += packed.Of(e.items).Nodes() - r.d.release(old)
			}
			dst = longcopy.Append(dst, e.items)
		default:
			r.remove(e.removes)
			dst = r.insert(dst, e)
		}
		edits = edits[taken:]
	}
	return r.items.CopyRest(dst)
}

// keepName takes an item, appends its name if it has one, and returns its value.
func (r *rewriting) keepName(dst []byte) ([]byte, packed.Value) {
	name, v := r.items.Next()
	if r.rank++; r.kind == packed.Object {
		dst = packed.AppendString(dst, name)
	}
	return dst, v
}

func (r *rewriting) remove(count int) {
	r.rank, r.gained = r.rank+count, r.gained-count
	if !r.d.large {
		r.items.Skip(count)
		return
	}
	for range count {
		name, old := r.items.Next()
		if r.d.nodes -= r.d.release(old); r.indexed {
			r.d.removeName(r.key, name)
		}
	}
}

func (r *rewriting) insert(dst []byte, e *Edit) []byte {
	run := packed.Run(r.kind, e.items, e.adds)
	if r.gained += e.adds; r.d.large {
		r.d.nodes += run.Nodes() - 1
	}
	for items := run.Items(); r.indexed && items.More(); {
		name, _ := items.Next()
		r.d.addName(r.key, name)
	}
	return longcopy.Append(dst, e.items)
}

// rewrite appends a container as the edits make it. A reference stays as it is, and its chunks change.
func (d *Document) rewrite(dst []byte, v packed.Value, edits []Edit, level int) []byte {
	if v.IsReference() {
		d.editChunks(dst[len(dst):], v.Reference(), v.Kind(), edits, level)
		return v.Append(dst)
	}
	r := rewriting{d: d, items: v.Items(), kind: v.Kind(), level: level}
	dst, at := packed.Open(dst)
	dst = r.apply(dst, edits)
	return closeLike(v, dst, at, v.Len()+r.gained)
}

// closeLike closes the new version of a container. An array that had reason to keep its tags is not examined again.
func closeLike(old packed.Value, dst []byte, at, count int) []byte {
	if old.Kind() == packed.Array && (old.IsUntagged() || old.Len() < packed.UntaggedMin) {
		return packed.CloseArray(dst, at, count)
	}
	return packed.Close(dst, at, old.Kind(), count)
}
