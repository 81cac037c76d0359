package effect

import (
	"bytes"
)

// An Effect is what a command did, as the command that does it again: absolute times instead of relative ones, the
// outcome instead of the condition. Applied in order to the state before, effects give the state after.
type Effect struct {
	Database int
	Args     [][]byte // the command's name first; borrowed unless the holder says otherwise
}

// Clone returns a copy of e that borrows nothing.
func Clone(e Effect) Effect {
	args := make([][]byte, len(e.Args))
	for i, arg := range e.Args {
		args[i] = bytes.Clone(arg)
	}
	return Effect{Database: e.Database, Args: args}
}
