package lua

import (
	"strings"
	"unsafe"
)

// Program is a compiled chunk. Immutable, shared by machines.
type Program struct {
	main *prototype
}

// prototype is what all closures of one function have in common. Immutable.
type prototype struct {
	code      []instruction
	lines     []int32 // of each instruction
	constants []Value
	inner     []*prototype
	captures  []capture
	locals    []local
	textBytes int // of the strings among the constants, and of the names of locals and captures

	chunk  string
	line   int // where the function begins; 0 for a chunk
	params int
	vararg bool
	size   int // registers
}

// local says in which instructions a register holds which variable.
type local struct {
	name     string
	register int
	from, to int
}

// Bytes is about how much memory the program occupies.
func (p *Program) Bytes() int { return p.main.bytesWithInner() }

func (p *prototype) bytesWithInner() int {
	n := p.bytes()
	for _, inner := range p.inner {
		n += inner.bytesWithInner()
	}
	return n
}

// bytes is what the prototype occupies without those inside it.
func (p *prototype) bytes() int {
	return int(unsafe.Sizeof(*p)) + len(p.code)*(instructionBytes+lineBytes) + len(p.constants)*valueBytes +
		len(p.locals)*localBytes + len(p.captures)*captureBytes + p.textBytes
}

// Compile reads a chunk. Its name is shown in messages: "=name" as name, "@file" as
// file, anything else as a piece of source. An error is an *Error.
//
// check may be nil. Whenever compiling has taken some more memory, which is every few
// microseconds, check is called with the bytes so far. It may block. Its error ends the compilation, and is
// returned as it is. The program does not refer to the source.
func Compile(source, chunkName string, check func(bytes int) error) (p *Program, err error) {
	// Lexer, parser and generator throw their errors.
	defer func() {
		switch thrown := recover().(type) {
		case nil:
		case *Error:
			p, err = nil, thrown
		case checkFailed:
			p, err = nil, thrown.err
		default:
			panic(thrown)
		}
	}()
	chunk, meter := strings.Clone(chunkID(chunkName)), &meter{check: check, checkAt: meterStepBytes}
	return &Program{main: generate(parse(source, chunk, meter), chunk, make(map[string]Value, 16), meter)}, nil
}
