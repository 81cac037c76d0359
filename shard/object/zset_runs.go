package object

import (
	"container/heap"
	"encoding/binary"
	"slices"

	"hyperkv/internal/longcopy"
)

// A ZSetRuns makes a sorted set of members that come in any order, and never has the set in memory twice:
//
//  1. A ZSetBuilder collects members. Each time it has runBytes, they become a sorted run, in the form of the leaves.
//  2. The runs are merged into the tree by score. Each chunk of a run is given back when it has been read.
//  3. The hashes have been divided into parts meanwhile, as in a Batch. Each part is sorted into the tree by member, and given back.
//
// A set that is smaller than one run is left to the ZSetBuilder. The zero value is empty.
type ZSetRuns struct {
	builder ZSetBuilder
	runs    runHeap
	members int // of the runs
}

const (
	runBytes = 4 << 20
	// hashItemBytes are those of a member in a part: hash 4 │ score 8.
	hashItemBytes = 4 + scoreBytes
)

// A zsetRun is items in their order: score │ packed member.
type zsetRun struct {
	batchPart
	at int // in the first chunk
}

func (r *zsetRun) first() (bits uint64, member Element, item []byte) {
	item = r.chunks[0][r.at:]
	member, _ = Unpack(item[scoreBytes:])
	return binary.LittleEndian.Uint64(item), member, item[:scoreBytes+PackedLen(item[scoreBytes:])]
}

// drop takes the first item, of so many bytes, and reports whether another is left.
func (r *zsetRun) drop(bytes int) bool {
	if r.at += bytes; r.at == len(r.chunks[0]) {
		longcopy.Discard(r.chunks[0])
		r.chunks[0] = nil
		r.chunks, r.at = r.chunks[1:], 0
	}
	return len(r.chunks) > 0
}

// A runHeap has the run with the lowest first item on top.
type runHeap []*zsetRun

func (h runHeap) Len() int      { return len(h) }
func (h runHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *runHeap) Push(r any)   { *h = append(*h, r.(*zsetRun)) }

func (h *runHeap) Pop() (last any) {
	last, *h = (*h)[len(*h)-1], (*h)[:len(*h)-1]
	return last
}

func (h runHeap) Less(i, j int) bool {
	x, m, _ := h[i].first()
	y, n, _ := h[j].first()
	return x < y || x == y && m.Compare(n) < 0
}

// Len is how many members there are.
func (r *ZSetRuns) Len() int { return r.members + r.builder.Len() }

// Reset empties r.
func (r *ZSetRuns) Reset() {
	r.builder.Reset()
	r.runs, r.members = nil, 0
}

// Add adds a copy of a member.
func (r *ZSetRuns) Add(member Element, score float64) {
	if r.builder.Bytes() >= runBytes {
		r.endRun()
	}
	r.builder.Add(member, score)
}

func (r *ZSetRuns) endRun() {
	b, run := &r.builder, new(zsetRun)
	b.sort()
	for _, e := range b.entries {
		packed := b.members[e.member:]
		packed = packed[:PackedLen(packed)]
		item := run.room(scoreBytes + len(packed))
		binary.LittleEndian.PutUint64(item, e.bits)
		longcopy.Copy(item[scoreBytes:], packed)
	}
	heap.Push(&r.runs, run)
	r.members += len(b.entries)
	b.entries, b.members = b.entries[:0], b.members[:0]
}

// Root is ZSetBuilder.Root.
func (r *ZSetRuns) Root(l *Limits) (e Encoding, root []byte) {
	if len(r.runs) == 0 {
		return r.builder.Root(l)
	}
	return ZSetFor(l, zsetPackedMax+1, 0)
}

// Fill is ZSetBuilder.Fill, and reports whether a member was added twice. Then the set is only good for being released.
func (r *ZSetRuns) Fill(h Home, l *Limits) (twice bool) {
	if len(r.runs) == 0 {
		r.builder.Fill(h, l)
		return r.builder.Twice()
	}
	r.endRun()
	z := ZSetOf(h, l)
	shared := z.indexParts(z.mergeRuns(&r.runs))
	z.save()
	return len(shared) > 0 && z.hasTwice(shared)
}

// mergeRuns is step 2.
func (z *ZSetView) mergeRuns(runs *runHeap) []batchPart {
	parts, leaves := make([]batchPart, 1<<partBits), leafBuilder{tree: &z.byScore, format: &zsetByScore}
	for len(*runs) > 0 {
		var digits [20]byte
		bits, member, item := (*runs)[0].first()
		longcopy.Copy(leaves.room(len(item)), item)
		hash := memberHash(member.Bytes(digits[:0]))
		room := parts[hash>>(32-partBits)].room(hashItemBytes)
		binary.LittleEndian.PutUint32(room, hash)
		binary.LittleEndian.PutUint64(room[4:], bits)
		if (*runs)[0].drop(len(item)) {
			heap.Fix(runs, 0)
		} else {
			heap.Pop(runs)
		}
	}
	leaves.flush()
	return parts
}

// indexParts is step 3. It returns the hashes that several members share.
func (z *ZSetView) indexParts(parts []batchPart) (shared map[uint32]bool) {
	shared = map[uint32]bool{}
	leaves := leafBuilder{tree: &z.byMember, format: &zsetByMember}
	var b ZSetBuilder
	for i := range parts {
		b.entries, b.byHash = slices.Grow(b.entries[:0], parts[i].count), false
		for _, chunk := range parts[i].chunks {
			for item := range slices.Chunk(chunk, hashItemBytes) {
				b.entries = append(b.entries, zsetEntry{hash: binary.LittleEndian.Uint32(item), bits: binary.LittleEndian.Uint64(item[4:])})
			}
			longcopy.Discard(chunk)
		}
		parts[i] = batchPart{}
		b.sortByHash()
		for at, e := range b.entries {
			if putMember(leaves.room(memberItem), e.hash, e.bits); at > 0 && b.entries[at-1].hash == e.hash {
				shared[e.hash] = true
			}
		}
	}
	leaves.flush()
	return shared
}

// hasTwice reports whether a member with one of the hashes is there twice.
func (z *ZSetView) hasTwice(hashes map[uint32]bool) (twice bool) {
	var digits [20]byte
	seen := map[string]bool{}
	z.Range(0, z.Len()-1, false, func(member Element, _ float64) bool {
		if text := member.Bytes(digits[:0]); hashes[memberHash(text)] {
			twice, seen[string(text)] = seen[string(text)], true
		}
		return !twice
	})
	return twice
}
