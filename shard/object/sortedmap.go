package object

import (
	"bytes"
	"encoding/binary"

	"hyperkv/shard/ds"
)

// A SortedMap is a tree of items in the byte order of their keys, for a type that is declared outside this package.
// Its leaves are ordered leaves:
//
//	item: length of the key │ length of the value │ key │ value      the lengths are varints
//
// Items are changed by their ranks, so that the caller can search before Home.Change, and write afterwards. Keys and
// values are borrowed until the next change. Owned by the shard's turn.
type SortedMap struct{ Tree }

var mapItems = itemFormat{
	size: func(p []byte) int { _, _, size := mapItemAt(p); return size },
	key:  func(p []byte) Key { key, _, _ := mapItemAt(p); return keyOfText(key) },
}

func mapItemAt(p []byte) (key, value []byte, size int) {
	keyBytes, valueBytes, at := uint64(p[0]), uint64(p[1]), 2
	if keyBytes|valueBytes >= 0x80 {
		var more int
		keyBytes, at = binary.Uvarint(p)
		valueBytes, more = binary.Uvarint(p[at:])
		at += more
	}
	middle := at + int(keyBytes)
	size = middle + int(valueBytes)
	return p[at:middle], p[middle:size], size
}

func keyOfText(text []byte) Key { return Key{prefixOf(text), prefixOf(text[min(len(text), 8):])} }

// Find returns the rank of the item with a key, or else the rank at which that item belongs.
func (m *SortedMap) Find(key []byte) (rank int, value []byte, found bool) {
	if m.count == 0 {
		return 0, nil, false
	}
	c := m.Seek(keyOfText(key), func(leaf ds.Ref) int {
		first, _, _ := mapItemAt(m.Leaf(leaf))
		return bytes.Compare(first, key)
	})
	leaf := m.prefetchedLeaf(c.Leaf())
	for rank = c.Rank(); len(leaf) > 0; rank++ {
		other, value, size := mapItemAt(leaf)
		if order := bytes.Compare(other, key); order == 0 {
			return rank, value, true
		} else if order > 0 {
			break
		}
		leaf = leaf[size:]
	}
	return rank, nil, false
}

// locate returns the leaf of the item with a rank, and the item's offset there.
func (m *SortedMap) locate(rank int) (c Cursor, leaf []byte, at int) {
	c, before := m.AtRank(rank)
	leaf = m.Leaf(c.Leaf())
	for range before {
		_, _, size := mapItemAt(leaf[at:])
		at += size
	}
	return c, leaf, at
}

// At returns the item with a rank, which must be below Len.
func (m *SortedMap) At(rank int) (key, value []byte) {
	_, leaf, at := m.locate(rank)
	key, value, _ = mapItemAt(leaf[at:])
	return key, value
}

// Each visits the items from one rank up to another, which is at most Len.
func (m *SortedMap) Each(from, to int, visit func(rank int, key, value []byte)) {
	if from >= to {
		return
	}
	c, leaf, at := m.locate(from)
	for rank := from; rank < to; rank++ {
		if at == len(leaf) {
			c.Next()
			leaf, at = m.Leaf(c.Leaf()), 0
		}
		key, value, size := mapItemAt(leaf[at:])
		visit(rank, key, value)
		at += size
	}
}

// Put makes the item for which Find has answered rank and found, and returns the value, for the caller to write. A
// value that keeps its length keeps its bytes too. The key must not be borrowed from the map.
func (m *SortedMap) Put(rank int, found bool, key []byte, valueBytes int) (value []byte) {
	c, at, old := m.First(), 0, 0
	var leaf []byte
	if found {
		c, leaf, at = m.locate(rank)
		old = mapItems.size(leaf[at:])
	} else if rank > 0 {
		c, leaf, at = m.locate(rank - 1)
		at += mapItems.size(leaf[at:])
	}
	var room [2 * binary.MaxVarintLen64]byte
	lengths := binary.AppendUvarint(binary.AppendUvarint(room[:0], uint64(len(key))), uint64(valueBytes))
	item := m.makeRoom(&c, at, old, len(lengths)+len(key)+valueBytes, keyOfText(key), &mapItems)
	item = item[copy(item, lengths):]
	return item[copy(item, key):]
}

// Remove removes the item with a rank, which must be below Len.
func (m *SortedMap) Remove(rank int) {
	c, leaf, at := m.locate(rank)
	m.removeItems(&c, at, mapItems.size(leaf[at:]), 1, &mapItems)
}
