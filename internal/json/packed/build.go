package packed

import (
	"encoding/binary"
	"hash/maphash"
	"math/bits"

	"hyperkv/internal/longcopy"
)

// Values are built by appending to a slice. A container is its items between Open and a function that closes it.

const (
	// paddedBytes is the length of a count or length in an open container, and openBytes that of its header.
	paddedBytes = 5
	openBytes   = 1 + 2*paddedBytes
	// movedBytesMax is the largest content that Close moves to shorten the header. Without a bound, a large value would
	// be moved once for each container around it.
	movedBytesMax = 64 << 10
	// UntaggedMin is the fewest floats that an array stores without tags.
	UntaggedMin = 8
	// comparedNamesMax is up to how many names are compared with each other. More are hashed.
	comparedNamesMax = 16
)

func appendBytes(dst, p []byte) []byte { return longcopy.Append(dst, p) }

// AppendNull appends null.
func AppendNull(dst []byte) []byte { return append(dst, tagNull) }

// AppendBool appends a boolean.
func AppendBool(dst []byte, b bool) []byte {
	if b {
		return append(dst, tagTrue)
	}
	return append(dst, tagFalse)
}

// AppendString appends a string or a member's name, which must be valid UTF-8.
func AppendString(dst, text []byte) []byte {
	return appendBytes(appendStringHeader(dst, len(text)), text)
}

// AppendJoined appends the string that two texts make.
func AppendJoined(dst, front, back []byte) []byte {
	return appendBytes(appendBytes(appendStringHeader(dst, len(front)+len(back)), front), back)
}

func appendStringHeader(dst []byte, length int) []byte {
	if length <= shortStringMax {
		return append(dst, byte(length))
	}
	return binary.AppendUvarint(append(dst, tagLongString), uint64(length))
}

// AppendReference appends a reference to an array or object.
func AppendReference(dst []byte, kind Kind, number uint64) []byte {
	return binary.AppendUvarint(append(dst, containerTag(kind)+tagArrayRef-tagArray), number)
}

// Append appends the value.
func (v Value) Append(dst []byte) []byte { return appendBytes(v.appendHeader(dst), v.body) }

func (v Value) appendHeader(dst []byte) []byte {
	if v.Kind() == String {
		return appendStringHeader(dst, len(v.body))
	}
	if dst = append(dst, v.tag); v.IsContainer() && !v.IsReference() {
		if dst = binary.AppendUvarint(dst, uint64(v.count)); !v.IsUntagged() {
			dst = binary.AppendUvarint(dst, uint64(len(v.body)))
		}
	}
	return dst
}

// Open begins a container, and returns where it begins.
func Open(dst []byte) (_ []byte, at int) { return append(dst, make([]byte, openBytes)...), len(dst) }

// Close ends the container that begins at a position. The names of an object must be unique.
func Close(dst []byte, at int, kind Kind, count int) []byte {
	v := Run(kind, dst[at+openBytes:], count)
	if len(v.body) <= movedBytesMax {
		return moveDown(dst, at, v)
	}
	dst[at] = v.tag
	putPadded(dst[at+1:], count)
	putPadded(dst[at+1+paddedBytes:], len(v.body))
	return dst
}

func putPadded(p []byte, n int) {
	for i := range paddedBytes - 1 {
		p[i], n = byte(n)|0x80, n>>7
	}
	p[paddedBytes-1] = byte(n)
}

// moveDown writes a value, whose content lies further on in dst, over the header of an open container.
func moveDown(dst []byte, at int, v Value) []byte {
	at = len(v.appendHeader(dst[:at]))
	return dst[:at+longcopy.Copy(dst[at:], v.body)]
}

// CloseArray is Close for an array, which loses its tags if it consists of floats.
func CloseArray(dst []byte, at, count int) []byte {
	v, end := Run(Array, dst[at+openBytes:], count), len(dst)
	floats := count >= UntaggedMin
	for p := v.body; floats && len(p) > 0; p = p[sizeOf(p):] {
		floats = kinds[p[0]] == Float
	}
	for tag := byte(tagFloat32); floats && tag <= tagFloat64; tag++ {
		fits := tag != tagFloat64 || count*floatBytes(tag) < len(v.body)
		for items := v.Items(); fits && items.More(); {
			_, element := items.Next()
			dst, fits = element.appendAs(dst, tag)
		}
		if fits {
			return moveDown(dst, at, Value{tag: tag + untagged, count: v.count, body: dst[end:]})
		}
		dst = dst[:end]
	}
	return Close(dst, at, Array, count)
}

// CloseObject is Close for an object whose names may repeat. A name keeps its first position and gets its last value.
func CloseObject(dst []byte, at, count int) []byte {
	body := dst[at+openBytes:]
	if !hasDuplicates(body, count) {
		return Close(dst, at, Object, count)
	}
	body = appendBytes(nil, body)
	object, last := Run(Object, body, count), map[string]Value{}
	for items := object.Items(); items.More(); {
		name, v := items.Next()
		last[string(name)] = v
	}
	dst, count = dst[:at+openBytes], len(last)
	for items := object.Items(); items.More(); {
		name, _ := items.Next()
		if v, ok := last[string(name)]; ok {
			dst = v.Append(AppendString(dst, name))
			delete(last, string(name))
		}
	}
	return Close(dst, at, Object, count)
}

// nameSeed keeps a client from choosing names that collide. No result depends on it.
var nameSeed = maphash.MakeSeed()

// hasDuplicates reports whether two members may have the same name. It errs only if two hashes of 63 bits are equal.
func hasDuplicates(members []byte, count int) bool {
	items := Run(Object, members, count).Items()
	if count <= comparedNamesMax {
		var names [comparedNamesMax][]byte
		for i := range count {
			names[i], _ = items.Next()
			for _, earlier := range names[:i] {
				if string(earlier) == string(names[i]) {
					return true
				}
			}
		}
		return false
	}
	var few [256]uint64
	table := few[:]
	if 2*count > len(table) {
		table = make([]uint64, 1<<bits.Len(uint(count+count/2)))
	}
	for mask := uint64(len(table) - 1); items.More(); {
		name, _ := items.Next()
		hash := maphash.Bytes(nameSeed, name) | 1<<63
		slot := hash & mask
		for ; table[slot] != 0; slot = (slot + 1) & mask {
			if table[slot] == hash {
				return true
			}
		}
		table[slot] = hash
	}
	return false
}
