package merging

import (
	"bytes"
	"slices"

	"hyperkv/engine/internal/commands/json/document"
	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/json/packed"
	"hyperkv/shard/ledger"
)

// By rule 3 the winning write of a container may be sent with its content, which then follows the write's "{" or "[":
//
//	content   length │ JSON text │ array …          one for each array of the text, parents first; none if no array is edited
//	array     0 if all its positions are implicit,  or  1 │ (length │ position) … for each element

// A recipient is the site for which keys are being gathered.
type recipient struct {
	seen ledger.Vector
	// whole says that the site is sent whole partitions.
	whole bool
	// mayBeAhead says that it may have a stream's groups without some entries, which then need the acknowledgements again. See pieces.go.
	mayBeAhead bool
	// level is the feature level that it has named.
	level int
}

// needsContent reports whether the recipient may lack the content of a node. reissued says that the document's reissue is new to it.
func (to *recipient) needsContent(name []byte, p *ledger.Place, reissued bool) bool {
	if to.whole { // it takes all of the document or nothing
		return isRoot(name)
	}
	return !to.seen.Has(winnerOf(p)) || reissued && isRoot(name)
}

// attachContent adds the content to the winning write of a place that is filled, if that is a container.
func (k *key) attachContent(name []byte, p *ledger.Place) {
	winner := winnerOf(p)
	at := slices.IndexFunc(p.Writes, func(w ledger.Write) bool { return w.Dot == winner && isContainer(w.Value) })
	if at >= 0 {
		p.Writes[at].Value = k.appendContent(slices.Clip(p.Writes[at].Value), name)
	}
}

// appendContent appends the content of the container whose "{" or "[" dst ends with. It appends nothing if the data has another value.
func (k *key) appendContent(dst, name []byte) []byte {
	n, _ := k.findNode(name, nil)
	if !n.exists || !n.value.IsContainer() || datatype.AppendNodeText(nil, n.value)[0] != dst[len(dst)-1] {
		return dst
	}
	d := &k.document.Document
	var printer document.Printer
	printer.Value(d, n.value)
	dst = ledger.AppendBytes(dst, printer.Text)
	if _, indexed := k.index(); !indexed {
		return dst
	}
	end := len(dst)
	eachArray(d, n.value, slices.Clone(name), func(array []byte, length int) (positions [][]byte) {
		if a := k.positionsOf(array, length); a.edited && a.len() == length {
			positions = a.all()
		}
		if len(positions) != length || length == 0 {
			dst = append(dst, 0)
			return nil
		}
		dst = append(dst, 1)
		for _, position := range positions {
			dst = ledger.AppendBytes(dst, position)
		}
		end = len(dst)
		return positions
	})
	return dst[:end]
}

// eachArray visits the arrays of a value with a name, parents first. visit borrows the array's name, and returns the positions of
// its elements, or nil if all are implicit.
func eachArray(d *document.Document, v packed.Value, name []byte, visit func(name []byte, length int) (positions [][]byte)) {
	var positions [][]byte
	if v.Kind() == packed.Array {
		positions = visit(name, d.Len(v))
	}
	var room [nodeBytesUsual]byte
	for rank, children := 0, d.Children(v, 0); children.More() && !v.IsUntagged(); rank++ {
		switch member, child := children.Next(); {
		case !child.IsContainer():
		case v.Kind() == packed.Object:
			eachArray(d, child, appendStep(name, stepMember, member), visit)
		case positions == nil:
			eachArray(d, child, appendStep(name, stepElement, ledger.AppendAdopted(room[:0], 0, rank)), visit)
		default:
			eachArray(d, child, appendStep(name, stepElement, positions[rank]), visit)
		}
	}
}

// detachContent moves the content of a node from its write to the member.
func (m *member) detachContent() {
	m.content = nil
	for i := range m.place.Writes {
		if w := &m.place.Writes[i]; isContainer(w.Value) && len(w.Value) > 1 {
			w.Value, m.content = w.Value[:1], w.Value[1:]
		}
	}
}

// contentText returns the JSON text of the container that the member shows. Without content, which only a damaged site leaves out,
// the container is empty.
func (m *member) contentText() []byte {
	switch {
	case m.content != nil:
		return (&ledger.Reader{Bytes: m.content}).Text()
	case bytes.HasPrefix(ledger.Latest(m.place.Writes).Bytes, []byte{'['}):
		return []byte("[]")
	}
	return []byte("{}")
}

// readContent reads the member's content, and calls edited, unless that is nil, with each array that has positions. It returns how
// deep the content is nested, and false if the content is malformed.
func (m *member) readContent(edited func(array []byte, positions [][]byte)) (depth int, ok bool) {
	r := ledger.Reader{Bytes: m.content}
	text := r.Text()
	if edited != nil && !r.More() {
		return 0, true
	}
	value, err := packed.Parse(nil, text, packed.Exact)
	if shown := ledger.Latest(m.place.Writes).Bytes; err != nil || !isContainer(shown) || text[0] != shown[0] {
		return 0, false
	}
	if r.More() {
		eachArray(new(document.Document), packed.Of(value), slices.Clone(m.name), func(array []byte, length int) (positions [][]byte) {
			if !r.More() || r.Byte() == 0 {
				return nil
			}
			for i := 0; i < length && r.Err() == nil; i++ {
				positions = append(positions, r.Text())
				r.Require(ledger.IsPosition(positions[i]) && (i == 0 || bytes.Compare(positions[i-1], positions[i]) < 0))
			}
			if r.Err() != nil {
				return nil
			}
			if edited != nil {
				edited(array, positions)
			}
			return positions
		})
	}
	return packed.Of(value).Depth(), r.Err() == nil && !r.More()
}

// nodeFits reports whether a node from another site, which has passed fits, is one that a document can have.
func (m *member) nodeFits() bool {
	depth, ok := depthOf(m.name)
	nested := 0
	for _, w := range m.place.Writes {
		if ok = ok && (w.State == ledger.Gone && len(w.Value) == 0 || w.State == ledger.Holds && w.Deadline == 0); isContainer(w.Value) {
			nested = 1
		}
	}
	if ok && m.content != nil {
		nested, ok = m.readContent(nil)
	}
	return ok && depth+nested <= packed.DepthMax
}
