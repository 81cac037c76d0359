package comparison

import (
	"container/heap"
	"slices"
)

// mostProbableHits are the counted hits of a cache that always holds the most probable keys
// of a TraceZipf. Nothing can expect more without knowing the future.
func (t Trace) mostProbableHits(capacity int) (hits int) {
	for _, key := range t.requests[t.countedFrom():] {
		if int(key) < capacity {
			hits++
		}
	}
	return hits
}

// beladyHits are the hits, from a request on, of a cache that evicts the key whose next use
// is furthest away. That may be the key which just came, as it may in a server.
func beladyHits(requests []uint32, capacity, countedFrom int) (hits int) {
	// A resident key is known by the position of its next use. The positions of past hits stay
	// in the heap, where they lie below all that are to come and so are never taken.
	var kept furthestFirst
	willHit := make([]bool, len(requests))
	resident := 0
	for i, next := range nextUses(requests) {
		if willHit[i] {
			resident--
			if i >= countedFrom {
				hits++
			}
		}
		if next == 0 {
			continue
		}
		heap.Push(&kept, next)
		willHit[next] = true
		if resident++; resident > capacity {
			willHit[heap.Pop(&kept).(int32)] = false
			resident--
		}
	}
	return hits
}

// nextUses says for each request where its key comes again; 0 is never.
func nextUses(requests []uint32) []int32 {
	next, seenAt := make([]int32, len(requests)), make([]int32, slices.Max(requests)+1)
	for i, key := range slices.Backward(requests) {
		next[i], seenAt[key] = seenAt[key], int32(i)
	}
	return next
}

// furthestFirst is a max-heap of positions in a trace.
type furthestFirst []int32

func (h furthestFirst) Len() int           { return len(h) }
func (h furthestFirst) Less(i, j int) bool { return h[i] > h[j] }
func (h furthestFirst) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *furthestFirst) Push(position any) { *h = append(*h, position.(int32)) }

func (h *furthestFirst) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
