package lexicon

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"sort"
)

// PagesMax is how many pages a Set may have. It is part of the stored form.
const PagesMax = 256

// A Pair is a group of synonyms and one of its words, or a word of a dictionary and nothing.
type Pair struct{ Key, Value []byte }

// Compare orders pairs by their keys, and then by their values.
func (p Pair) Compare(other Pair) int {
	if order := bytes.Compare(p.Key, other.Key); order != 0 {
		return order
	}
	return bytes.Compare(p.Value, other.Value)
}

func pageOf(key []byte) int { return int(crc32.ChecksumIEEE(key) % PagesMax) }

// A page has the pairs of some keys. The nil page is empty. Immutable once it is in a Set.
type page struct {
	bytes []byte
	// starts has the offset of each pair.
	starts []uint32
}

func (p *page) len() int {
	if p == nil {
		return 0
	}
	return len(p.starts)
}

func (p *page) stored() []byte {
	if p == nil {
		return nil
	}
	return p.bytes
}

func (p *page) at(i int) (pair Pair) {
	pair, _, _ = cutPair(p.bytes[p.starts[i]:])
	return pair
}

// position returns where a pair is or would be.
func (p *page) position(pair Pair) (at int, exists bool) {
	return sort.Find(p.len(), func(i int) int { return pair.Compare(p.at(i)) })
}

func cutText(from []byte) (text, rest []byte, ok bool) {
	length, size := binary.Uvarint(from)
	if size <= 0 || length > uint64(len(from)-size) || size > 1 && from[size-1] == 0 { // a length has one form
		return nil, nil, false
	}
	end := size + int(length)
	return from[size:end:end], from[end:], true
}

func cutPair(from []byte) (pair Pair, rest []byte, ok bool) {
	if pair.Key, rest, ok = cutText(from); ok {
		pair.Value, rest, ok = cutText(rest)
	}
	return pair, rest, ok
}

var errDamaged = errors.New("a page of words is damaged")

// parsePage keeps the bytes.
func parsePage(number int, stored []byte) (*page, error) {
	if len(stored) == 0 {
		return nil, nil
	}
	p := &page{bytes: stored}
	var last Pair
	for rest := stored; len(rest) > 0; {
		pair, behind, ok := cutPair(rest)
		if !ok || pageOf(pair.Key) != number || p.len() > 0 && last.Compare(pair) >= 0 {
			return nil, errDamaged
		}
		p.starts, last, rest = append(p.starts, uint32(len(stored)-len(rest))), pair, behind
	}
	return p, nil
}

// toggled returns a page with those of some ordered pairs that this page lacks, and without those that it has.
func (p *page) toggled(pairs []Pair) *page {
	room := len(p.stored())
	for _, pair := range pairs {
		room += len(pair.Key) + len(pair.Value) + 4
	}
	next, from := &page{make([]byte, 0, room), make([]uint32, 0, p.len()+len(pairs))}, 0
	for _, pair := range pairs {
		at, exists := p.position(pair)
		if next.appendRange(p, from, at); exists {
			from = at + 1
			continue
		}
		from, next.starts = at, append(next.starts, uint32(len(next.bytes)))
		for _, text := range [...][]byte{pair.Key, pair.Value} {
			next.bytes = append(binary.AppendUvarint(next.bytes, uint64(len(text))), text...)
		}
	}
	if next.appendRange(p, from, p.len()); next.len() == 0 {
		return nil
	} else if 2*next.len() < cap(next.starts) || 2*len(next.bytes) < room {
		return &page{bytes.Clone(next.bytes), slices.Clone(next.starts)}
	}
	return next
}

func (p *page) appendRange(other *page, from, to int) {
	if from == to {
		return
	}
	begin, end := other.starts[from], uint32(len(other.bytes))
	if to < other.len() {
		end = other.starts[to]
	}
	for _, start := range other.starts[from:to] {
		p.starts = append(p.starts, uint32(len(p.bytes))+start-begin)
	}
	p.bytes = append(p.bytes, other.bytes[begin:end]...)
}
