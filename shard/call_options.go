package shard

import (
	"bytes"
	"math"
	"slices"

	"hyperkv/internal/glob"
	"hyperkv/resp"
	"hyperkv/shard/object"
)

// A DeadlineOption is what a command is told of when a key or a member expires: a time in
// one of four forms, or what becomes of the deadline that there is.
type DeadlineOption uint8

const (
	NoDeadlineOption DeadlineOption = iota // nothing was said
	InSeconds                              // EX: so many seconds from now on
	InMillis                               // PX
	AtSeconds                              // EXAT: a Unix time
	AtMillis                               // PXAT
	KeepDeadline                           // KEEPTTL
	RemoveDeadline                         // PERSIST
)

// DeadlineOptionOf is the option that a word names, none if it is no such word.
func DeadlineOptionOf(word []byte) DeadlineOption {
	switch {
	case resp.WordIs(word, "EX"):
		return InSeconds
	case resp.WordIs(word, "PX"):
		return InMillis
	case resp.WordIs(word, "EXAT"):
		return AtSeconds
	case resp.WordIs(word, "PXAT"):
		return AtMillis
	case resp.WordIs(word, "KEEPTTL"):
		return KeepDeadline
	case resp.WordIs(word, "PERSIST"):
		return RemoveDeadline
	}
	return NoDeadlineOption
}

// IsTime says whether it is a time, which follows as a number.
func (o DeadlineOption) IsTime() bool { return o >= InSeconds && o <= AtMillis }

// Deadline is what n says in this form, in Unix milliseconds; ok is false if that is too
// large a number.
func (o DeadlineOption) Deadline(n, now int64) (at int64, ok bool) {
	if o == InSeconds || o == AtSeconds {
		if n > math.MaxInt64/1000 || n < math.MinInt64/1000 {
			return 0, false
		}
		n *= 1000
	}
	if o == InSeconds || o == InMillis {
		if n > math.MaxInt64-now {
			return 0, false
		}
		n += now
	}
	return n, true
}

// Scale is what a time of this form is counted from, in Unix milliseconds, and in units of
// how many milliseconds: what an answer in this form needs.
func (o DeadlineOption) Scale(now int64) (base, unit int64) {
	unit = 1
	if o == InSeconds || o == AtSeconds {
		unit = 1000
	}
	if o == InSeconds || o == InMillis {
		base = now
	}
	return base, unit
}

// A DeadlineCondition is a set of the conditions under which EXPIRE and its kin
// set a deadline, of a key or of a member; the empty set is none.
type DeadlineCondition uint8

const (
	DeadlineNew     DeadlineCondition = 1 << iota // NX: there is no deadline
	DeadlineOld                                   // XX: there is one
	DeadlineGreater                               // GT: the new one is later
	DeadlineLess                                  // LT: the new one is earlier
)

// DeadlineConditionOf is the condition that a word names, none if it is no such word.
func DeadlineConditionOf(word []byte) DeadlineCondition {
	switch {
	case bytes.EqualFold(word, []byte("NX")):
		return DeadlineNew
	case bytes.EqualFold(word, []byte("XX")):
		return DeadlineOld
	case bytes.EqualFold(word, []byte("GT")):
		return DeadlineGreater
	case bytes.EqualFold(word, []byte("LT")):
		return DeadlineLess
	}
	return 0
}

// Allow says whether the deadline now, 0 for none, may become at. No deadline
// counts as one that is infinitely far away.
func (set DeadlineCondition) Allow(now, at int64) bool {
	switch {
	case set&DeadlineNew != 0 && now != 0,
		set&DeadlineOld != 0 && now == 0,
		set&DeadlineGreater != 0 && (now == 0 || at <= now),
		set&DeadlineLess != 0 && now != 0 && at >= now:
		return false
	}
	return true
}

// A PopRequest is what LMPOP and ZMPOP are asked for, and BLMPOP and BZMPOP: elements from one
// end of the first key that has some.
type PopRequest struct {
	Keys  [][]byte
	First bool  // from the end that the first of two words names, not the second
	Count int64 // at most so many, at least 1
}

