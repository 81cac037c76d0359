package object

// Entries are as those of Redis' listpacks, so that whole runs of them can come from one and go
// into one.

// AppendEntries adds a run of entries, which may be damaged, behind all elements. It returns how
// many it has added, and how long they were: it ends before what is not written as here.
func (l *ListView) AppendEntries(run []byte) (count, size int) {
	for l.packed {
		n, bytes := l.appendPacked(run[size:])
		if count, size = count+n, size+bytes; n == 0 {
			return count, size
		}
	}
	if l.tree.depth == 0 {
		return 0, 0
	}
	l.home.Change()
	for size < len(run) {
		c := l.tree.Last()
		c.pageIn(l.home, listLeaves)
		leaf := l.tree.Leaf(c.Leaf())
		room, plain := listLeafMax, plainSize(leaf) > 0
		if !plain {
			room = max(room-(len(leaf)-listFirst(leaf)), 0)
		}
		n, elements := soundEntries(run[size:], room)
		switch {
		case n > 0 && !plain:
			copy(l.openEnd(&c, n, false), run[size:])
			c.add(elements)
		case !plain && c.Count() > 1 && l.seal(&c, false):
			continue
		default:
			if n, elements = soundEntries(run[size:], listLeafMax); n == 0 {
				l.save()
				return count, size
			}
			fresh := l.newLeaf(run[size:size+n], nil, nil, listSpareMin(n), false)
			last := l.tree.Last()
			last.InsertAfter(fresh, Key{}, elements)
		}
		count += elements
		size += n
	}
	l.save()
	return count, size
}

// appendPacked is AppendEntries for as many entries as surely leave a packed list packed, or else for one entry.
func (l *ListView) appendPacked(run []byte) (count, size int) {
	root := l.home.Root()
	if bytes, most := l.limit(); most == 0 {
		size, count = soundEntries(run, bytes-listpackHeader-(len(root)-listFirst(root[2:])))
	}
	if count > 0 && l.Len()+count <= listCountMax {
		copy(l.home.Resize(len(root) + size)[len(root):], run)
		l.count(count)
		return count, size
	}
	if len(run) == 0 {
		return 0, 0
	}
	if size = soundEntry(run); size == 0 {
		return 0, 0
	}
	e, _ := Unpack(run)
	l.PushBack(e)
	return 1, size
}

// EachEntry is Each for all elements, and shows them as entries as well.
func (l *ListView) EachEntry(visit func(e Element, entry []byte) (more bool)) {
	var entry []byte // of a plain leaf's element
	l.pieces(0, l.Len(), false, LeafRead, func(r listRun) bool {
		run := r.bytes
		if r.size > 0 {
			entry = listRun{bytes: run[:r.size], size: r.size}.appendEntries(entry[:0])
			for ; len(run) > 0; run = run[r.size:] {
				if copy(entry[1:], run[:r.size]); !visit(textElement(run[:r.size]), entry) {
					return false
				}
			}
		}
		for len(run) > 0 {
			e, size := Unpack(run)
			size += lengthBytes(size)
			if !visit(e, run[:size]) {
				return false
			}
			run = run[size:]
		}
		return true
	})
}

// soundEntries is how many bytes and how many entries at the start of a run are right, written
// as here, and not more than most bytes.
func soundEntries(run []byte, most int) (size, count int) {
	for size < len(run) {
		n := soundEntry(run[size:])
		if n == 0 || size+n > most {
			break
		}
		size += n
		count++
	}
	return size, count
}

// soundEntry is the length of the entry at the start of p, or 0 if it goes beyond p or could be
// written otherwise.
func soundEntry(p []byte) int {
	b := p[0]
	if b >= pack6BitText && b < pack13BitInt { // most are short texts
		n := int(b&^pack6BitText) + 1
		if len(p) <= n || int(p[n]) != n || n > 1 && p[1] <= '9' && ElementOf(p[1:n]).isInt {
			return 0
		}
		return n + 1
	}
	if b >= pack16BitInt && b <= pack32BitInt {
		size := int(b-pack16BitInt) + 3
		if len(p) <= size || int(p[size]) != size {
			return 0
		}
		e, _ := Unpack(p)
		if e.PackedSize() != size {
			return 0
		}
		return size + 1
	}
	least := 1
	switch {
	case b < pack6BitText:
	case b == pack32BitText:
		least = 5
	case b == pack64BitInt:
		least = 9
	case b < pack32BitText:
		least = 2
	default:
		return 0
	}
	if len(p) < least {
		return 0
	}
	packed := PackedLen(p)
	if packed < least || packed > len(p)-lengthBytes(packed) {
		return 0
	}
	size := packed + lengthBytes(packed)
	e, _ := Unpack(p)
	if !e.isInt && ElementOf(e.borrowed()).isInt || e.PackedSize() != packed || !lengthIs(p[packed:size], packed) {
		return 0
	}
	return size
}
