package scripting

import (
	"hash/maphash"
	"sync/atomic"
)

// strays remembers which scripts have come to keys that they had not declared, so that they
// get all shards from the start. It knows them by what clients call them: the source, the SHA1, the
// name of a function.
//
// It is a hint and may be wrong: who is not known begins twice, who is known by mistake
// takes more than needed. That is why all servers of a process may share it, and two scripts may
// drive each other out. Safe for concurrent use.
type strays struct {
	seed  maphash.Seed
	any   atomic.Bool
	names [straysMax]atomic.Uint64
}

// straysMax is a power of two.
const straysMax = 4096

var wanderers = strays{seed: maphash.MakeSeed()}

func (s *strays) place(name []byte) (slot *atomic.Uint64, hash uint64) {
	hash = maphash.Bytes(s.seed, name) | 1
	return &s.names[hash>>32%straysMax], hash
}

func (s *strays) add(name []byte) {
	slot, hash := s.place(name)
	slot.Store(hash)
	s.any.Store(true)
}

func (s *strays) has(name []byte) bool {
	if !s.any.Load() {
		return false
	}
	slot, hash := s.place(name)
	return slot.Load() == hash
}

// wide says that a script is known to need more than the shards of its keys.
func wide(args [][]byte) bool { return wanderers.has(args[1]) }
