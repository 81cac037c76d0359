package datatype

import (
	"slices"

	"hyperkv/internal/rdb"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// TagElement begins the name of a list's element, and its position follows.
const TagElement = 'l'

func init() {
	Register(&Type{
		ID: object.List, Kind: rdb.List, Level: firstLevel,
		Save: saveList, Loader: func(b *Builder) Loader { return &listLoader{b: b} }, Digest: digestOfList,
		Members: Members{
			Name: "sequence", Positioned: true, Get: getElement, Each: eachElement, Apply: applyList,
			Kinds: []MemberKind{{Tag: TagElement, Name: "position", Rule: ledger.Latest, ValidName: ledger.IsPosition}},
		},
	})
}

func saveList(w Writer, v Value) bool {
	list, out := object.ListOf(v.Home, v.Limits), w.List()
	list.Each(0, list.Len(), func(e object.Element) bool {
		out.Count(e.Len())
		return w.Step()
	})
	var long object.Element
	text := func() []byte { return long.Bytes(nil) }
	list.EachEntry(func(e object.Element, entry []byte) bool {
		long = e
		out.Entry(entry, text, e.Len())
		return w.Step()
	})
	out.End()
	return true
}

type listLoader struct {
	BaseLoader
	b    *Builder
	list object.ListView
	err  error // of a step that ListEntries has ended
}

// open stages the list, if that has not happened yet.
func (l *listLoader) open() *object.ListView {
	if b := l.b; !b.built {
		l.list = object.ListOf(b.Stage(object.EmptyList(b.Call.Limits())), b.Call.Limits())
	}
	return &l.list
}

func (l *listLoader) ListElement(text []byte) error {
	if l.err == nil {
		l.open().PushBack(object.ElementOf(text))
		l.added(len(text) + 2)
	}
	return l.err
}

// added ends a step of Builder.BuildInSteps when that is due.
func (l *listLoader) added(bytes int) {
	if !l.b.stepIsOver(bytes) {
		return
	}
	var home object.Home
	if home, l.err = l.b.nextStep(); l.err == nil {
		l.list = object.ListOf(home, l.b.Call.Limits())
	}
}

// ListEntries implements rdb.EntryTaker.
func (l *listLoader) ListEntries(run []byte) (count, size int) {
	if len(run) == 0 || l.err != nil {
		return 0, 0
	}
	count, size = l.open().AppendEntries(run)
	l.added(size)
	return count, size
}

func (l *listLoader) End() error { return l.err }

func (l *listLoader) Reset() { *l = listLoader{b: l.b} }

// digestOfList chains each element.
func digestOfList(d *Digest, v Value) bool {
	var digits [20]byte
	d.ChainNumber(digestList)
	list := object.ListOf(v.Home, v.Limits)
	list.Each(0, list.Len(), func(e object.Element) bool {
		d.Chain(e.Bytes(digits[:0]))
		return true
	})
	return true
}

func getElement(k *Merger, v Value, name []byte) ledger.Value {
	at, found := k.FindPosition(name[1:])
	if !found {
		return ledger.Value{}
	}
	list := object.ListOf(v.Home, v.Limits)
	return ledger.Value{Exists: true, Bytes: k.keepElement(list.Index(at))}
}

func eachElement(k *Merger, v Value, to *Visitor) {
	list, at := object.ListOf(v.Home, v.Limits), 0
	positions, _ := k.Positions()
	list.Each(0, list.Len(), func(e object.Element) bool {
		text := to.text(e)
		at++
		return to.Visit(TagElement, positions.Index(at-1), text, 0)
	})
}

var (
	wordLSet, wordLTrim, wordDel = []byte("LSET"), []byte("LTRIM"), []byte("DEL")
	wordLPush, wordRPush         = []byte("LPUSH"), []byte("RPUSH")
)

// A listEdit is an element that is inserted before an index, or the element at the index, which is removed.
type listEdit struct {
	at int
	*Change
}

// applyList takes elements off both ends, as far as there are edits, and pushes the edited elements back. Every replica knows those
// commands. Edits deep inside a list are spliced instead.
func applyList(k *Merger, changes []Change) {
	var edits []listEdit
	for i := range changes {
		c := &changes[i]
		if at, _ := k.FindPosition(c.Name[1:]); c.Is.Exists && c.Was.Exists {
			k.Run(wordLSet, k.number(int64(at)), c.Is.Bytes)
		} else {
			edits = append(edits, listEdit{at, c})
		}
	}
	_, length := k.Positions()
	back := slices.IndexFunc(edits, func(e listEdit) bool { return 2*e.at >= length })
	if back < 0 {
		back = len(edits)
	}
	if rewritesMuch(k, edits, back, length) && k.MaySplice() {
		spliceList(k, edits)
		return
	}
	if back < len(edits) {
		positions, elements := editedRange(k, edits[back].at, length, edits[back:])
		trimList(k, 0, edits[back].at)
		pushList(k, false, positions, elements)
	}
	if back > 0 {
		to := edits[back-1].at
		if edits[back-1].Was.Exists {
			to++
		}
		positions, elements := editedRange(k, 0, to, edits[:back])
		_, length = k.Positions()
		trimList(k, to, length)
		slices.Reverse(positions)
		slices.Reverse(elements)
		pushList(k, true, positions, elements)
	}
}

// rewrittenBytesMax is how much of a list a merge takes off and pushes back, if each element counts for rewrittenElementBytes more.
const rewrittenBytesMax, rewrittenElementBytes = 64 << 10, 64

// rewritesMuch reports whether more than that lies between the edits and the ends. Those from back on are nearer to the last element.
func rewritesMuch(k *Merger, edits []listEdit, back, length int) bool {
	v, ok := k.Collection(object.List)
	if !ok {
		return false
	}
	list, bytes, from := object.ListOf(v.Home, v.Limits), 0, 0
	weigh := func(to int) {
		if from < to && bytes <= rewrittenBytesMax {
			list.Each(from, to, func(e object.Element) bool {
				bytes += rewrittenElementBytes + e.Len()
				return bytes <= rewrittenBytesMax
			})
		}
	}
	for i, e := range edits {
		if i != back {
			weigh(e.at)
		}
		if from = e.at; e.Was.Exists {
			from++
		}
	}
	if back < len(edits) {
		weigh(length)
	}
	return bytes > rewrittenBytesMax
}

var wordLSplice = []byte("LSPLICE")

// spliceList makes each run of adjacent edits by one command. Some elements stay, so the list does.
func spliceList(k *Merger, edits []listEdit) {
	var positions, elements [][]byte
	for moved := 0; len(edits) > 0; {
		from, count := edits[0].at, 0
		positions, elements = positions[:0], elements[:0]
		for ; len(edits) > 0 && edits[0].at == from+count && len(elements) < commandMembersMax; edits = edits[1:] {
			if e := edits[0]; e.Is.Exists {
				positions, elements = append(positions, e.Name[1:]), append(elements, e.Is.Bytes)
			} else {
				count++
			}
		}
		k.Run(wordLSplice, append([][]byte{k.number(int64(from + moved)), k.number(int64(count))}, elements...)...)
		k.SplicePositions(from+moved, count, positions)
		moved += len(elements) - count
	}
}

// editedRange returns the replacement for the elements from one index up to another.
func editedRange(k *Merger, from, to int, edits []listEdit) (positions, elements [][]byte) {
	old, _ := k.Positions()
	var list object.ListView // not read if there is no list yet
	if v, ok := k.Collection(object.List); ok {
		list = object.ListOf(v.Home, v.Limits)
	}
	for at := from; at < to || len(edits) > 0; {
		switch {
		case len(edits) == 0 || edits[0].at > at:
			positions, elements = append(positions, k.keepElement(old.Index(at))), append(elements, k.keepElement(list.Index(at)))
			at++
		case edits[0].Is.Exists:
			positions, elements, edits = append(positions, edits[0].Name[1:]), append(elements, edits[0].Is.Bytes), edits[1:]
		default:
			at, edits = at+1, edits[1:]
		}
	}
	return positions, elements
}

// trimList keeps the elements from one index up to another.
func trimList(k *Merger, from, to int) {
	switch _, length := k.Positions(); {
	case to-from == length:
		return
	case from == to:
		k.Run(wordDel)
	default:
		k.Run(wordLTrim, k.number(int64(from)), k.number(int64(to-1)))
	}
	k.TrimPositions(from, to)
}

func pushList(k *Merger, front bool, positions, elements [][]byte) {
	push := wordRPush
	if front {
		push = wordLPush
	}
	for some := range slices.Chunk(elements, commandMembersMax) {
		k.Run(push, some...)
	}
	k.PushPositions(front, positions)
}
