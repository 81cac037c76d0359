package scripting

import (
	"bytes"

	"hyperkv/engine"
)

// These are the OnlyReads of EVAL, EVALSHA and FCALL: whether the script has declared no-writes.

func sourceOnlyReads(_ *engine.Engine, args [][]byte) bool {
	var s script
	header, _, _ := bytes.Cut(args[1], []byte("\n"))
	return s.readHeader(string(header)) == nil && s.flags&noWrites != 0
}

func namedOnlyReads(e *engine.Engine, args [][]byte) bool {
	s := keeperOf(e).cache.named(args[1])
	return s != nil && s.flags&noWrites != 0
}

func functionOnlyReads(e *engine.Engine, args [][]byte) bool {
	f := keeperOf(e).shelf.function(args[1])
	return f != nil && f.flags&noWrites != 0
}
