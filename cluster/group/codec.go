package group

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
)

// Everything that is stored or sent begins with the version of its format. Numbers are varints, and texts
// have their length before them.
const version = 1

var errMalformed = errors.New("it is malformed")

func appendNumbers(p []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		p = binary.AppendUvarint(p, n)
	}
	return p
}

func appendText[T string | []byte](p []byte, text T) []byte {
	return append(appendNumbers(p, uint64(len(text))), text...)
}

func bit(set bool) uint64 {
	if set {
		return 1
	}
	return 0
}

// A decoder reads zeros after its first error.
type decoder struct {
	rest []byte
	err  error
}

func newDecoder(p []byte) decoder {
	d := decoder{rest: p}
	if v := d.number(); v != version {
		d.fail(fmt.Errorf("it has version %d of its format, and this HyperKV knows version %d", v, version))
	}
	return d
}

func (d *decoder) fail(err error) {
	if d.err == nil {
		d.rest, d.err = nil, err
	}
}

func (d *decoder) atMost(most uint64) uint64 {
	n, size := binary.Uvarint(d.rest)
	if size <= 0 || n > most {
		d.fail(errMalformed)
		return 0
	}
	d.rest = d.rest[size:]
	return n
}

// number reads one that can be added to another.
func (d *decoder) number() uint64 { return d.atMost(math.MaxInt64) }

func (d *decoder) flag() bool { return d.atMost(1) == 1 }

func (d *decoder) text() (text []byte) {
	n := d.number()
	if n > uint64(len(d.rest)) {
		d.fail(errMalformed)
		return nil
	}
	text, d.rest = d.rest[:n:n], d.rest[n:]
	return text
}

// result names what was read if it was not right.
func (d *decoder) result(what string) error {
	if d.err != nil {
		return fmt.Errorf("read %s: %w", what, d.err)
	}
	return nil
}
