package object

import (
	"encoding/binary"
	"slices"

	"hyperkv/internal/invariant"
	"hyperkv/shard/ds"
)

// A dict is the large form of hashes and sets: members, in hashes each with a
// value, any of which may have a deadline.
//
//	root: members 24 │ deadlines 24
//
//	members:   tree by (hash, text)      leaf: item, item, item …
//	deadlines: tree by (deadline, hash)  leaf: due, due, due …
//
//	item:  hash 4 │ deadline 6, if it has one │ packed member │ packed value, in hashes
//	due:   deadline 6 │ hash 4
//
// A member is found by its hash: down the tree, and then along one leaf of at
// most orderedLeafMax bytes, whose items are passed over without being looked at.
// The order is that of hashes, and of texts among equal hashes, so whoever picks
// texts whose hashes are equal slows down nothing but the expiry of these: a
// deadline leads to the hash, and from there one looks for the member. It is also
// a fixed order of all possible members, which is what cursors of HSCAN and SSCAN,
// and the merging of sets, rest on.
//
// This layout, and the hash, are on disk as well: see stored.go before changing them.
//
// A dict is what the root says, loaded; save writes it back after changes. None
// of its methods tells the home that it changes. Owned by the shard's turn.
type dict struct {
	home      Home
	members   Tree
	deadlines Tree
	values    bool // members have values: it is a hash
}

const (
	hashBytes     = 4
	deadlineBytes = 6

	// MemberDeadlineMax is the latest time at which a member can expire, in Unix
	// milliseconds.
	MemberDeadlineMax = 1<<46 - 1

	// expires is set in the hash of a stored item that has a deadline.
	expires = 1
)

// The items of members, in hashes and in sets.
var (
	hashItems = itemFormat{(&dict{values: true}).itemLen, keyOfItem}
	setItems  = itemFormat{(&dict{}).itemLen, keyOfItem}
)

// memberHash is the hash of a member by its text: the upper half of the hash of
// keys, less the bit that says in items that they expire.
func memberHash(text []byte) uint32 { return uint32(ds.Hash(text)>>32) &^ expires }

// newDict makes the home, whose old content the caller has taken out, an empty
// dict.
func newDict(h Home, values bool) dict {
	clear(h.Resize(2 * TreeStateBytes))
	h.SetEncoding(Hashtable)
	return loadDict(h, values)
}

// loadDict reads the state of the dict that is in the home.
func loadDict(h Home, values bool) (d dict) {
	d.load(h, values)
	return d
}

// load is loadDict into a zero dict.
func (d *dict) load(h Home, values bool) {
	d.home, d.values = h, values
	loadTrees(h, h.Root(), &d.members, &d.deadlines)
}

// save writes the state back to the home.
func (d *dict) save() {
	root := d.home.Root()
	d.members.Save(root)
	d.deadlines.Save(root[TreeStateBytes:])
	d.home.SetMemberDeadline(d.earliest())
}

// len is how many members there are, expired ones included.
func (d *dict) len() int { return d.members.count }

// earliest is when the first member expires, or 0.
func (d *dict) earliest() int64 {
	if d.deadlines.depth == 0 {
		return 0
	}
	return int64(d.deadlines.node(d.deadlines.root).entry(0).key.Hi)
}

// A dictItem is one member with what belongs to it.
type dictItem struct {
	hash          uint32
	deadline      int64 // 0 for never
	member, value Element
}

func (d *dict) size(it *dictItem) int {
	n := hashBytes + it.member.PackedSize()
	if it.deadline != 0 {
		n += deadlineBytes
	}
	if d.values {
		n += it.value.PackedSize()
	}
	return n
}

func (d *dict) pack(it *dictItem, p []byte) {
	word, n := it.hash, hashBytes
	if it.deadline != 0 {
		word |= expires
		putDeadline(p[n:], it.deadline)
		n += deadlineBytes
	}
	binary.LittleEndian.PutUint32(p, word)
	n += it.member.Pack(p[n:])
	if d.values {
		it.value.Pack(p[n:])
	}
}

