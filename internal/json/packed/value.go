package packed

import "encoding/binary"

// DepthMax is how deep arrays and objects may be nested.
const DepthMax = 127

const (
	shortStringMax = 0x7f
	smallIntMax    = 63

	tagSmallInt   = 0x80
	tagDecimal    = 0xc0
	tagInt        = 0xd0
	tagNull       = 0xe0
	tagFalse      = 0xe1
	tagTrue       = 0xe2
	tagUint       = 0xe3
	tagLongString = 0xe4
	tagFloat32    = 0xe5
	tagShort32    = 0xe6
	tagFloat64    = 0xe7
	tagArray      = 0xf0
	tagObject     = 0xf1
	tagFloat32s   = 0xf2
	tagShort32s   = 0xf3
	tagFloat64s   = 0xf4
	tagArrayRef   = 0xf5
	tagObjectRef  = 0xf6

	// untagged is the distance from the tag of a float to the tag of an array of such floats.
	untagged = tagFloat32s - tagFloat32
)

// A Kind is the type of a JSON value. Integers and floats are apart, so that 1.0 stays 1.0.
type Kind uint8

// The kinds. Their numbers are part of digests.
const (
	Null Kind = iota
	Boolean
	Integer
	Float
	String
	Array
	Object
)

var kindNames = [...]string{"null", "boolean", "integer", "number", "string", "array", "object"}

// String returns the name that JSON.TYPE answers.
func (k Kind) String() string { return kindNames[k] }

// kinds has the Kind of each tag, and fixedSizes the size of its values, 0 if that varies.
var kinds, fixedSizes = func() (kinds [256]Kind, sizes [256]uint8) {
	set := func(tag int, kind Kind, size int) { kinds[tag], sizes[tag] = kind, uint8(size) }
	for n := range shortStringMax + 1 {
		set(n, String, 1+n)
	}
	for n := range smallIntMax + 1 {
		set(tagSmallInt+n, Integer, 1)
	}
	for n := range powersOfTen {
		set(tagDecimal+n, Float, 0)
	}
	for n := range 8 {
		set(tagInt+n, Integer, 2+n)
	}
	set(tagNull, Null, 1)
	set(tagFalse, Boolean, 1)
	set(tagTrue, Boolean, 1)
	set(tagUint, Integer, 9)
	set(tagLongString, String, 0)
	set(tagFloat32, Float, 5)
	set(tagShort32, Float, 5)
	set(tagFloat64, Float, 9)
	for _, tag := range []int{tagArray, tagFloat32s, tagShort32s, tagFloat64s, tagArrayRef} {
		set(tag, Array, 0)
	}
	set(tagObject, Object, 0)
	set(tagObjectRef, Object, 0)
	return kinds, sizes
}()

// A Value is a view of a packed value. It borrows the bytes that it was read from.
type Value struct {
	tag   byte
	count uint32 // of an array's elements or an object's members
	body  []byte // the content, without counts and lengths
}

// Of returns the value that p begins with.
func Of(p []byte) Value {
	v, _ := read(p)
	return v
}

// read returns the value that p begins with, and its size.
func read(p []byte) (v Value, size int) {
	tag := p[0]
	if size = int(fixedSizes[tag]); size > 0 {
		return Value{tag: tag, body: p[1:size]}, size
	}
	first, n := binary.Uvarint(p[1:])
	at, count, length := 1+n, first, uint64(0)
	switch tag {
	case tagLongString:
		count, length = 0, first
	case tagArray, tagObject:
		length, n = binary.Uvarint(p[at:])
		at += n
	case tagFloat32s, tagShort32s, tagFloat64s:
		length = first * uint64(floatBytes(tag-untagged))
	default: // the varint is the content
		return Value{tag: tag, body: p[1:at]}, at
	}
	size = at + int(length)
	return Value{tag: tag, count: uint32(count), body: p[at:size]}, size
}

func sizeOf(p []byte) int {
	size := int(fixedSizes[p[0]])
	if size == 0 {
		_, size = read(p)
	}
	return size
}

func floatBytes(tag byte) int { return int(fixedSizes[tag]) - 1 }

// Run returns an array or object whose items are given without a header.
func Run(kind Kind, items []byte, count int) Value {
	return Value{tag: containerTag(kind), count: uint32(count), body: items}
}

// StringOf returns a string, whose text must be valid UTF-8.
func StringOf(text []byte) Value { return Value{tag: tagLongString, body: text} }

func containerTag(kind Kind) byte {
	if kind == Object {
		return tagObject
	}
	return tagArray
}

// Kind returns the value's type.
func (v Value) Kind() Kind { return kinds[v.tag] }

