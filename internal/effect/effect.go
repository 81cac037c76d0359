package effect

import "bytes"

// An Effect is what a command did, as the command that does it again: absolute times instead of relative ones, the
// outcome instead of the condition. Applied in order to the state before, effects give the state after.
//
// Importable packages export Effect under aliases, so its fields are part of the Go API.
type Effect struct {
	Database int
	Args     [][]byte // the command's name first; borrowed unless the holder says otherwise
}

// Collect returns copies of the count effects that at returns one by one. at may reuse its memory from call to call.
func Collect(count int, at func(i int) (database int, args [][]byte)) []Effect {
	effects := make([]Effect, count)
	for i := range effects {
		database, args := at(i)
		effects[i] = Clone(Effect{Database: database, Args: args})
	}
	return effects
}

// Clone returns a copy of e that borrows nothing.
func Clone(e Effect) Effect {
	args := make([][]byte, len(e.Args))
	for i, arg := range e.Args {
		args[i] = bytes.Clone(arg)
	}
	return Effect{Database: e.Database, Args: args}
}
