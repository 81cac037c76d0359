package merging

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"unicode/utf8"

	"hyperkv/engine/internal/commands/json/document"
	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/json/packed"
	"hyperkv/shard"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// JSON documents merge by path.
//
// Each value of a document, a node, is a place that is also a counter. The place holds a scalar as JSON text, and of a container
// only "{" or "[". A container has no identity but the dot that wrote it. The name of a node is its path:
//
//	name   datatype.TagNode │ step …
//	step   'm' │ length │ the name of a member,   or   'e' │ length │ the position of an element
//
// So the name of a container is a prefix of the names inside it, and parents sort first. The root is an ordinary member of its key:
// Clears, expiry, rescues and conflicts of types see only the root. The inner nodes follow five rules.
//
//  1. Writing a value makes one note, however large the value is. All inside the value counts as settled, because whoever edits
//     there has seen the write.
//  2. Whoever replaces or removes a container drops all notes and positions inside it, without tombstones.
//  3. A peer that has not seen the dot of a container is sent the container's present content with the place. If the container wins
//     there, the peer stores the notes inside it as they come.
//  4. Other nodes are joined, parents first. A node is skipped unless its sender has seen the winning write of each ancestor.
//  5. The merging site withdraws a container that loses to a concurrent write. Its content is gone, so it must never show again.
//
// documentrecord.go has a command's part, documentsend.go the sender's and documentmerge.go the receiver's. documentindex.go keeps
// the positions of elements, and levels.go keeps documents from older sites.

const stepMember, stepElement = 'm', 'e'

var nameRoot = []byte{datatype.TagNode}

func isRoot(name []byte) bool  { return len(name) == 1 && name[0] == datatype.TagNode }
func isInner(name []byte) bool { return len(name) > 1 && name[0] == datatype.TagNode }

// isContainer reports whether the text of a node is that of an array or object.
func isContainer(text []byte) bool { return len(text) > 0 && (text[0] == '{' || text[0] == '[') }

func appendStep(name []byte, kind byte, text []byte) []byte {
	return ledger.AppendBytes(append(name, kind), text)
}

func readStep(r *ledger.Reader) (kind byte, text []byte) { return r.Byte(), r.Text() }

// depthOf returns the number of steps in the name of a node. ok is false if the name is malformed.
func depthOf(name []byte) (depth int, ok bool) {
	r := ledger.Reader{Bytes: name[1:]}
	for ; r.More(); depth++ {
		before := len(r.Bytes)
		kind, text := readStep(&r)
		var length [binary.MaxVarintLen64]byte
		r.Require(before-len(r.Bytes) == 1+binary.PutUvarint(length[:], uint64(len(text)))+len(text)) // a node has only one name
		r.Require(kind == stepMember && utf8.Valid(text) || kind == stepElement && ledger.IsPosition(text))
	}
	return depth, r.Err() == nil
}

// winnerOf returns the dot of the write that a node shows, Settled if there is none.
func winnerOf(p *ledger.Place) (dot ledger.Dot) {
	for _, w := range p.Writes {
		if w.State != ledger.Gone && w.Dot.Later(dot) {
			dot = w.Dot
		}
	}
	return dot
}

// An openDocument is the key's document, for reading while the ledger is read and changed. Owned by the shard's turn.
type openDocument struct {
	document.Document
	// home is a copy, because the reader uses its collections again for the ledger.
	home shard.Collection
	// path is the JSONPath of the node that was found last.
	path []byte
}

// openDocument returns the key's document, valid until the data changes; nil if the key holds none.
func (k *key) openDocument() *document.Document {
	home := k.collection(k.database, object.JSON)
	if home == nil {
		return nil
	}
	k.document.home = *home
	k.document.Open(&k.document.home)
	return &k.document.Document
}

// A node is where a name leads in the data. It is valid until the data changes, or the next node is found.
type node struct {
	value  packed.Value
	exists bool
	// Of an inner node: its parent's name and length, and its own position and rank if the parent is an array.
	parent   []byte
	siblings int
	position []byte
	rank     int
	// path selects the node, and parentPath its parent.
	path, parentPath []byte
}

// findNode follows a name through the key's document. ok is false unless all ancestors are there, and are containers of the right
// kinds. With a vector, that must also have the winning write of each ancestor: rule 4.
func (k *key) findNode(name []byte, seen *ledger.Vector) (n node, ok bool) {
	d := k.openDocument()
	if d == nil {
		return n, false
	}
	n.value, n.exists, n.path = d.Root(), true, append(k.document.path[:0], '$')
	for r := (ledger.Reader{Bytes: name[1:]}); r.More(); {
		n.parent, n.parentPath = name[:len(name)-len(r.Bytes)], n.path
		kind, text := readStep(&r)
		container := n.value
		if !n.exists || !container.IsContainer() || (container.Kind() == packed.Array) != (kind == stepElement) {
			return node{}, false
		}
		if seen != nil {
			if k.loadMember(n.parent, &k.place); !seen.Has(winnerOf(&k.place)) {
				return node{}, false
			}
		}
		if n.siblings, n.position = d.Len(container), nil; kind == stepMember {
			n.value, _, n.exists = d.Member(container, text, false)
			n.path = document.AppendMemberPath(n.path, text)
			continue
		}
		positions := k.positionsOf(n.parent, n.siblings)
		n.rank, n.exists = positions.rankOf(text)
		n.position, n.rank = text, min(n.rank, n.siblings) // which is less only if the data is damaged
		if n.exists = n.exists && n.rank < n.siblings; n.exists {
			children := d.Children(container, n.rank)
			_, n.value = children.Next()
		}
		n.path = document.AppendElementPath(n.path, n.rank)
	}
	if cap(n.path) <= keptBytes {
		k.document.path = n.path
	}
	return n, true
}

// shownOf is what the data shows of a node, kept.
func (k *key) shownOf(n *node) ledger.Value {
	if !n.exists {
		return ledger.Value{}
	}
	return ledger.Value{Exists: true, Bytes: datatype.AppendNodeText(k.room(nodeBytesUsual), n.value)}
}

// nodeBytesUsual has room for any number.
const nodeBytesUsual = 32

// sumOfNode is the sum of a value for an audit. Neither the order of members nor the stored form counts.
func sumOfNode(d *document.Document, v packed.Value) uint64 {
	sum := uint64(v.Kind())
	switch {
	case v.Kind() == packed.String:
		return mix(mix(sum, uint64(len(v.Text()))), hashOfText(v.Text()))
	case v.IsNumber():
		var text [nodeBytesUsual]byte
		return mix(sum, shard.Hash(v.AppendNumberText(text[:0])))
	case v.Bool():
		return mix(sum, 0)
	case !v.IsContainer():
		return sum
	}
	for children := d.Children(v, 0); children.More(); {
		if name, child := children.Next(); v.Kind() == packed.Array {
			sum = mix(sum, sumOfNode(d, child))
		} else {
			sum += mix(shard.Hash(name), sumOfNode(d, child))
		}
	}
	return mix(sum, uint64(d.Len(v)))
}

// describeNode returns the path of a node for people. An element has its position in place of an index.
func describeNode(name []byte) []byte {
	path := []byte{'$'}
	for r := (ledger.Reader{Bytes: name[1:]}); r.More(); {
		if kind, text := readStep(&r); kind == stepMember {
			path = append(append(path, '.'), text...)
		} else {
			path = fmt.Appendf(path, "[%x]", text)
		}
	}
	return path
}

// isInside reports whether a node lies inside a container, which may be nil for none.
func isInside(name, container []byte) bool {
	return container != nil && bytes.HasPrefix(name, container)
}
