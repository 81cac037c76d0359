package inverted

import (
	"slices"

	"hyperkv/shard/ds"
)

// branches are an ordered list of leaves, each under a pair that is at most its first. They lie in the Go heap, in chunks without
// pointers.
type branches struct {
	chunks [][]branch
	leaves int
}

type branch struct {
	high uint64
	low  uint32
	leaf ds.Ref
}

func (b *branch) first() pair { return pair{b.high, b.low} }

const (
	// chunkBranchesMax is the length at which a chunk is split.
	chunkBranchesMax = 256
	// branchBytes is what a branch is charged, with its chunk's spare room.
	branchBytes = 24
)

// A spot is the position of a branch.
type spot struct{ chunk, index int }

func (all *branches) branchAt(s spot) *branch { return &all.chunks[s.chunk][s.index] }

func (all *branches) after(s spot) (_ spot, exists bool) {
	if s.index+1 < len(all.chunks[s.chunk]) {
		return spot{s.chunk, s.index + 1}, true
	}
	return spot{s.chunk + 1, 0}, s.chunk+1 < len(all.chunks)
}

// spotOf returns the branch under which a pair belongs: the last that is not above the pair, or else the first. There is a branch.
func (all *branches) spotOf(p pair) (s spot) {
	for n := len(all.chunks); n > 1; n -= n / 2 {
		if !p.less(all.chunks[s.chunk+n/2][0].first()) {
			s.chunk += n / 2
		}
	}
	chunk := all.chunks[s.chunk]
	for n := len(chunk); n > 1; n -= n / 2 {
		if !p.less(chunk[s.index+n/2].first()) {
			s.index += n / 2
		}
	}
	return s
}

// add puts a leaf in its place.
func (all *branches) add(first pair, leaf ds.Ref) {
	b := branch{first.high, first.low, leaf}
	if all.leaves++; all.leaves == 1 {
		all.chunks = [][]branch{{b}}
		return
	}
	s := all.spotOf(first)
	if !first.less(all.branchAt(s).first()) {
		s.index++
	}
	chunk := slices.Insert(all.chunks[s.chunk], s.index, b)
	if all.chunks[s.chunk] = chunk; len(chunk) == chunkBranchesMax {
		all.chunks[s.chunk] = slices.Clone(chunk[:len(chunk)/2])
		all.chunks = slices.Insert(all.chunks, s.chunk+1, slices.Clone(chunk[len(chunk)/2:]))
	}
}

// drop frees a leaf.
func (all *branches) drop(arena *ds.Arena, s spot) {
	arena.Free(all.branchAt(s).leaf, leafBytes)
	all.leaves--
	switch chunk := slices.Delete(all.chunks[s.chunk], s.index, s.index+1); {
	case len(chunk) == 0:
		all.chunks = slices.Delete(all.chunks, s.chunk, s.chunk+1)
	case len(chunk) < cap(chunk)/4:
		all.chunks[s.chunk] = slices.Clone(chunk)
	default:
		all.chunks[s.chunk] = chunk
	}
}
