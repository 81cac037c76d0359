package datatype

import (
	"crypto/sha1"
	"crypto/subtle"
	"encoding/binary"

	"hyperkv/internal/longcopy"
)

// A Digest is the state of a checksum over values, computed as DEBUG DIGEST of Redis 7.0 does, bit for bit. Data that
// has an order is chained, and data without an order is added. The zero Digest is that of nothing.
//
// That a member expires counts, and when it does so does not: servers that were given the same commands may be some
// milliseconds apart. A member that has expired is not there, even if it still takes up room.
//
// SHA-1 secures nothing here. Callers use fips140.WithoutEnforcement.
type Digest [sha1.Size]byte

// Redis' numbers of the types, with one of which each Type.Digest begins.
const (
	digestString = iota
	digestList
	digestSet
	digestZSet
	digestHash
	DigestModule // any type that Redis has as a module
	digestStream
)

// memberExpires is added to the digest of a member that has a deadline, as in Redis 7.4.
var memberExpires = []byte("!!hexpire!!")

// Add takes data in; the order of additions does not matter.
func (d *Digest) Add(data []byte) {
	if len(data) <= longcopy.ChunkBytes {
		d.Merge(sha1.Sum(data))
		return
	}
	// One call of SHA-1 cannot be preempted. The copy keeps data from escaping to the heap.
	sum, chunk := sha1.New(), make([]byte, longcopy.ChunkBytes)
	for len(data) > 0 {
		n := copy(chunk, data)
		sum.Write(chunk[:n])
		data = data[n:]
	}
	d.Merge(Digest(sum.Sum(nil)))
}

// Chain takes data in as the successor of all earlier data.
func (d *Digest) Chain(data []byte) {
	d.Add(data)
	*d = sha1.Sum(d[:])
}

// ChainNumber is Chain for a number.
func (d *Digest) ChainNumber(n uint32) {
	var b [4]byte
	binary.BigEndian.PutUint32(b[:], n)
	d.Chain(b[:])
}

// Merge takes in all that was added to another digest.
func (d *Digest) Merge(other Digest) { subtle.XORBytes(d[:], d[:], other[:]) }
