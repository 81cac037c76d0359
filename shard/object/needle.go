package object

import (
	"unsafe"

	"hyperkv/shard/ds"
)

// A needle is a short element that is looked for in a packed hash or set.
//
// Each entry says where the next begins, so a search that reads it waits for memory at each step. But neighbours mostly
// have one shape. As long as the first bytes of their elements say so, the search goes on by a step that it knows
// already, and the processor runs ahead (BenchmarkBursts).
type needle struct {
	space [1 + shortTextMax]byte
	size  int
}

// shortTextMax is the longest text whose packed form begins with all of its length.
const shortTextMax = 63

// set makes it an element, and says whether that is short enough.
func (n *needle) set(e Element) bool {
	if !e.isInt && len(e.text) > shortTextMax {
		return false
	}
	n.size = e.Pack(n.space[:])
	return true
}

// find returns where in run, from an offset on, the entry is that begins with the needle, or the end. An entry is
// one element, or with pairs two. An element has one packed form only.
func (n *needle) find(run []byte, at int, pairs bool) (int, bool) {
	packed := n.space[:n.size]
	// Names mostly differ at their ends.
	last, before := n.size-1, max(n.size-2, 0)
	lastByte, byteBefore := packed[last], packed[before]
	for until := min(packedNearBytes/2, len(run)); at < len(run); {
		if at >= until { // ask for what comes behind the next stretch
			until = min(at+packedNearBytes, len(run))
			if until < len(run) {
				ds.Prefetch(unsafe.Pointer(&run[until]), min(packedNearBytes, len(run)-until))
			}
		}
		head, step := run[at], packedLen(run[at:])
		secondAt := 0
		if pairs {
			secondAt = step
			step += packedLen(run[at+secondAt:])
		}
		secondHead, alike := run[at+secondAt], head == packed[0]
		even := tellsSize(head) && tellsSize(secondHead)
		for {
			if alike && (run[at+last]^lastByte)|(run[at+before]^byteBefore) == 0 && string(run[at:at+n.size]) == string(packed) {
				return at, true
			}
			at += step
			if !even || at >= until || run[at] != head || run[at+secondAt] != secondHead {
				break
			}
		}
	}
	return at, false
}

// tellsSize says whether all packed elements that begin with a byte have one size.
func tellsSize(head byte) bool { return head-pack12BitText > pack32BitText-pack12BitText }
