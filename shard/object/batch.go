package object

import (
	"slices"

	"hyperkv/internal/longcopy"
)

// A Batch collects members of a hash or a set that has become large, and puts them into it
// together: in the order of their hashes and leaf by full leaf, where one after the other each
// would have to look for its place. It has copies of what it is given.
type Batch struct {
	dict  dict
	items []batchItem
	kept  [][]byte // items as the dict has them, one behind the other
}

// A batchItem says where an item is.
type batchItem struct {
	hash      uint32
	chunk, at uint32
}

// batchChunk is how much room is made for items at a time.
const batchChunk = 256 << 10

// Begin makes it a batch for the collection at home if that is large enough for one.
func (b *Batch) Begin(h Home, t Type) bool {
	if h.Encoding() != Hashtable {
		return false
	}
	b.dict = loadDict(h, t == Hash)
	return true
}

// Begun says that members are to be given to the batch.
func (b *Batch) Begun() bool { return b.dict.home != nil }

// Add adds a member, with a value if it is that of a hash, and a deadline, 0 for never.
func (b *Batch) Add(member, value []byte, deadline int64) {
	it := dictItem{hash: memberHash(member), deadline: deadline, member: ElementOf(member)}
	if b.dict.values {
		it.value = ElementOf(value)
	}
	b.dict.pack(&it, b.room(it.hash, b.dict.size(&it)))
	b.dict.noteDeadline(it.hash, 0, deadline)
}

// room is where an item is to be written.
func (b *Batch) room(hash uint32, size int) []byte {
	last := len(b.kept) - 1
	if last < 0 || cap(b.kept[last])-len(b.kept[last]) < size {
		b.kept = append(b.kept, longcopy.Make(max(size, batchChunk)))
		last++
	}
	chunk := b.kept[last]
	at := len(chunk)
	b.kept[last] = chunk[:at+size]
	b.items = append(b.items, batchItem{hash, uint32(last), uint32(at)})
	return b.kept[last][at:]
}

func (b *Batch) item(i batchItem) []byte { return b.kept[i.chunk][i.at:] }

func (b *Batch) member(i batchItem) Element {
	p := b.item(i)
	e, _ := Unpack(p[memberAt(p):])
	return e
}

// Abandon ends a batch, if one is begun, without its members. The collection is then only good for being released,
// which it is not before: Add changes the tree of deadlines, and leaves the root behind.
func (b *Batch) Abandon() {
	if b.Begun() {
		b.dict.save()
	}
	*b = Batch{}
}

// End puts the members into the collection, or tells that one of them is there twice: then the
// collection is only good for being released.
func (b *Batch) End() (twice bool) {
	d := &b.dict
	old := d.members
	for c := old.First(); c.Valid(); c.Next() {
		for leaf := old.Leaf(c.Leaf()); len(leaf) > 0; {
			it, size := d.unpack(leaf)
			longcopy.Copy(b.room(it.hash, size), leaf)
			leaf = leaf[size:]
		}
	}
	sortByHash(b.items, func(i *batchItem) uint32 { return i.hash })
	eachEqual(b.items, func(i *batchItem) uint32 { return i.hash }, func(same []batchItem) {
		slices.SortFunc(same, func(x, y batchItem) int { return b.member(x).Compare(b.member(y)) })
		for i := range same[1:] {
			twice = twice || b.member(same[i]).Is(b.member(same[i+1]))
		}
	})
	if !twice {
		d.members = Tree{arena: old.arena, hold: old.hold}
		leaves := leafBuilder{tree: &d.members, format: d.format()}
		for _, i := range b.items {
			p := b.item(i)
			p = p[:d.itemLen(p)]
			longcopy.Copy(leaves.room(len(p)), p)
		}
		leaves.flush()
		freeTree(&old)
	}
	d.save()
	*b = Batch{}
	return twice
}