// unpack reads the item at the start of p, borrowed, and returns its size.
func (d *dict) unpack(p []byte) (it dictItem, size int) {
	word := binary.LittleEndian.Uint32(p)
	it.hash, size = word&^expires, hashBytes
	if word&expires != 0 {
		it.deadline = deadlineAt(p[size:])
		size += deadlineBytes
	}
	var n int
	it.member, n = Unpack(p[size:])
	size += n
	if d.values {
		it.value, n = Unpack(p[size:])
		size += n
	}
	return it, size
}

// format is how items are read.
func (d *dict) format() *itemFormat {
	if d.values {
		return &hashItems
	}
	return &setItems
}

// itemLen is the size of the item at the start of p.
func (d *dict) itemLen(p []byte) int {
	n := memberAt(p)
	n += packedLen(p[n:])
	if d.values {
		n += packedLen(p[n:])
	}
	return n
}

// keyOfItem is the key of a leaf that begins with the item at the start of p.
func keyOfItem(p []byte) Key {
	return Key{Hi: uint64(binary.LittleEndian.Uint32(p) &^ expires)}
}

// memberAt is where in an item its member begins.
func memberAt(p []byte) int { return hashBytes + int(p[0]&expires)*deadlineBytes }

func putDeadline(p []byte, at int64) {
	binary.LittleEndian.PutUint32(p, uint32(at))
	binary.LittleEndian.PutUint16(p[4:], uint16(at>>32))
}

func deadlineAt(p []byte) int64 {
	return int64(binary.LittleEndian.Uint32(p)) | int64(binary.LittleEndian.Uint16(p[4:]))<<32
}

// descend finds the leaf where a member is or would be, in a dict that is not
// empty, and points c, a cursor of the members, at it, if c is not nil.
func (d *dict) descend(hash uint32, member Element, c *Cursor) ds.Ref {
	t := &d.members
	target, within := uint64(hash), everyHash
	route, noted := notedRoute(t.arena, target)
	ref := t.root
	for level := range t.depth {
		all := t.node(ref).all()
		i := route.next(len(all))
		if !noted {
			i = within.guess(target, len(all))
		}
		i = placeNear(all, i, target)
		for i > 0 && all[i].key.Hi == target && d.beginsAfter(t.leftmost(all[i].child, level+1), member) {
			i--
		}
		if c != nil {
			c.path[level] = step{ref, i}
		}
		within.narrow(all, i)
		ref = all[i].child
	}
	return ref
}

// beginsAfter tells whether the first item of a leaf comes after a member with the
// same hash.
func (d *dict) beginsAfter(ref ds.Ref, member Element) bool {
	leaf := d.members.Leaf(ref)
	first, _ := Unpack(leaf[memberAt(leaf):])
	return first.Compare(member) > 0
}

// search looks for a member in a leaf: it returns where it is, or where it would
// have to be.
func (d *dict) search(leaf []byte, hash uint32, member Element) (at int, found bool) {
	for at = d.skipAlike(leaf, hash); at < len(leaf); {
		p := leaf[at:]
		if h := binary.LittleEndian.Uint32(p) &^ expires; h >= hash {
			if h > hash {
				return at, false
			}
			p = p[memberAt(p):]
			if member.PackedIs(p) {
				return at, true
			}
			if other, _ := Unpack(p); other.Compare(member) > 0 {
				return at, false
			}
		}
		at += memberAt(leaf[at:])
		if at += packedLen(leaf[at:]); d.values {
			at += packedLen(leaf[at:])
		}
	}
	return at, false
}

