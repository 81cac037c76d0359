package replicated

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"hyperkv/engine"
)

// What a batch of a group's log holds is told by its origin.
const (
	originEffects = iota // (database │ how many arguments │ (length │ argument) …) …, with varints
	originFences         // JSON, one in a line
	originSamples        // as effects: see audit.go
	originIntake         // effects and receipts: see receipt.go
	originSites          // JSON, one in a line: see site.go
)

var errMalformed = errors.New("effects of another node are malformed")

func appendChange(p []byte, database int, args ...[]byte) []byte {
	p = binary.AppendUvarint(binary.AppendUvarint(p, uint64(database)), uint64(len(args)))
	for _, arg := range args {
		p = append(binary.AppendUvarint(p, uint64(len(arg))), arg...)
	}
	return p
}

// A decoder reads changes into memory that it uses again.
type decoder struct {
	changes []engine.Change
	args    [][]byte
}

// decoderArgsKept is for how many arguments a decoder keeps the room.
const decoderArgsKept = 1 << 14

// decode returns what borrows from p, until forget.
func (d *decoder) decode(p []byte) ([]engine.Change, error) {
	bad := false
	number := func() int {
		n, size := binary.Uvarint(p)
		if bad = bad || size <= 0 || n > math.MaxInt64; bad {
			return 0
		}
		p = p[size:]
		return int(n)
	}
	for len(p) > 0 && !bad {
		database, first := number(), len(d.args)
		for count := number(); count > 0 && !bad; count-- {
			length := number()
			if bad = bad || length > len(p); !bad {
				d.args, p = append(d.args, p[:length:length]), p[length:]
			}
		}
		d.changes = append(d.changes, engine.Change{Database: database, Args: slices.Clip(d.args[first:])})
	}
	if bad {
		return nil, errMalformed
	}
	return d.changes, nil
}

func (d *decoder) forget() {
	clear(d.changes)
	clear(d.args)
	if d.changes, d.args = d.changes[:0], d.args[:0]; cap(d.args) > decoderArgsKept {
		*d = decoder{}
	}
}
