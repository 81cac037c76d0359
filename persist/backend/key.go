package backend

import (
	"cmp"
	"encoding/binary"
	"fmt"
)

// KeyBytes is how long a Key is when it is written.
const KeyBytes = 12

// Compare gives the order of keys.
func (k Key) Compare(other Key) int {
	return cmp.Or(cmp.Compare(k.Number, other.Number), cmp.Compare(k.Segment, other.Segment))
}

// Append writes the key so that the order of the bytes is that of the keys.
func (k Key) Append(dst []byte) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(dst, k.Number), k.Segment)
}

// ParseKey reads what Key.Append wrote.
func ParseKey(b []byte) (Key, error) {
	if len(b) != KeyBytes {
		return Key{}, fmt.Errorf("a key has %d bytes and not %d: this is not data of HyperKV", len(b), KeyBytes)
	}
	return Key{binary.BigEndian.Uint64(b), binary.BigEndian.Uint32(b[8:])}, nil
}
