package ds

import "github.com/cespare/xxhash/v2"

// Hash is the hash of a key, a member or a field: xxhash64. It has no seed, and has to stay what it
// is: hashes and sets are stored on disk in its order.
func Hash(b []byte) uint64 { return xxhash.Sum64(b) }
