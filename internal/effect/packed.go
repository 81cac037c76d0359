package effect

import (
	"bytes"
	"slices"
	"sync"

	"hyperkv/internal/invariant"
	"hyperkv/internal/s2block"
)

// A short effect takes several times its bytes as an Effect, because each argument has a slice header. So a long unit may hold
// packed effects. A packed effect stands for several effects: its Database is their negative count, and its one argument is
// their batch, compressed, since each key's name is there several times. It exists only in memory, and AppendUnit encodes it as
// the effects that it stands for.

// Pack returns one packed effect for at least one effect. The result borrows nothing.
func Pack(effects []Effect) Effect {
	scratch := packScratch.Get().(*[]byte)
	defer packScratch.Put(scratch)
	size := batchBytes(effects)
	*scratch = appendEffects(slices.Grow((*scratch)[:0], size+s2block.MaxEncodedLen(size)), effects)
	block := s2block.Encode((*scratch)[size:cap(*scratch)], *scratch)
	return Effect{Database: -count(effects), Args: [][]byte{bytes.Clone(block)}}
}

var packScratch = sync.Pool{New: func() any { return new([]byte) }}

func (e Effect) isPacked() bool { return e.Database < 0 }

// ArgBytes is the length of an effect's arguments, or that of a packed effect's batch.
func (e Effect) ArgBytes() (size int) {
	if e.isPacked() {
		size, _ = s2block.DecodedLen(e.Args[0]) // appendBatch meets the same error
		return size
	}
	for _, arg := range e.Args {
		size += len(arg)
	}
	return size
}

// appendBatch appends the batch of a packed effect.
func (e Effect) appendBatch(dst []byte) []byte {
	size := e.ArgBytes()
	dst = slices.Grow(dst, size)[:len(dst)+size]
	_, err := s2block.Decode(dst[len(dst)-size:], e.Args[0])
	invariant.Assert(err == nil, "a packed effect is corrupt")
	return dst
}

// count returns how many effects a list stands for.
func count(effects []Effect) (n int) {
	for i := range effects {
		n += max(1, -effects[i].Database)
	}
	return n
}

// EachRun calls f with the runs of plain effects that a list stands for, in order. f borrows each run.
func EachRun(effects []Effect, f func(run []Effect)) {
	from := 0
	for i := range effects {
		if e := effects[i]; e.isPacked() {
			if from < i {
				f(effects[from:i])
			}
			f(e.unpack())
			from = i + 1
		}
	}
	if from < len(effects) {
		f(effects[from:])
	}
}

// unpack returns the effects of a packed effect.
func (e Effect) unpack() []Effect {
	d := Decoder{effects: make([]Effect, 0, -e.Database)}
	effects, ok := d.Batch(e.appendBatch(nil))
	invariant.Assert(ok, "a packed effect is malformed")
	return effects
}

// clonedBytesMax is up to which length Unpack copies an effect.
const clonedBytesMax = 1 << 10

// Unpack returns the plain effects that a list stands for, without those of databases from databasesMax on. The result borrows
// from the list, and is the list itself if that needs no change.
func Unpack(effects []Effect, databasesMax int) []Effect {
	hasPacked := slices.ContainsFunc(effects, Effect.isPacked)
	if !hasPacked && !slices.ContainsFunc(effects, func(e Effect) bool { return e.Database >= databasesMax }) {
		return effects
	}
	plain := make([]Effect, 0, len(effects))
	EachRun(effects, func(run []Effect) {
		for i := range run {
			if e := run[i]; e.Database < databasesMax {
				if hasPacked && e.ArgBytes() <= clonedBytesMax { // or the effects that are left out would stay in memory
					e = Clone(e)
				}
				plain = append(plain, e)
			}
		}
	})
	return plain
}