// ParsePop reads "numkeys key [key ...] <first | second> [COUNT count]".
func ParsePop(args [][]byte, first, second string) (r PopRequest, err error) {
	keys, ok := resp.ParseInt(args[0])
	switch {
	case !ok || keys < 1:
		return r, resp.ErrNumKeysPositive
	case keys > int64(len(args)-2):
		return r, resp.ErrSyntax
	}
	r.Keys, args = args[1:1+keys], args[1+keys:]
	r.First, r.Count = resp.WordIs(args[0], first), 1
	if !r.First && !resp.WordIs(args[0], second) {
		return r, resp.ErrSyntax
	}
	if args = args[1:]; len(args) == 0 {
		return r, nil
	}
	if len(args) == 1 || !resp.WordIs(args[0], "COUNT") {
		return r, resp.ErrSyntax
	}
	if r.Count, ok = resp.ParseInt(args[1]); !ok || r.Count < 1 {
		return r, resp.ErrCountPositive
	}
	if len(args) > 2 {
		return r, resp.ErrSyntax
	}
	return r, nil
}

// OpenFirst is OpenForWrite for the first of several keys that is there. One of another type
// before it is an error.
func (d DB) OpenFirst(keys [][]byte, t object.Type) (*Collection, error) {
	return d.OpenFirstPortion(keys, t, OfQueues)
}

// OpenFirstPortion is OpenFirst with OpenPortionForWrite.
func (d DB) OpenFirstPortion(keys [][]byte, t object.Type, p *Portion) (*Collection, error) {
	for _, key := range keys {
		if v, err := d.OpenPortionForWrite(key, t, p); v != nil || err != nil {
			return v, err
		}
	}
	return nil, nil
}

// BlockFor is Block for a command that wants the first of several keys to hold something of a
// type; until is that of BlockUntil. A time-out is answered with a null array.
func (c *Call) BlockFor(keys [][]byte, t object.Type, until int64) error {
	return c.Block(Wait{Keys: keys, Type: t, Until: until, TimedOut: (*resp.Writer).NullArray})
}

const (
	// scanCount is how many elements a call of SCAN or its kin looks at unless
	// COUNT says.
	scanCount = 10
	// scanCountMax bounds what COUNT may say, for it holds up the shard: the rest
	// comes with the next call, as the contract of SCAN allows.
	scanCountMax = 1 << 17
)

// ScanOptions are what all commands of the kind of SCAN are asked for.
type ScanOptions struct {
	Count   int // at least 1
	matched bool
	pattern []byte
}

// ParseScan reads the options behind the cursor. own reads one that only some have,
// at the start of the words it is given, and returns how many words it took, 0 for
// an option that it does not know.
func ParseScan(args [][]byte, own func(args [][]byte) (used int, err error)) (o ScanOptions, err error) {
	o.Count = scanCount
	for len(args) > 0 {
		used := 2
		switch more := len(args) > 1; {
		case resp.WordIs(args[0], "COUNT") && more:
			n, ok := resp.ParseInt(args[1])
			if !ok {
				return o, resp.ErrNotInteger
			}
			if n < 1 {
				return o, resp.ErrSyntax
			}
			o.Count = int(min(n, scanCountMax))
		case resp.WordIs(args[0], "MATCH") && more:
			o.matched, o.pattern = !glob.IsAll(args[1]), args[1]
		default:
			if used, err = own(args); err != nil {
				return o, err
			}
			if used == 0 {
				return o, resp.ErrSyntax
			}
		}
		args = args[used:]
	}
	return o, nil
}

// Pattern is the argument of MATCH, nil without one. It is borrowed from the command.
func (o *ScanOptions) Pattern() []byte { return o.pattern }

// Matches says whether an element with this text is wanted.
func (o *ScanOptions) Matches(text []byte) bool {
	return !o.matched || glob.Match(o.pattern, text)
}

// MatchesElement is Matches for an element of a collection.
func (o *ScanOptions) MatchesElement(e object.Element) bool {
	var digits [20]byte
	return !o.matched || glob.Match(o.pattern, e.Bytes(digits[:]))
}

// ReplyScan completes the reply of SCAN or its kin: start is where its elements begin, as
// Reply.Deferred has returned it, elements how many were written since, and next the cursor to go
// on with, 0 at the end. It comes first, and is known last.
func (c *Call) ReplyScan(start, elements int, next uint64) error {
	w := c.Reply
	end := w.Len()
	w.Array(2)
	w.BulkInt(int64(next))
	w.Array(elements)
	var space [64]byte
	head := append(space[:0], w.Buf[end:]...)
	w.Buf = slices.Insert(w.Buf[:end], start, head...)
	return nil
}
