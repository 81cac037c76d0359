package bitmap

import (
	"bytes"

	"hyperkv/internal/vector"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

// operation is one of the ways in which BITOP combines its sources.
type operation uint8

const (
	opAnd   operation = iota
	opOr              // in any
	opXor             // in an odd number of them
	opNot             // of one source
	opDiff            // in the first and in none of the others
	opDiff1           // in any of the others and not in the first
	opAndOr           // in the first and in any of the others
	opOne             // in exactly one
)

func operationNamed(word []byte) (op operation, ok bool) {
	switch {
	case resp.WordIs(word, "AND"):
		return opAnd, true
	case resp.WordIs(word, "OR"):
		return opOr, true
	case resp.WordIs(word, "XOR"):
		return opXor, true
	case resp.WordIs(word, "NOT"):
		return opNot, true
	case resp.WordIs(word, "DIFF"):
		return opDiff, true
	case resp.WordIs(word, "DIFF1"):
		return opDiff1, true
	case resp.WordIs(word, "ANDOR"):
		return opAndOr, true
	case resp.WordIs(word, "ONE"):
		return opOne, true
	}
	return 0, false
}

const (
	errNotSources   resp.Error = "ERR BITOP NOT must be called with a single source key."
	errDiffSources  resp.Error = "ERR BITOP DIFF must be called with at least two source keys."
	errDiff1Sources resp.Error = "ERR BITOP DIFF1 must be called with at least two source keys."
	errAndOrSources resp.Error = "ERR BITOP ANDOR must be called with at least two source keys."
)

// check refuses a number of sources that the operation cannot take.
func (op operation) check(sources int) error {
	switch {
	case op == opNot && sources != 1:
		return errNotSources
	case op == opDiff && sources < 2:
		return errDiffSources
	case op == opDiff1 && sources < 2:
		return errDiff1Sources
	case op == opAndOr && sources < 2:
		return errAndOrSources
	}
	return nil
}

// BITOP operation destkey key [key ...]
//
// The result is written where it will stay, without a copy of it in between.
// That makes the destination as long as the longest source first, which does no
// harm when it is a source itself: its bytes stay, and the zeros behind them are
// what it would have read as.
func bitop(c *shard.Call) error {
	op, ok := operationNamed(c.Args[1])
	if !ok {
		return resp.ErrSyntax
	}
	to, keys := c.Args[2], c.Args[3:]
	if err := op.check(len(keys)); err != nil {
		return err
	}
	size := 0
	for _, key := range keys {
		e, err := c.DB.String(key)
		if err != nil {
			return err
		}
		size = max(size, e.StringLen())
	}
	e := c.DB.Shallow().LookupWrite(to)
	if !e.Exists() || e.IsStub() || !e.IsString() || size > e.StringLen() {
		if err := c.Reserve(size); err != nil {
			return err
		}
	}
	if size == 0 {
		if e.Exists() {
			c.DB.Delete(to, e)
			c.Event(shard.EventGeneric, "del", to)
		}
		return c.Reply.Int(0)
	}
	c.DB.BeforeOverwrite(to, object.String)
	switch {
	case !e.Exists():
	case e.IsStub() || e.Type() != object.String:
		e = c.DB.SetBytes(to, nil, 0)
	case e.Deadline() != 0:
		e = c.DB.SetDeadline(to, e, 0)
	}
	out := c.DB.Resize(to, e, size)
	sources := make([][]byte, 0, 8) // on the stack
	for _, key := range keys {
		if bytes.Equal(key, to) {
			sources = append(sources, out)
		} else {
			sources = append(sources, c.DB.Peek(key).Text(nil))
		}
	}
	combine(op, out, sources)
	c.CountChanges(1)
	c.Event(shard.EventString, "set", to)
	return c.Reply.Int(int64(size))
}

// blockBytes is how much is combined at a time: few enough bytes that the
// intermediate results stay in the first-level cache.
const blockBytes = 4096

type block [blockBytes]byte

// combine writes the combination of the sources to out, which may be one of
// them. What a source is short of out reads as 0.
func combine(op operation, out []byte, sources [][]byte) {
	if done := combineDirectly(op, out, sources); done < len(out) {
		combineBlocks(op, out, sources, done)
	}
}

// combineDirectly does what needs no intermediate result: as much as both of two sources have. It returns how much that is.
func combineDirectly(op operation, out []byte, sources [][]byte) int {
	if len(sources) != 2 && op != opNot {
		return 0
	}
	a, b := sources[0], sources[len(sources)-1]
	if op == opNot {
		b = a
	} else if op == opDiff1 {
		a, b = b, a
	}
	n := min(len(out), len(a), len(b))
	vector.Combine(ofTwo[op], out[:n], a, b)
	return n
}

var ofTwo = [...]vector.Op{opAnd: vector.And, opOr: vector.Or, opXor: vector.Xor, opNot: vector.Not,
	opDiff: vector.AndNot, opDiff1: vector.AndNot, opAndOr: vector.And, opOne: vector.Xor}

// combineBlocks is combine from an offset on.
func combineBlocks(op operation, out []byte, sources [][]byte, at int) {
	var result, other block
	for ; at < len(out); at += blockBytes {
		n := min(blockBytes, len(out)-at)
		acc, more := result[:n], other[:n]
		load(acc, sources[0], at)
		switch op {
		case opAnd:
			for _, s := range sources[1:] {
				and(acc, from(s, at))
			}
		case opOr:
			for _, s := range sources[1:] {
				or(acc, from(s, at))
			}
		case opXor:
			for _, s := range sources[1:] {
				xor(acc, from(s, at))
			}
		case opNot:
			invert(acc)
		case opOne:
			var seen block // in any source so far
			copy(seen[:], acc)
			for _, s := range sources[1:] {
				load(more, s, at)
				andNot(acc, more)
				andNot(more, seen[:])
				or(acc, more)
				or(seen[:n], more)
			}
		default:
			load(more, sources[1], at)
			for _, s := range sources[2:] {
				or(more, from(s, at))
			}
			switch op {
			case opDiff:
				andNot(acc, more)
			case opDiff1:
				andNot(more, acc)
				acc = more
			case opAndOr:
				and(acc, more)
			}
		}
		copy(out[at:], acc)
	}
}

// from is what there is of b from the given offset on.
func from(b []byte, at int) []byte { return b[min(at, len(b)):] }

// load copies what there is of b from the given offset on, and zeros.
func load(to, b []byte, at int) {
	clear(to[copy(to, from(b, at)):])
}

// apply combines as much of b as there is with a, and returns the rest of a.
func apply(op vector.Op, a, b []byte) (rest []byte) {
	n := min(len(a), len(b))
	vector.Combine(op, a[:n], a, b)
	return a[n:]
}

func and(a, b []byte)    { clear(apply(vector.And, a, b)) }
func or(a, b []byte)     { apply(vector.Or, a, b) }
func xor(a, b []byte)    { apply(vector.Xor, a, b) }
func andNot(a, b []byte) { apply(vector.AndNot, a, b) }
func invert(a []byte)    { apply(vector.Not, a, a) }
