package object

import "hyperkv/shard/ds"

// A Loose is the home of a collection that is made before it gets a key: its root is in the Go
// heap, its nodes are where they will stay. Nobody has to be told what happens to it.
type Loose struct {
	encoding Encoding
	root     []byte
	nodes    *ds.Arena
	deadline int64
	reading  *Hold // nil until readingHold
}

// Begin makes it the home of a collection with the given root, whose nodes are in an arena. It
// may have been that of another, which has a key by now or was released.
func (h *Loose) Begin(nodes *ds.Arena, e Encoding, root []byte) {
	*h = Loose{encoding: e, root: append(h.root[:0], root...), nodes: nodes}
}

// readingHold is for the trees of a Loose that is part of a PagedHome.
func (h *Loose) readingHold() *Hold {
	if h.reading == nil {
		h.reading = new(Hold)
	}
	return h.reading
}

// looseBytesKept is the longest root whose memory Reset keeps.
const looseBytesKept = 16 << 10

// Reset lets go of the arena, and of a long root.
func (h *Loose) Reset() {
	if *h = (Loose{root: h.root[:0]}); cap(h.root) > looseBytesKept {
		h.root = nil
	}
}

func (h *Loose) Change() MemberObserver     { return nil }
func (h *Loose) Encoding() Encoding         { return h.encoding }
func (h *Loose) SetEncoding(e Encoding)     { h.encoding = e }
func (h *Loose) Root() []byte               { return h.root }
func (h *Loose) Nodes() *ds.Arena           { return h.nodes }
func (h *Loose) Hold() *Hold                { return nil }
func (h *Loose) MemberDeadline() int64      { return h.deadline }
func (h *Loose) SetMemberDeadline(at int64) { h.deadline = at }

func (h *Loose) Resize(n int) []byte {
	if used := len(h.root); n > cap(h.root) {
		h.root = append(make([]byte, 0, n+n/2), h.root...)[:n]
	} else {
		h.root = h.root[:n]
		if n > used {
			clear(h.root[used:])
		}
	}
	return h.root
}
