package netio

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"hyperkv/internal/longcopy"
)

func TestStageSharesAFrozenReplyAndLeavesItAlone(t *testing.T) {
	buffer := longcopy.Make(longcopy.HugeBytes)[:longcopy.HugeBytes]
	reply := buffer[:2*longcopy.ChunkBytes+5]
	_, _ = rand.NewChaCha8([32]byte{}).Read(buffer[:len(reply)+chunkBytes]) // it cannot fail
	longcopy.Freeze(buffer)
	before := slices.Clone(buffer[:len(reply)+chunkBytes])

	var s stage
	s.add([]byte("first"))
	s.add(reply)
	s.add([]byte("last"))
	if &s.chunks[1][0] != &reply[0] {
		t.Error("the reply was copied")
	}
	var sent []byte
	for s.bytes > 0 {
		some := s.front()[:min(len(s.front()), 10_000)]
		sent = append(sent, some...)
		s.discard(len(some))
	}
	if !bytes.Equal(sent, slices.Concat([]byte("first"), before[:len(reply)], []byte("last"))) || !bytes.HasPrefix(buffer, before) {
		t.Error("other bytes were sent, or the frozen buffer has changed")
	}
}
