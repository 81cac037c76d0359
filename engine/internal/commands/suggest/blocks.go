package suggest

import (
	"math"

	"hyperkv/shard/object"
)

// A block is a run of items, known by its ranks alone. Its summary is a leaf of weights.
//
// Invariant: a summary has one weight for each length in its block, with exactly the highest score of that length.
// A search would miss items if a score were too low, and also if one were too high.
const (
	blockItemsMax = 512
	// A block with fewer items than blockItemsLow joins the next one.
	blockItemsLow = blockItemsMax / 4
)

// weightFor returns a summary's weight for a length, nil if there is none.
func weightFor(summary []byte, length uint8) weight {
	for ; len(summary) > 0; summary = summary[weightBytes:] {
		if w := weight(summary); w.length() == length {
			return w
		}
	}
	return nil
}

// noteHigher follows the item of a rank, which has been added (1), or else has a higher score (0).
func (d *Dictionary) noteHigher(rank, added int, length uint8, score float32) {
	if d.blocks.Len() == 0 {
		leaf := d.blocks.NewLeaf(weightBytes, 0)
		weight(d.blocks.Leaf(leaf)).set(length, score)
		d.blocks.Append(leaf, object.Key{}, 1)
		return
	}
	c, _ := d.blocks.AtRank(min(rank, d.blocks.Len()-1))
	leaf, count := c.Leaf(), c.Count()+added
	if count > blockItemsMax {
		d.summarize(&c, count)
		return
	}
	summary := d.blocks.Leaf(leaf)
	if w := weightFor(summary, length); w == nil {
		leaf, w = d.blocks.Splice(leaf, len(summary), 0, weightBytes)
		w.set(length, score)
	} else if score > w.score() {
		w.set(length, score)
	}
	c.Set(leaf, object.Key{}, count)
}

// noteLower follows the item of a rank, which has been removed (1), or else has a lower score (0) than it had.
func (d *Dictionary) noteLower(rank, removed int, length uint8, oldScore float32) {
	c, _ := d.blocks.AtRank(rank)
	count := c.Count() - removed
	switch next := c; {
	case count == 0:
		d.blocks.FreeLeaf(c.Leaf())
		c.Remove()
	case count < blockItemsLow && next.Next():
		count += next.Count()
		d.blocks.FreeLeaf(next.Leaf())
		next.Remove()
		c, _ = d.blocks.AtRank(rank)
		d.summarize(&c, count)
	case weightFor(d.blocks.Leaf(c.Leaf()), length).score() == oldScore:
		d.summarize(&c, count)
	default:
		c.Set(c.Leaf(), object.Key{}, count)
	}
}

// summarize makes the cursor's block anew for a number of items, as two blocks if they are too many for one.
func (d *Dictionary) summarize(c *object.Cursor, count int) {
	var room [(math.MaxUint8 + 1) * weightBytes]byte
	from, first := c.Rank(), count
	if count > blockItemsMax {
		first = count / 2
	}
	summary := d.appendSummary(room[:0], from, from+first)
	leaf, fresh := d.blocks.Splice(c.Leaf(), 0, len(d.blocks.Leaf(c.Leaf())), len(summary))
	copy(fresh, summary)
	if c.Set(leaf, object.Key{}, first); first < count {
		summary = d.appendSummary(room[:0], from+first, from+count)
		leaf = d.blocks.NewLeaf(len(summary), 0)
		copy(d.blocks.Leaf(leaf), summary)
		c.InsertAfter(leaf, object.Key{}, count-first)
	}
}

// appendSummary reads the items as the root has them. Through d.items, a snapshot or an undo would copy each leaf that is read.
func (d *Dictionary) appendSummary(dst []byte, from, to int) []byte {
	items := object.SortedMap{Tree: object.LoadTree(d.home.Nodes(), d.home.Root())}
	var ends [math.MaxUint8 + 1]uint16 // of the weights in dst, by length
	items.Each(from, to, func(_ int, _, value []byte) {
		w := weight(value[:weightBytes])
		if end := &ends[w.length()]; *end == 0 {
			dst = append(dst, w...)
			*end = uint16(len(dst))
		} else if highest := weight(dst[*end-weightBytes:]); w.score() > highest.score() {
			copy(highest, w)
		}
	})
	return dst
}