// IsContainer reports whether the value is an array or an object, or a reference to one.
func (v Value) IsContainer() bool { return v.tag >= tagArray }

// IsNumber reports whether the value is an integer or a float.
func (v Value) IsNumber() bool { return v.Kind() == Integer || v.Kind() == Float }

// IsUntagged reports whether the value is an array of floats without tags.
func (v Value) IsUntagged() bool { return v.tag >= tagFloat32s && v.tag <= tagFloat64s }

// IsReference reports whether the value stands for a container that lies elsewhere. Such a value has no items.
func (v Value) IsReference() bool { return v.tag >= tagArrayRef }

// Reference returns the number of the container that a reference stands for.
func (v Value) Reference() uint64 {
	number, _ := binary.Uvarint(v.body)
	return number
}

// Bool returns the value of a boolean.
func (v Value) Bool() bool { return v.tag == tagTrue }

// Text returns the bytes of a string.
func (v Value) Text() []byte { return v.body }

// Len returns the number of a container's items.
func (v Value) Len() int { return int(v.count) }

// Bytes returns the size of the content, without tag, count and length.
func (v Value) Bytes() int { return len(v.body) }

// Slice returns some elements of an untagged array.
func (v Value) Slice(from, to int) Value {
	width := floatBytes(v.tag - untagged)
	return Value{tag: v.tag, count: uint32(to - from), body: v.body[from*width : to*width]}
}

// Member finds a member of an object. Its rank is its position among the members; without one, the rank is Len.
func (v Value) Member(name []byte) (member Value, rank int, found bool) {
	for p := v.body; len(p) > 0; rank++ {
		var candidate []byte
		if candidate, p = readName(p); string(candidate) == string(name) {
			return Of(p), rank, true
		}
		p = p[sizeOf(p):]
	}
	return Value{}, rank, false
}

func readName(p []byte) (name, rest []byte) {
	if n := int(p[0]); n <= shortStringMax {
		return p[1 : 1+n], p[1+n:]
	}
	v, size := read(p)
	return v.body, p[size:]
}

// Nodes counts the value and all values inside it. A reference counts as one.
func (v Value) Nodes() int {
	n := 1 + v.Len()
	if v.IsContainer() && !v.IsUntagged() {
		for items := v.Items(); items.More(); {
			if _, child := items.Next(); child.IsContainer() {
				n += child.Nodes() - 1
			}
		}
	}
	return n
}

// Depth returns how deep the containers of the value are nested: 0 for a scalar.
func (v Value) Depth() int {
	if !v.IsContainer() {
		return 0
	}
	deepest := 0
	for items := v.Items(); !v.IsUntagged() && items.More(); {
		_, child := items.Next()
		deepest = max(deepest, child.Depth())
	}
	return 1 + deepest
}

// Items walks the elements of an array or the members of an object.
type Items struct {
	tag  byte // of the container
	rest []byte
}

// Items returns the items of a container that is no reference.
func (v Value) Items() Items { return Items{v.tag, v.body} }

// More reports whether an item is left.
func (it *Items) More() bool { return len(it.rest) > 0 }

// Next takes an item. The name is nil in an array.
func (it *Items) Next() (name []byte, v Value) {
	size := 0
	if it.tag > tagObject {
		size = floatBytes(it.tag - untagged)
		v = Value{tag: it.tag - untagged, body: it.rest[:size]}
	} else {
		if it.tag == tagObject {
			name, it.rest = readName(it.rest)
		}
		v, size = read(it.rest)
	}
	it.rest = it.rest[size:]
	return name, v
}

// Skip passes over n items.
func (it *Items) Skip(n int) {
	p := it.rest
	switch it.tag {
	case tagObject:
		n *= 2
		fallthrough
	case tagArray:
		for ; n > 0; n-- {
			p = p[sizeOf(p):]
		}
	default:
		p = p[n*floatBytes(it.tag-untagged):]
	}
	it.rest = p
}

// Copy takes n items, and appends them with their tags.
func (it *Items) Copy(dst []byte, n int) []byte {
	taken := *it
	it.Skip(n)
	taken.rest = taken.rest[:len(taken.rest)-len(it.rest)]
	return taken.CopyRest(dst)
}

// CopyRest is Copy for all items that are left.
func (it *Items) CopyRest(dst []byte) []byte {
	if it.tag <= tagObject {
		dst, it.rest = appendBytes(dst, it.rest), nil
	}
	for it.More() {
		_, v := it.Next()
		dst = append(append(dst, v.tag), v.body...)
	}
	return dst
}

// Detach copies the items that are left, so that they outlive the bytes that they were read from.
func (it *Items) Detach() { it.rest = appendBytes(nil, it.rest) }
