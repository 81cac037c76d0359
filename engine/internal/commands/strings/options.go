package strings

import (
	"bytes"

	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// options is what may follow the key and value of SET and its relatives.
type options struct {
	when   condition
	match  []byte // what a comparing condition compares with
	expiry shard.DeadlineOption
	time   []byte // the argument of expiry, when it has one
	get    bool
}

// condition says when a command goes ahead.
type condition uint8

const (
	always condition = iota
	ifAbsent
	ifPresent
	ifEqual
	ifNotEqual
	ifDigestEqual
	ifDigestNotEqual
)

// grammar says which options a command knows.
type grammar uint8

const (
	forSet grammar = iota
	forGet
	forMany // MSETEX
)

// parse reads options. One that excludes an earlier one is a syntax error; the
// same one again is not, and its last argument counts.
func (o *options) parse(args [][]byte, g grammar) error {
	for i := 0; i < len(args); i++ {
		word := args[i]
		more := i+1 < len(args)
		if g != forGet {
			if when, compares := conditionNamed(word); when != always && (!compares || g == forSet) {
				if o.when != always && o.when != when || compares && !more {
					return resp.ErrSyntax
				}
				o.when = when
				if compares {
					i++
					o.match = args[i]
				}
				continue
			}
			if g == forSet && resp.WordIs(word, "GET") {
				o.get = true
				continue
			}
		}
		x := shard.DeadlineOptionOf(word)
		switch {
		case x == shard.NoDeadlineOption,
			x == shard.KeepDeadline && g == forGet,
			x == shard.RemoveDeadline && g != forGet,
			o.expiry != shard.NoDeadlineOption && o.expiry != x,
			x.IsTime() && !more:
			return resp.ErrSyntax
		}
		o.expiry = x
		if x.IsTime() {
			i++
			o.time = args[i]
		}
	}
	return nil
}

// conditionNamed returns the condition that a word names, always if none, and
// whether an argument to compare with follows.
func conditionNamed(word []byte) (when condition, compares bool) {
	switch {
	case resp.WordIs(word, "NX"):
		return ifAbsent, false
	case resp.WordIs(word, "XX"):
		return ifPresent, false
	}
	when = comparisonNamed(word)
	return when, when != always
}

func comparisonNamed(word []byte) condition {
	switch {
	case resp.WordIs(word, "IFEQ"):
		return ifEqual
	case resp.WordIs(word, "IFNE"):
		return ifNotEqual
	case resp.WordIs(word, "IFDEQ"):
		return ifDigestEqual
	case resp.WordIs(word, "IFDNE"):
		return ifDigestNotEqual
	}
	return always
}

// deadline is the time given, in milliseconds since the epoch; 0 when none was.
// command is whose options they are, in lower case.
func (o *options) deadline(now int64, command string) (int64, error) {
	if !o.expiry.IsTime() {
		return 0, nil
	}
	return deadline(o.time, o.expiry, now, command)
}

// deadline reads a time of the given form, which is a future or a Unix time after 0.
func deadline(arg []byte, form shard.DeadlineOption, now int64, command string) (int64, error) {
	n, ok := resp.ParseInt(arg)
	if !ok {
		return 0, resp.ErrNotInteger
	}
	at, ok := form.Deadline(n, now)
	if n <= 0 || !ok {
		return 0, resp.InvalidExpire(command)
	}
	return at, nil
}

// met says whether the condition holds for what the key has. Only a string can
// be compared.
func (o *options) met(e keyspace.Entry) (bool, error) {
	switch o.when {
	case always:
		return true, nil
	case ifAbsent:
		return !e.Exists(), nil
	case ifPresent:
		return e.Exists(), nil
	}
	if !e.Exists() {
		return o.when == ifNotEqual || o.when == ifDigestNotEqual, nil
	}
	if e.Type() != object.String {
		return false, resp.ErrWrongType
	}
	return compare(e, o.when, o.match)
}

// compare decides a comparing condition for a string that is there.
func compare(e keyspace.Entry, when condition, match []byte) (bool, error) {
	var digits [keyspace.IntTextBytes]byte
	value := e.Text(digits[:])
	switch when {
	case ifEqual:
		return bytes.Equal(value, match), nil
	case ifNotEqual:
		return !bytes.Equal(value, match), nil
	}
	if len(match) != digestTextBytes {
		return false, errDigestLength
	}
	equal := digestIs(value, match)
	return equal == (when == ifDigestEqual), nil
}
