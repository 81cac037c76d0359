package effect

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"hyperkv/internal/longcopy"
)

// Append appends one effect to a batch.
func Append(dst []byte, database int, args ...[]byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(database))
	dst = binary.AppendUvarint(dst, uint64(len(args)))
	for _, arg := range args {
		dst = longcopy.Append(binary.AppendUvarint(dst, uint64(len(arg))), arg)
	}
	return dst
}

// AppendUnit appends effects as a unit.
func AppendUnit(dst []byte, effects []Effect) []byte {
	return appendEffects(binary.AppendUvarint(dst, uint64(count(effects))), effects)
}

func appendEffects(dst []byte, effects []Effect) []byte {
	for i := range effects {
		if e := effects[i]; e.isPacked() {
			dst = e.appendBatch(dst)
		} else {
			dst = Append(dst, e.Database, e.Args...)
		}
	}
	return dst
}

// UnitBytes is how many bytes AppendUnit appends.
func UnitBytes(effects []Effect) int { return VarintBytes(count(effects)) + batchBytes(effects) }

// batchBytes is how many bytes appendEffects appends.
func batchBytes(effects []Effect) (size int) {
	for i := range effects {
		e := effects[i]
		if e.isPacked() {
			size += e.ArgBytes()
			continue
		}
		size += VarintBytes(e.Database) + VarintBytes(len(e.Args))
		for _, arg := range e.Args {
			size += VarintBytes(len(arg)) + len(arg)
		}
	}
	return size
}

// VarintBytes is how many bytes binary.AppendUvarint appends for n.
func VarintBytes(n int) int { return (bits.Len(uint(n)|1) + 6) / 7 }

// A Decoder reads units and batches into memory that it reuses. The effects that it returns borrow their arguments
// from the input, and are valid until the Decoder's next call. No input makes it panic, or take more memory than is
// proportional to the input. The zero value is ready. It belongs to one goroutine.
type Decoder struct {
	effects []Effect
	args    [][]byte // backs the Args of the last effects
}

const (
	// unitDatabaseMax is the highest database that a unit may name. In a batch, whoever applies an effect checks it.
	unitDatabaseMax = 1 << 20
	// argsKeptMax is for how many arguments and effects a Decoder keeps its memory after Reset.
	argsKeptMax = 1 << 14
)

// Unit decodes p, and reports whether p is exactly one unit.
func (d *Decoder) Unit(p []byte) (_ []Effect, ok bool) {
	d.effects, d.args = d.effects[:0], d.args[:0]
	count, p, ok := readNumber(p, uint64(len(p)))
	for ; ok && count > 0; count-- {
		p, ok = d.readEffect(p, unitDatabaseMax)
	}
	if !ok || len(p) > 0 {
		return nil, false
	}
	return d.effects, true
}

// Batch decodes p, and reports whether p is a batch of whole effects.
func (d *Decoder) Batch(p []byte) (_ []Effect, ok bool) {
	d.effects, d.args = d.effects[:0], d.args[:0]
	for len(p) > 0 {
		if p, ok = d.readEffect(p, math.MaxInt); !ok {
			return nil, false
		}
	}
	return d.effects, true
}

// Reset drops the references to the last input, and the memory that an unusually large input has needed.
func (d *Decoder) Reset() {
	clear(d.effects)
	clear(d.args)
	if d.effects, d.args = d.effects[:0], d.args[:0]; max(cap(d.args), cap(d.effects)) > argsKeptMax {
		*d = Decoder{}
	}
}

// readEffect adds the effect at the start of p to d.effects.
func (d *Decoder) readEffect(p []byte, databaseMax uint64) (rest []byte, ok bool) {
	database, p, ok := readNumber(p, databaseMax)
	if !ok {
		return nil, false
	}
	count, p, ok := readNumber(p, uint64(len(p))) // no argument takes less than a byte
	if !ok {
		return nil, false
	}
	if len(d.args)+count > cap(d.args) { // no copy, since the effects so far keep the old array in memory
		d.args = make([][]byte, 0, max(count, min(2*cap(d.args), argsKeptMax)))
	}
	first := len(d.args)
	for range count {
		var length int
		if length, p, ok = readNumber(p, math.MaxInt); !ok || length > len(p) {
			return nil, false
		}
		d.args, p = append(d.args, p[:length:length]), p[length:]
	}
	d.effects = append(d.effects, Effect{Database: database, Args: slices.Clip(d.args[first:])})
	return p, true
}

// readNumber reads a varint that is at most limit.
func readNumber(p []byte, limit uint64) (n int, rest []byte, ok bool) {
	value, size := binary.Uvarint(p)
	if size <= 0 || value > limit {
		return 0, nil, false
	}
	return int(value), p[size:], true
}
