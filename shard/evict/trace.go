package evict

import (
	"encoding/binary"
	"math"
	"math/bits"
	"sync/atomic"

	"hyperkv/shard/keyspace"
)

// A Trace has the latest uses of a small part of a shard's keys, which their hashes choose. A cache that
// is as much smaller behaves like the whole, so each policy can be tried on it. It is written under the
// shard's turn; Trial is safe for concurrent use.
type Trace struct {
	mask  uint64 // the bits of a hash that are 0 for that part
	room  int    // how many of its keys are in memory
	last  uint32
	count atomic.Uint64
	uses  [traceUses]atomic.Uint32
}

const (
	traceUses = 16 << 10
	// traceKeys is how many keys of the part are in memory at least, and half as many as at most.
	traceKeys = 128
)

// NewTrace begins a trace for a shard that has room for so many keys.
func NewTrace(keys int64) *Trace {
	shift := bits.Len64(uint64(keys) / (2 * traceKeys))
	return &Trace{mask: ^(^uint64(0) >> shift), room: int(keys >> shift)}
}

// Suits says that the trace is one for about so many keys.
func (t *Trace) Suits(keys int64) bool {
	room := int(keys >> bits.OnesCount64(t.mask))
	return max(room-t.room, t.room-room) <= traceKeys/2
}

// Note notes the use of a key.
func (t *Trace) Note(hash uint64) {
	if hash&t.mask == 0 && uint32(hash) != t.last { // which is a hit under any policy
		t.last = uint32(hash)
		t.uses[(t.count.Add(1)-1)%traceUses].Store(t.last)
	}
}

// Len is how many uses were noted.
func (t *Trace) Len() uint64 { return t.count.Load() }

// Trial returns how many misses each order has on the trace, nil while that is too short. It takes
// some milliseconds for each.
func (t *Trace) Trial(s Settings, orders ...Order) map[Order]int {
	end := t.Len()
	if end < traceUses/4 || t.room == 0 {
		return nil
	}
	uses := make([]uint32, 0, traceUses)
	for i := end - min(end, traceUses); i < end; i++ {
		uses = append(uses, t.uses[i%traceUses].Load())
	}
	misses := make(map[Order]int)
	for _, order := range orders {
		s.Policy = Policy{Order: order}
		misses[order] = Misses(s, t.room, uses, len(uses)/4)
	}
	return misses
}

// Misses plays uses of keys on a cache that has room for so many, and counts those that do not find their
// key, from the given one on. No wall time passes.
func Misses(s Settings, room int, uses []uint32, from int) (misses int) {
	db := keyspace.New()
	defer db.Close()
	c := NewChooser(NewRules().With(s, 0), []*keyspace.DB{db}, 1, 1)
	defer c.Close()
	c.Fit(int64(room), math.MaxInt64, true)
	var key [4]byte
	var arrived int64
	for i, use := range uses {
		binary.LittleEndian.PutUint32(key[:], use)
		hash := keyspace.Hash(key[:])
		if e := db.Find(hash, key[:]); e.Exists() {
			e.SetAccess(c.Use(e.Access(), true, 0))
			continue
		}
		if i >= from {
			misses++
		}
		if db.Len() >= room {
			v, _ := c.Take(NoRank, 0)
			db.Delete(v.Hash, v.Entry)
		}
		arrived++
		c.Pace(arrived, int64(room), 0)
		db.PutBytes(hash, key[:], nil, 0, c.Admit(hash, 0))
	}
	return misses
}
