package document

import (
	"encoding/binary"

	"hyperkv/internal/json/packed"
	"hyperkv/shard/object"
)

const (
	// packedBytesMax is the largest document that lies in its root.
	packedBytesMax = 32 << 10

	nodesAt     = 2 * object.TreeStateBytes
	containerAt = nodesAt + 8
	rootBytes   = containerAt + 8
)

// A Document is a view of the JSON value in a home. The values that it returns are borrowed until the next change. Its
// methods also take packed values from elsewhere. It can be opened again, and must not be copied.
type Document struct {
	home  object.Home
	large bool
	// halts reports whether the home is a snapshot's view, whose leaves may go while another leaf is looked up.
	halts bool

	// Of the large form:
	chunks, names object.Tree
	nodes         int
	lastContainer uint64

	scratch []byte
}

// Open makes d the document in a home.
func (d *Document) Open(h object.Home) {
	if d.home, d.large = h, h.Encoding() == object.JSONTree; !d.large {
		return
	}
	_, d.halts = h.(*object.Past)
	d.chunks, d.names = object.OpenTree(h, object.JSON, 0), object.OpenTree(h, object.JSON, 1)
	d.nodes = int(binary.LittleEndian.Uint64(h.Root()[nodesAt:]))
	d.lastContainer = binary.LittleEndian.Uint64(h.Root()[containerAt:])
}

// scratchBytesKept bounds the buffer that a closed Document keeps.
const scratchBytesKept = 2 * packedBytesMax

// Close lets go of the home, and of the memory that a large edit has needed.
func (d *Document) Close() {
	if d.home = nil; d.large {
		d.chunks, d.names = object.Tree{}, object.Tree{}
	}
	if cap(d.scratch) > scratchBytesKept {
		d.scratch = nil
	}
}

func (d *Document) save() {
	root := d.home.Root()
	d.chunks.Save(root)
	d.names.Save(root[object.TreeStateBytes:])
	binary.LittleEndian.PutUint64(root[nodesAt:], uint64(d.nodes))
	binary.LittleEndian.PutUint64(root[containerAt:], d.lastContainer)
}

var emptyRoot [rootBytes]byte

// Create makes d a new document with a packed value. newHome makes a home with a copy of a root.
func (d *Document) Create(value []byte, newHome func(e object.Encoding, root []byte) object.Home) {
	if len(value) <= packedBytesMax {
		d.Open(newHome(object.Raw, value))
		return
	}
	d.Open(newHome(object.JSONTree, emptyRoot[:]))
	d.fill(value)
}

// fill gives an empty document of the large form its value.
func (d *Document) fill(value []byte) {
	d.nodes = packed.Of(value).Nodes()
	d.store(nil, packed.Run(packed.Array, value, 1), placement{key: firstKey(0), bytesMax: chunkBytesMax})
	d.save()
}

// IsLarge reports whether the document lies in trees.
func (d *Document) IsLarge() bool { return d.large }

// Nodes counts all values of the document, containers included. The count does not depend on the form.
func (d *Document) Nodes() int {
	if d.large {
		return d.nodes
	}
	return d.Root().Nodes()
}

// Bytes is about how much memory the document takes.
func (d *Document) Bytes() int {
	if d.large {
		return rootBytes + d.chunks.Bytes() + d.names.Bytes()
	}
	return len(d.home.Root())
}

// BytesOf is about how much memory a value of the document takes.
func (d *Document) BytesOf(v packed.Value) int {
	if !v.IsReference() {
		return 1 + v.Bytes()
	}
	bytes := 0
	for children := d.Children(v, 0); children.More(); {
		name, child := children.Next()
		if bytes += d.BytesOf(child); v.Kind() == packed.Object {
			bytes += 1 + len(name) + entryBytes
		}
	}
	return bytes
}

// Root returns the document's value.
func (d *Document) Root() packed.Value {
	if !d.large {
		return packed.Of(d.home.Root())
	}
	c := d.chunks.First()
	items := d.chunk(&c).Items()
	_, root := items.Next()
	return root
}

// Len returns the number of a container's items.
func (d *Document) Len(v packed.Value) int {
	if !v.IsReference() {
		return v.Len()
	}
	_, count := d.span(v.Reference())
	return count
}

// Member finds a member of an object, and its rank among the members. Behind a reference the rank is 0, unless ranked asks for it.
func (d *Document) Member(v packed.Value, name []byte, ranked bool) (member packed.Value, rank int, found bool) {
	if !v.IsReference() {
		return v.Member(name)
	}
	return d.findMember(v.Reference(), name, ranked)
}

// Children walks the items of a container in either form.
type Children struct {
	d     *Document
	items packed.Items
	// next is the rank in the tree of the first item behind those in items, and end the rank behind the container.
	next, end int
	detached  bool
}

// Children returns the items of a container from a rank on, which is at most Len.
func (d *Document) Children(v packed.Value, from int) Children {
	if !v.IsReference() {
		c := Children{items: v.Items(), detached: true}
		c.items.Skip(from)
		return c
	}
	first, count := d.span(v.Reference())
	return Children{d: d, next: first + from, end: first + count}
}

// More reports whether an item is left.
func (c *Children) More() bool { return c.items.More() || c.next < c.end }

// TakeFloat32s is packed.Items.TakeFloat32s, up to the end of the chunk at hand.
func (c *Children) TakeFloat32s(dst []byte) []byte { return c.items.TakeFloat32s(dst) }

// Next takes an item. The name is nil in an array.
func (c *Children) Next() (name []byte, v packed.Value) {
	if !c.items.More() {
		cursor, offset := c.d.chunks.AtRank(c.next)
		c.items, c.next, c.detached = c.d.chunk(&cursor).Items(), c.next+cursor.Count()-offset, !c.d.halts
		c.items.Skip(offset)
	}
	if name, v = c.items.Next(); v.IsReference() && !c.detached {
		c.items.Detach() // the caller is about to look at other leaves
		c.detached = true
	}
	return name, v
}
