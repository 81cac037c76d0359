package merging

import "slices"

// An edit is an element that comes before the one of a number, or is that one and goes.
type edit struct {
	at int
	*change
}

// showList takes elements off both ends, as far as something comes or goes there, and pushes what is to be there.
func (k *key) showList() {
	var edits []edit
	for i := range k.changes {
		c := &k.changes[i]
		if !c.differs(kindElement) {
			continue
		}
		if at, _ := k.findPosition(c.name[1:]); c.is.Exists && c.was.Exists {
			k.run(wordLSet, k.number(int64(at)), c.is.Bytes)
		} else {
			edits = append(edits, edit{at, c})
		}
	}
	_, length := k.positionList()
	back := slices.IndexFunc(edits, func(e edit) bool { return 2*e.at >= length })
	if back < 0 {
		back = len(edits)
	} else {
		positions, elements := k.edited(edits[back].at, length, edits[back:])
		k.trimList(0, edits[back].at)
		k.pushList(false, positions, elements)
	}
	if back > 0 {
		to := edits[back-1].at
		if edits[back-1].was.Exists {
			to++
		}
		positions, elements := k.edited(0, to, edits[:back])
		_, length = k.positionList()
		k.trimList(to, length)
		slices.Reverse(positions)
		slices.Reverse(elements)
		k.pushList(true, positions, elements)
	}
}

// edited is what is to stand in the place of the elements from one number up to another.
func (k *key) edited(from, to int, edits []edit) (positions, elements [][]byte) {
	placed, _ := k.positionList()
	l, _ := k.list(k.database)
	for at := from; at < to || len(edits) > 0; {
		switch {
		case len(edits) == 0 || edits[0].at > at:
			positions, elements = append(positions, k.keepElement(placed.Index(at))), append(elements, k.keepElement(l.Index(at)))
			at++
		case edits[0].is.Exists:
			positions, elements, edits = append(positions, edits[0].name[1:]), append(elements, edits[0].is.Bytes), edits[1:]
		default:
			at, edits = at+1, edits[1:]
		}
	}
	return positions, elements
}

// trimList keeps the elements from one number up to another.
func (k *key) trimList(from, to int) {
	switch _, length := k.positionList(); {
	case to-from == length:
		return
	case from == to:
		k.run(wordDel)
	default:
		k.run(wordLTrim, k.number(int64(from)), k.number(int64(to-1)))
	}
	k.trimPositions(from, to)
}

func (k *key) pushList(front bool, positions, elements [][]byte) {
	for some := range slices.Chunk(elements, batchMembers) {
		k.run(pushWord(front), some...)
	}
	k.pushPositions(front, positions...)
}
