package effect

import (
	"encoding/binary"

	"hyperkv/internal/longcopy"
)

// A Builder encodes a batch as Append does, but in parts once the batch is long. So a growing batch is never copied, and
// neither is an argument in a frozen buffer (longcopy.Freeze). The batch is all Parts, followed by the Tail. A Builder belongs
// to one goroutine.
type Builder struct {
	Parts [][]byte // not to be changed
	Tail  []byte
}

// Append appends one effect.
func (b *Builder) Append(database int, args [][]byte) {
	tail := binary.AppendUvarint(b.Tail, uint64(database))
	tail = binary.AppendUvarint(tail, uint64(len(args)))
	for _, arg := range args {
		switch tail = binary.AppendUvarint(tail, uint64(len(arg))); {
		case len(tail)+len(arg) <= longcopy.ChunkBytes:
			tail = append(tail, arg...)
		case len(arg) <= longcopy.ChunkBytes:
			b.Parts, tail = append(b.Parts, tail), append([]byte(nil), arg...)
		default:
			b.Parts, tail = append(b.Parts, tail, longcopy.Keep(arg)), nil
		}
	}
	b.Tail = tail
}
