package effect

import (
	"bytes"
	"unsafe"
)

// An Effect is what a command did, as the command that does it again: absolute times instead of relative ones, the
// outcome instead of the condition. Applied in order to the state before, effects give the state after.
type Effect struct {
	Database int
	Args     [][]byte // the command's name first; borrowed unless the holder says otherwise
}

// Record is any type with the fields of Effect. The Go API has four, which must stay different types: shard.Effect,
// engine.Change, journal.Effect and replication.Effect.
type Record interface {
	~struct {
		Database int
		Args     [][]byte
	}
}

// As returns the same effects as a slice of another type. The result shares the memory of effects: nothing is copied or
// allocated. Go converts a pointer between such types, but not a slice; Record guarantees that the layouts are equal.
func As[To, From Record](effects []From) []To {
	return unsafe.Slice((*To)(unsafe.Pointer(unsafe.SliceData(effects))), len(effects))
}

// Clone returns a copy of e that borrows nothing.
func Clone(e Effect) Effect {
	args := make([][]byte, len(e.Args))
	for i, arg := range e.Args {
		args[i] = bytes.Clone(arg)
	}
	return Effect{Database: e.Database, Args: args}
}
