package journal

import (
	"encoding/binary"
	"errors"
	"math"

	"hyperkv/internal/effect"
	"hyperkv/persist/wal"
)

// Kinds of records. Their effects are a unit in the encoding of package effect.
const (
	// kindUnit is a unit of one shard: effects.
	kindUnit = wal.KindFirst + iota
	// kindShared is a unit of several in a generation that is not Linked, where each of its logs has all of it:
	// number 8 │ how many shards │ (shard │ LSN) … │ effects. The LSNs are those that the unit has in these logs.
	kindShared
	// kindCopy stands in the commit log only: see there.
	kindCopy

	// In a Linked generation each record of a unit of several shards links to the next, and the last to the first.
	// The record's group is the linked log, and its payload begins with the linked LSN.

	// kindPart is one shard's part of a split unit: LSN │ effects.
	kindPart
	// kindJoint is the first record of a joint unit: LSN │ how many shards │ effects.
	kindJoint
	// kindMarker is each other record of a joint unit: LSN │ shard and LSN of the first record.
	kindMarker
)

func isLinked(kind wal.Kind) bool { return kind == kindPart || kind == kindJoint || kind == kindMarker }

// A header is what stands before the effects of a linked record.
type header struct {
	next  place
	logs  int   // of a kindJoint
	first place // of a kindMarker
}

// headerBytesMax is more than a header takes.
const headerBytesMax = 32

// decodeHeader reads the header of a linked record, and returns a decoder of the effects.
func decodeHeader(r wal.Record) (h header, d decoder, err error) {
	d.p = r.Payload
	h.next = place{int(r.Group), uint64(d.number(math.MaxInt64))}
	switch r.Kind {
	case kindJoint:
		h.logs = d.number(shardsMax)
		d.bad = d.bad || h.logs < 2
	case kindMarker:
		h.first = place{d.number(shardsMax), uint64(d.number(math.MaxInt64))}
		d.bad = d.bad || len(d.p) > 0
	}
	if d.bad {
		err = errFormat
	}
	return h, d, err
}

// place is where a unit of several shards is in the log of one.
type place struct {
	log int
	lsn uint64
}

// errFormat is about a record whose checksum is right and whose content is not what
// this version writes.
var errFormat = errors.New("a record of the journal is not in a format that this HyperKV knows")

// decoder reads a payload. Once bad, it reads zeros.
type decoder struct {
	p   []byte
	bad bool
}

// number reads a varint that is at most max.
func (d *decoder) number(max uint64) int {
	n, size := binary.Uvarint(d.p)
	if size <= 0 || n > max {
		d.bad = true
		d.p = nil
		return 0
	}
	d.p = d.p[size:]
	return int(n)
}

// effects reads the rest of the payload as the effects of a unit, which are valid until into is used again.
func (d *decoder) effects(into *effect.Decoder) ([]effect.Effect, error) {
	effects, ok := into.Unit(d.p)
	if d.bad || !ok {
		return nil, errFormat
	}
	return effects, nil
}

// shared reads what stands before the effects of a unit of several shards.
func (d *decoder) shared(into []place) (number uint64, places []place, err error) {
	if len(d.p) < 8 {
		return 0, nil, errFormat
	}
	number = binary.LittleEndian.Uint64(d.p)
	d.p = d.p[8:]
	count := d.number(uint64(len(d.p)))
	places = into[:0]
	for i := 0; i < count && !d.bad; i++ {
		places = append(places, place{d.number(shardsMax), uint64(d.number(math.MaxInt64))})
	}
	if d.bad || len(places) < 2 {
		return 0, nil, errFormat
	}
	return number, places, nil
}