// skipAlike passes over the items at the start of a leaf that have a lower hash and the shape of the first item. It need not
// wait for one item's length to find the next item, so the processor runs ahead: see needle.
func (d *dict) skipAlike(leaf []byte, hash uint32) (at int) {
	first := memberAt(leaf)
	firstLen := packedLens[leaf[first]]
	second := first
	if d.values {
		second += int(firstLen)
	}
	flag, secondLen := leaf[0]&expires, packedLens[leaf[second]]
	if firstLen == 0 || secondLen == 0 {
		return 0
	}
	for step := second + int(secondLen); at+step <= len(leaf); at += step {
		word := binary.LittleEndian.Uint32(leaf[at : at+hashBytes])
		if word >= hash || (byte(word)&expires^flag)|(packedLens[leaf[at+first]]^firstLen)|(packedLens[leaf[at+second]]^secondLen) != 0 {
			break
		}
	}
	return at
}

// find points the cursor at the leaf where a member is or would be, and says where
// in the leaf. The cursor of an empty dict stays as it is.
func (d *dict) find(hash uint32, member Element, c *Cursor) (at int, found bool) {
	if d.members.depth == 0 {
		return 0, false
	}
	return d.search(d.members.Leaf(d.descend(hash, member, c)), hash, member)
}

// get finds a member. The value is borrowed.
func (d *dict) get(member []byte) (value Element, deadline int64, ok bool) {
	if d.members.depth == 0 {
		return value, 0, false
	}
	hash, e := memberHash(member), ElementOf(member)
	leaf := d.members.Leaf(d.descend(hash, e, nil))
	at, ok := d.search(leaf, hash, e)
	if !ok {
		return value, 0, false
	}
	item := leaf[at:]
	if item[0]&expires != 0 {
		deadline = deadlineAt(item[hashBytes:])
	}
	if d.values {
		value, _ = Unpack(item[memberAt(item)+e.PackedSize():])
	}
	return value, deadline, true
}

// put gives a member a value, which sets ignore, and a deadline, 0 for never. It
// must not be given bytes borrowed from the dict.
func (d *dict) put(member, value []byte, deadline int64) (existed bool) {
	invariant.Assert(deadline >= 0 && deadline <= MemberDeadlineMax, "a deadline out of range")
	it := dictItem{hash: memberHash(member), deadline: deadline, member: ElementOf(member)}
	if d.values {
		it.value = ElementOf(value)
	}
	c := Cursor{tree: &d.members}
	at, existed := d.find(it.hash, it.member, &c)
	old, before := 0, int64(0)
	if existed {
		p := d.members.Leaf(c.Leaf())[at:]
		old = d.itemLen(p)
		if p[0]&expires != 0 {
			before = deadlineAt(p[hashBytes:])
		}
	}
	d.replace(&c, at, old, &it)
	d.noteDeadline(it.hash, before, deadline)
	return existed
}

// expire gives a member that is there another deadline.
func (d *dict) expire(member []byte, deadline int64) {
	invariant.Assert(deadline >= 0 && deadline <= MemberDeadlineMax, "a deadline out of range")
	hash := memberHash(member)
	c := Cursor{tree: &d.members}
	at, found := d.find(hash, ElementOf(member), &c)
	invariant.Assert(found, "a deadline for a member that is not there")
	leaf := d.members.Leaf(c.Leaf())
	it, size := d.unpack(leaf[at:])
	before, old, fresh := it.deadline, 0, 0
	if before != 0 {
		old = deadlineBytes
	}
	if deadline != 0 {
		fresh = deadlineBytes
	}
	if total := len(leaf) - old + fresh; total <= orderedLeafMax || c.Count() == 1 {
		ref, gap := d.members.Splice(c.Leaf(), at+hashBytes, old, fresh)
		c.Set(ref, c.Key(), c.Count())
		word := hash
		if deadline != 0 {
			putDeadline(gap, deadline)
			word |= expires
		}
		binary.LittleEndian.PutUint32(d.members.Leaf(ref)[at:], word)
	} else {
		// The leaf will be split, and the item has to survive that.
		var scratch [orderedLeafMax]byte
		it, _ = d.unpack(scratch[:copy(scratch[:], leaf[at:at+size])])
		it.deadline = deadline
		d.replace(&c, at, size, &it)
	}
	d.noteDeadline(hash, before, deadline)
}

