package object

import (
	"encoding/binary"
	"math"
)

// probedMax is how many members a set may have for probeTwoPacked. It is the default of set_max_listpack_entries.
const probedMax = 128

// probeTwoPacked visits the members of the first set that the second set has, or with !shared those that it lacks. Only these
// are hashed and sorted. It reports false, and does nothing, unless the sets are two small listpacks.
func (m *SetMerge) probeTwoPacked(room *mergeRoom, shared bool, visit Visit) bool {
	if len(m.sources) != 2 || !m.sources[0].isSmallListpack() || !m.sources[1].isSmallListpack() {
		return false
	}
	first, second := m.sources[0].root, m.sources[1].root
	var table [2 * probedMax]uint16 // the offsets of the second set's members, by open addressing
	for _, at := binary.Uvarint(second); at < len(second); {
		size := packedLen(second[at:])
		slot := probeSlot(second[at : at+size])
		for table[slot] != 0 {
			slot++
		}
		table[slot], at = uint16(at), at+size
	}

	var digits [20]byte
	for _, at := binary.Uvarint(first); at < len(first); {
		packed, found := first[at:at+packedLen(first[at:])], false // an element has one packed form only
		for slot := probeSlot(packed); table[slot] != 0 && !found; slot++ {
			other := second[table[slot]:]
			found = len(other) >= len(packed) && string(other[:len(packed)]) == string(packed)
		}
		if at += len(packed); found == shared {
			e, _ := Unpack(packed)
			room.items = append(room.items, hashedMember{e, memberHash(e.Bytes(digits[:]))})
		}
	}
	for _, member := range room.sortFrom(0) {
		if !visit(member.Element, member.hash) {
			break
		}
	}
	return true
}

func (s *mergeSource) isSmallListpack() bool {
	return s.encoding == Listpack && s.size <= probedMax && len(s.root) <= math.MaxUint16
}

// probeSlot is a quick hash of a packed element. Members that collide on purpose cost probedMax comparisons each.
func probeSlot(packed []byte) uint8 {
	const factor = 0x9e3779b97f4a7c15
	var h uint64
	if len(packed) < 8 {
		for _, b := range packed {
			h = h<<8 | uint64(b)
		}
		return uint8(h * factor >> 56)
	}
	for at := 0; at < len(packed)-8; at += 8 {
		h = (h ^ binary.BigEndian.Uint64(packed[at:])) * factor
	}
	return uint8((h ^ binary.BigEndian.Uint64(packed[len(packed)-8:])) * factor >> 56)
}
