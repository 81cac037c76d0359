package engine

import "slices"

// A loop keeps the memory of one small transaction for its next MULTI. The limits bound what a session can inherit
// that way without being charged for it.
const (
	reusedCommandsMax = 16
	reusedArgsMax     = 64
	reusedBytesMax    = 1 << 10
)

// smallArgs has copies of the arguments of a transaction's commands, as far as they fit within the limits of reuse.
type smallArgs struct {
	args  [][]byte
	bytes []byte
}

// keep returns the arguments of the command at hand in memory that lasts as long as the transaction.
func (a *smallArgs) keep(in *sessionInput, args [][]byte) [][]byte {
	size := 0
	for _, arg := range args {
		size += len(arg)
	}
	if in.ownsArgs || len(a.args)+len(args) > reusedArgsMax || len(a.bytes)+size > reusedBytesMax {
		return in.keepArgs(args)
	}
	// When a slice grows, earlier commands go on using its old array. An empty argument must not be nil.
	a.args, a.bytes = slices.Grow(a.args, len(args)), slices.Grow(a.bytes, max(size, 1))
	first := len(a.args)
	for _, arg := range args {
		at := len(a.bytes)
		a.bytes = append(a.bytes, arg...)
		a.args = append(a.args, slices.Clip(a.bytes[at:]))
	}
	return slices.Clip(a.args[first:])
}

// takeMulti returns an empty transaction that begins in a database.
func (l *Loop) takeMulti(db int) *multi {
	m := l.spareMulti
	if l.spareMulti = nil; m == nil {
		m = new(multi)
	}
	m.common, m.slot, m.db = ^Flags(0), noSlot, db
	return m
}

// recycleMulti keeps a transaction that has run on the loop and has been answered. A data command only borrows its
// arguments, but a session command may keep them, or the execution.
func (l *Loop) recycleMulti(m *multi) {
	if len(m.commands) > reusedCommandsMax || slices.ContainsFunc(m.commands, func(q queued) bool { return q.command.Run == nil }) {
		return
	}
	clear(m.commands)
	clear(m.small.args)
	*m = multi{commands: m.commands[:0], small: smallArgs{args: m.small.args[:0], bytes: m.small.bytes[:0]}}
	l.spareMulti = m
}