// replace puts an item in the place of old bytes, none or those of one item, of
// the cursor's leaf. The cursor is no longer valid.
func (d *dict) replace(c *Cursor, at, old int, it *dictItem) {
	d.pack(it, d.members.makeRoom(c, at, old, d.size(it), Key{Hi: uint64(it.hash)}, d.format()))
}

// remove takes a member out and tells whether it was there.
func (d *dict) remove(member []byte) bool {
	hash := memberHash(member)
	c := Cursor{tree: &d.members}
	at, found := d.find(hash, ElementOf(member), &c)
	if found {
		d.cut(&c, at)
	}
	return found
}

// cut takes the item at an offset out of the cursor's leaf. The cursor is no
// longer valid.
func (d *dict) cut(c *Cursor, at int) {
	it, size := d.unpack(d.members.Leaf(c.Leaf())[at:])
	d.members.removeItems(c, at, size, 1, d.format())
	d.noteDeadline(it.hash, it.deadline, 0)
}

// removeItem takes out a member that is there, and may be borrowed.
func (d *dict) removeItem(it *dictItem) {
	c := Cursor{tree: &d.members}
	at, found := d.find(it.hash, it.member, &c)
	invariant.Assert(found, "a member that is not there cannot be removed")
	d.cut(&c, at)
}

// removeAt takes out the members at the given places in the order of hashes,
// which ascend: one by one if they are few, otherwise in one passage over the leaves.
func (d *dict) removeAt(places []int) {
	if len(places) < d.len()/passageShare || d.members.paged() {
		for i := len(places) - 1; i >= 0; i-- {
			c, at := d.place(places[i])
			d.cut(&c, at)
		}
		return
	}
	begin := 0 // the place of the leaf's first item
	d.members.filterItems(func(leaf []byte, count int) (left, items int) {
		end := begin + count
		if len(places) == 0 || places[0] >= end {
			begin = end
			return len(leaf), count
		}
		for at := 0; at < len(leaf); begin++ {
			size := d.itemLen(leaf[at:])
			if len(places) > 0 && places[0] == begin {
				places = places[1:]
				if it, _ := d.unpack(leaf[at:]); it.deadline != 0 {
					d.noteDeadline(it.hash, it.deadline, 0)
				}
			} else {
				left += copy(leaf[left:], leaf[at:at+size])
				items++
			}
			at += size
		}
		return left, items
	}, d.format())
}

// passageShare is which part of a dict has to go before all its leaves are visited.
const passageShare = 64

// check walks the dict and panics on a broken invariant; for tests.
func (d *dict) check() {
	seen, last := 0, dictItem{}
	var dues []Key
	d.format().check(&d.members, func(p []byte) {
		it, _ := d.unpack(p)
		invariant.Assert(it.hash == memberHash(it.member.Append(nil)), "an item has another hash than its member")
		invariant.Assert(seen == 0 || last.hash < it.hash || last.hash == it.hash && last.member.Compare(it.member) < 0, "items out of order")
		if it.deadline != 0 {
			dues = append(dues, Key{uint64(it.deadline), uint64(it.hash)})
		}
		last = it
		seen++
	})
	slices.SortFunc(dues, func(a, b Key) int {
		if a.Less(b) {
			return -1
		} else if b.Less(a) {
			return 1
		}
		return 0
	})
	dueItems.check(&d.deadlines, func(p []byte) {
		invariant.Assert(len(dues) > 0 && dues[0] == dueAt(p), "the deadlines are not those of the members")
		dues = dues[1:]
	})
	invariant.Assert(len(dues) == 0, "a deadline is missing")
	invariant.Assert(d.home.MemberDeadline() == d.earliest(), "the home does not know the first deadline")
}
