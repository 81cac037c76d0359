package lua

import "unsafe"

// A meter counts the memory that one compilation takes. The tree of a chunk may be a hundred times as large as
// its source, and the time that parser and generator need grows with the memory. So one check bounds both.
type meter struct {
	bytes   int
	checkAt int
	check   func(bytes int) error // nil for no bounds
}

// checkFailed is thrown with the error of a check.
type checkFailed struct{ err error }

// meterStepBytes is how much memory is taken between two checks.
const meterStepBytes = 32 << 10

// What the parts of a tree and of a program occupy.
const (
	pointerBytes     = int(unsafe.Sizeof(uintptr(0)))
	expressionBytes  = int(unsafe.Sizeof(expression{}))
	statementBytes   = int(unsafe.Sizeof(statement{}))
	variableBytes    = int(unsafe.Sizeof(variable{}))
	localBytes       = int(unsafe.Sizeof(local{}))
	captureBytes     = int(unsafe.Sizeof(capture{})) + variableBytes
	instructionBytes = int(unsafe.Sizeof(instruction(0)))
	lineBytes        = int(unsafe.Sizeof(int32(0)))
	// indexBytes is about what an entry of a map takes.
	indexBytes = 64
	// growth is for a slice that is appended to: while it grows, it exists twice.
	growth = 2
)

// take counts memory that is about to be allocated.
func (m *meter) take(bytes int) {
	if m.bytes += bytes; m.bytes < m.checkAt || m.check == nil {
		return
	}
	m.checkAt = m.bytes + meterStepBytes
	if err := m.check(m.bytes); err != nil {
		panic(checkFailed{err})
	}
}
