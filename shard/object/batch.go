package object

import (
	"slices"
	"sync"
	"unsafe"

	"hyperkv/internal/longcopy"
	"hyperkv/internal/prefetch"
)

// A Batch collects members of a hash or a set that has become large, and puts them into it
// together: in the order of their hashes and leaf by full leaf, where one after the other each
// would have to look for its place. It has copies of what it is given.
//
// A batch of more than splitBytes is split into parts by the first bits of the hashes. End sorts one part at a time,
// and gives the part's memory back before the next, so that a value is never in memory twice.
type Batch struct {
	dict  dict
	parts []batchPart // one, or 1<<partBits
	bytes int         // of all items
	start *batchStart
}

// A batchStart is all the memory that the batch of a small collection needs.
type batchStart struct {
	parts   [1]batchPart
	chunks  [1][]byte
	chunk   [batchChunk]byte
	scratch [1024]batchItem
}

var batchStarts = sync.Pool{New: func() any { return new(batchStart) }}

// A batchPart is chunks of items as the dict has them, one behind the other.
type batchPart struct {
	chunks [][]byte
	count  int // of items
}

// A batchItem says where in a part an item is.
type batchItem struct {
	hash      uint32
	chunk, at uint32
}

const (
	// batchChunk is how much room is made for items at a time.
	batchChunk = 64 << 10
	partBits   = 6
	// splitBytes is as much as the parts have room for at least.
	splitBytes = batchChunk << partBits
	// itemsAhead is how far End prefetches.
	itemsAhead = 16
)

// Begin makes it a batch for the collection at home if that is large enough for one.
func (b *Batch) Begin(h Home, t Type) bool {
	if h.Encoding() != Hashtable {
		return false
	}
	s := batchStarts.Get().(*batchStart)
	s.parts[0].chunks = append(s.chunks[:0], s.chunk[:0])
	b.dict, b.parts, b.start = loadDict(h, t == Hash), s.parts[:], s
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
	if b.bytes += size; b.bytes > splitBytes && len(b.parts) == 1 {
		b.split()
	}
	return b.partOf(hash).room(size)
}

func (b *Batch) partOf(hash uint32) *batchPart {
	return &b.parts[int(hash>>(32-partBits))&(len(b.parts)-1)]
}

func (b *Batch) split() {
	whole := b.parts[0]
	b.parts[0] = batchPart{}
	b.parts = make([]batchPart, 1<<partBits)
	for _, chunk := range whole.chunks {
		for len(chunk) > 0 {
			it, size := b.dict.unpack(chunk)
			longcopy.Copy(b.partOf(it.hash).room(size), chunk)
			chunk = chunk[size:]
		}
	}
}

func (p *batchPart) room(size int) []byte {
	last := len(p.chunks) - 1
	if last < 0 || cap(p.chunks[last])-len(p.chunks[last]) < size {
		p.chunks = append(p.chunks, longcopy.Make(max(size, batchChunk)))
		last++
	}
	chunk := p.chunks[last]
	at := len(chunk)
	p.chunks[last] = chunk[:at+size]
	p.count++
	prefetch.Next(chunk[at+size : cap(chunk)])
	return p.chunks[last][at:]
}

func (p *batchPart) item(i batchItem) []byte { return p.chunks[i.chunk][i.at:] }

// prefetch asks for the beginning of an item. A part is larger than the processor's nearer caches.
func (p *batchPart) prefetch(i batchItem) {
	item := p.item(i)
	prefetch.Lines(unsafe.Pointer(&item[0]), min(len(item), 128))
}

func (p *batchPart) member(i batchItem) Element {
	item := p.item(i)
	e, _ := Unpack(item[memberAt(item):])
	return e
}

// sorted lists the items of the part in the dict's order, and reports whether a member is there twice. The list lies in
// scratch, which is twice as long as the part has items.
func (p *batchPart) sorted(d *dict, scratch []batchItem) (items []batchItem, twice bool) {
	items = scratch[:0]
	for i, chunk := range p.chunks {
		for at := 0; at < len(chunk); at += d.itemLen(chunk[at:]) {
			items = append(items, batchItem{uint32(keyOfItem(chunk[at:]).Hi), uint32(i), uint32(at)})
		}
	}
	hash := func(i *batchItem) uint32 { return i.hash }
	sortByHashWith(items, scratch[len(items):], hash)
	eachEqual(items, hash, func(same []batchItem) {
		slices.SortFunc(same, func(x, y batchItem) int { return p.member(x).Compare(p.member(y)) })
		for i := range same[1:] {
			twice = twice || p.member(same[i]).Is(p.member(same[i+1]))
		}
	})
	return items, twice
}

// Abandon ends a batch, if one is begun, without its members. The collection is then only good for being released,
// which it is not before: Add changes the tree of deadlines, and leaves the root behind.
func (b *Batch) Abandon() {
	if b.Begun() {
		b.finish()
	}
}

func (b *Batch) finish() {
	b.dict.save()
	b.start.parts[0] = batchPart{}
	batchStarts.Put(b.start)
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
	d.members = Tree{arena: old.arena, hold: old.hold}
	leaves := leafBuilder{tree: &d.members, format: d.format()}
	longest := slices.MaxFunc(b.parts, func(x, y batchPart) int { return x.count - y.count })
	scratch := slices.Grow(b.start.scratch[:0], 2*longest.count)[:2*longest.count]
	for i := 0; i < len(b.parts) && !twice; i++ {
		part := &b.parts[i]
		var items []batchItem
		items, twice = part.sorted(d, scratch)
		for at, it := range items {
			if at+itemsAhead < len(items) {
				part.prefetch(items[at+itemsAhead])
			}
			p := part.item(it)
			p = p[:d.itemLen(p)]
			longcopy.Copy(leaves.room(len(p)), p)
		}
		if len(b.parts) > 1 {
			for _, chunk := range part.chunks {
				longcopy.Discard(chunk)
			}
		}
		*part = batchPart{}
	}
	leaves.flush()
	freeTree(&old)
	b.finish()
	return twice
}
