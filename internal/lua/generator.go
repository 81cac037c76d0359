package lua

import (
	"fmt"
	"math"
	"strings"
	"unsafe"
)

const registersMax = 250

// generator writes the instructions of one function.
//
// Registers are a stack: the lower ones belong to the local variables in scope, those
// above hold what is being computed. A value is only written to the register of a
// variable when everything it is made of has been read.
type generator struct {
	function *functionNode
	out      *prototype
	meter    *meter
	line     int32 // of the next instruction
	free     int   // the first free register
	owned    int   // registers below this one belong to variables
	scope    []*variable
	starts   []int // where the variables in scope became visible
	loop     *loop

	texts   map[string]Value // all strings of the chunk, so that equal ones have one address
	strings map[string]int
	numbers map[uint64]int
	// simple are the constants for nil, true and false, by the kinds of their expressions, counted from 1.
	simple [exprFalse + 1]int
}

type loop struct {
	outer  *loop
	scope  int // variables outside
	breaks jumps
}

// jumps are instructions that will go to the same place. The value is the last one,
// counted from 1; until the place is known, each holds the one before in its x.
type jumps int

func generate(f *functionNode, chunk string, texts map[string]Value, meter *meter) *prototype {
	const room = 32 // instructions
	meter.take(int(unsafe.Sizeof(prototype{})) + room*(instructionBytes+lineBytes))
	g := &generator{function: f, texts: texts, meter: meter, line: int32(f.line), out: &prototype{
		chunk: chunk, line: f.line, params: len(f.params), vararg: f.vararg, captures: f.captures, size: 2,
		code: make([]instruction, 0, room), lines: make([]int32, 0, room),
	}}
	for _, c := range f.captures {
		g.out.textBytes += len(c.variable.name)
	}
	for _, v := range f.params {
		g.push()
		g.declare(v)
	}
	if f.arg != nil {
		r := g.push()
		g.declare(f.arg)
		if f.usesArg && !f.usesDots {
			g.emit(opArg, r, 0, 0, 0)
		} else if f.usesArg {
			g.emit(opNil, r, r, 0, 0)
		}
	}
	g.statements(f.body)
	g.line = int32(f.endLine)
	g.emit(opReturn0, 0, 0, 0, 0)
	g.leave(0, false)
	return g.out
}

// Instructions

func (g *generator) emit(op opcode, a, b, c, x int) int {
	g.meter.take(growth * (instructionBytes + lineBytes))
	g.out.code = append(g.out.code, encode(op, a, b, c, int32(x)))
	g.out.lines = append(g.out.lines, g.line)
	return len(g.out.code) - 1
}

// jump emits a jump of which the place is not known yet.
func (g *generator) jump(op opcode, a, b, c int) jumps {
	return jumps(g.emit(op, a, b, c, 0) + 1)
}

func (g *generator) retarget(at, x int) {
	i := &g.out.code[at]
	*i = *i&(1<<32-1) | instruction(uint32(x))<<32
}

// join puts two lists of jumps together.
func (g *generator) join(a, b jumps) jumps {
	if a == 0 {
		return b
	}
	if b == 0 {
		return a
	}
	first := int(b - 1)
	for next := g.out.code[first].x(); next != 0; next = g.out.code[first].x() {
		first = next - 1
	}
	g.retarget(first, int(a))
	return b
}

// here lets jumps go to the next instruction.
func (g *generator) here(list jumps) { g.patch(list, len(g.out.code)) }

func (g *generator) patch(list jumps, target int) {
	for list != 0 {
		at := int(list - 1)
		list = jumps(g.out.code[at].x())
		g.retarget(at, target-at-1)
	}
}

// Registers and constants

func (g *generator) fail(message string) {
	panic(&Error{Value: String(fmt.Sprintf("%s:%d: %s", g.out.chunk, g.line, message)), Source: g.out.chunk, Line: int(g.line)})
}

func (g *generator) reserve(n int) {
	if g.free+n > registersMax {
		g.fail("function or expression too complex")
	}
	g.out.size = max(g.out.size, g.free+n)
}

// push takes the next free register.
func (g *generator) push() int {
	g.reserve(1)
	g.free++
	return g.free - 1
}

// scratch returns a register that may be overwritten on the way to a value in to.
func (g *generator) scratch(to int) int {
	if to >= g.owned {
		return to
	}
	return g.push()
}

func (g *generator) constant(v Value) int {
	if len(g.out.constants) > constantsMax {
		g.fail("constant table overflow")
	}
	g.meter.take(growth*valueBytes + indexBytes)
	g.out.constants = append(g.out.constants, v)
	return len(g.out.constants) - 1
}

func (g *generator) text(s string) int {
	if i, ok := g.strings[s]; ok {
		return i
	}
	v, ok := g.texts[s]
	if !ok {
		g.meter.take(len(s) + indexBytes)
		v = String(strings.Clone(s)) // a program must not keep its source alive
		g.texts[s] = v
	}
	g.out.textBytes += len(s)
	if g.strings == nil {
		g.strings = map[string]int{}
	}
	g.strings[s] = g.constant(v)
	return g.strings[s]
}

func (g *generator) number(f float64) int {
	bits := math.Float64bits(f) // 0 and -0 are two constants
	if i, ok := g.numbers[bits]; ok {
		return i
	}
	if g.numbers == nil {
		g.numbers = map[uint64]int{}
	}
	g.numbers[bits] = g.constant(Number(f))
	return g.numbers[bits]
}

// known returns the constant for an expression that is one.
func (g *generator) known(e *expression) (int, bool) {
	switch e.kind {
	case exprNumber:
		return g.number(e.number), true
	case exprString:
		return g.text(e.text), true
	case exprNil, exprTrue, exprFalse:
		if g.simple[e.kind] == 0 {
			v := Nil
			if e.kind != exprNil {
				v = Bool(e.kind == exprTrue)
			}
			g.simple[e.kind] = g.constant(v) + 1
		}
		return g.simple[e.kind] - 1, true
	}
	return 0, false
}

// Scopes

// declare brings a variable into scope, whose value is in the first register that no
// variable owns.
func (g *generator) declare(v *variable) {
	v.register = g.owned
	g.owned++
	g.scope = append(g.scope, v)
	g.starts = append(g.starts, len(g.out.code))
}

// leave ends the scope of all variables but the first ones.
func (g *generator) leave(scope int, reachable bool) {
	if reachable {
		g.close(scope)
	}
	for i := scope; i < len(g.scope); i++ {
		v := g.scope[i]
		g.out.textBytes += len(v.name)
		g.out.locals = append(g.out.locals, local{v.name, v.register, g.starts[i], len(g.out.code)})
	}
	if scope < len(g.scope) {
		g.owned = g.scope[scope].register
		g.free = g.owned
	}
	g.scope, g.starts = g.scope[:scope], g.starts[:scope]
}

// close lets closures keep what they share of the variables behind the first ones.
func (g *generator) close(scope int) {
	for _, v := range g.scope[scope:] {
		if v.shared() {
			g.emit(opClose, v.register, 0, 0, 0)
			return
		}
	}
}
