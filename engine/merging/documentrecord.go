package merging

import (
	"bytes"
	"encoding/binary"
	"math"

	"hyperkv/engine/internal/commands/json/document"
	"hyperkv/engine/internal/datatype"
	"hyperkv/shard"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// A command tells of its edits before it makes them, and the ledger is written when the command is over. In between, each change
// of a node is a memberNote whose name has all that the ledger needs, so that the document is not read again:
//
//	old number │ new number │ step …         the numbers are empty unless the command counts
//	step   'm' │ name,   or   'e' │ rank │ length of the array

// EditObserver returns who is to be told of a command's edits in a document, nil for nobody.
func (b *Book) EditObserver(database int, key []byte) document.Observer {
	if b.merging {
		return nil
	}
	k := b.open(database, key, nil)
	observer, _ := b.Before(shard.Edits, database, key, b.reader.FirstHash, k.entry()).(document.Observer)
	return observer
}

// Change implements document.Observer.
func (n *note) Change(c *document.Change) {
	name := n.keep(func(dst []byte) []byte {
		var was, is []byte
		if n.counts && c.Old.IsNumber() {
			was, is = datatype.AppendNodeText(nil, c.Old), datatype.AppendNodeText(nil, c.New)
		}
		dst = ledger.AppendBytes(ledger.AppendBytes(dst, was), is)
		for _, step := range c.Path {
			if step.InArray {
				dst = binary.AppendUvarint(binary.AppendUvarint(append(dst, stepElement), uint64(step.Rank)), uint64(step.Len))
			} else {
				dst = appendStep(dst, stepMember, step.Name)
			}
		}
		return dst
	})
	n.members = append(n.members, memberNote{name: name, fate: c.Fate})
}

// recordNodes writes down the edits of a document: one note for each, by rule 1.
func (k *key) recordNodes(n *note) {
	var name []byte
	for _, m := range n.members {
		r := ledger.Reader{Bytes: m.name}
		was, is := r.Text(), r.Text()
		name = k.followPath(append(name[:0], nameRoot...), &r, m.fate)
		if m.fate != object.Comes && len(was) == 0 {
			k.dropInside(name)
		}
		p := &k.place
		switch k.loadMember(name, p); {
		case m.fate == object.Goes:
			k.set(p, ledger.Write{Dot: k.dot(), State: ledger.Gone})
		case len(was) > 0:
			k.add(p, ledger.Value{Exists: true, Bytes: was}, ledger.Value{Exists: true, Bytes: is}, ledger.Latest)
		default:
			k.set(p, ledger.Write{Dot: k.dot(), State: ledger.Shown})
		}
		k.storeMember(name, p)
		k.announce(name, k.dot(), nil, true)
	}
}

// followPath appends the steps of a noted path to a name. If the path ends at an element that comes or goes, so does the position.
func (k *key) followPath(name []byte, r *ledger.Reader, fate object.Fate) []byte {
	for r.More() {
		if r.Byte() == stepMember {
			name = appendStep(name, stepMember, r.Text())
			continue
		}
		rank, length := r.Number(math.MaxInt32), r.Number(math.MaxInt32)
		positions := k.positionsOf(name, length)
		var position []byte
		if !r.More() && fate == object.Comes {
			position = k.positionBefore(&positions, rank)
			positions.add(position)
		} else if position = positions.at(rank); !r.More() && fate == object.Goes {
			positions.remove(position)
		}
		name = appendStep(name, stepElement, position)
	}
	return name
}

// positionBefore returns a new position for an element that comes before the one of a rank.
func (k *key) positionBefore(a *arrayPositions, rank int) []byte {
	var left, right []byte
	if rank > 0 {
		left = a.at(rank - 1)
	}
	if rank < a.len() {
		if right = a.at(rank); bytes.Compare(left, right) >= 0 { // the index is damaged
			right = nil
		}
	}
	return k.positions.Between(nil, left, right, k.partition.writer, k.engine.NowMillis())
}
