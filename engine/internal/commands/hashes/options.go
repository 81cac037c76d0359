package hashes

import (
	"math"

	"hyperkv/engine/internal/commands/expiring"
	"hyperkv/resp"
	"hyperkv/shard"
)

// HEXPIRE and its relatives, HGETEX and HSETEX take their options and their FIELDS list in any order. The count behind
// FIELDS says where the list ends, so a field may have the name of an option.

const (
	errFieldsInvalid  resp.Error = "ERR invalid number of fields"
	errFieldsTwice    resp.Error = "ERR FIELDS keyword specified multiple times"
	errFieldsMissing  resp.Error = "ERR missing FIELDS argument"
	errFieldsEmpty    resp.Error = "ERR FIELDS requires at least numfields and one field argument"
	errFieldsTooFew   resp.Error = "ERR wrong number of arguments"
	errConditions     resp.Error = "ERR Multiple condition flags specified"
	errOneExpiryToGet resp.Error = "ERR Only one of EX, PX, EXAT, PXAT or PERSIST arguments can be specified"
)

// A fieldList is the FIELDS list of a command.
type fieldList struct {
	words [][]byte // the fields, for HSETEX each with its value; nil until the list is read
}

// read reads "FIELDS numfields ..." at the start of args, and returns the arguments behind the list. Each field takes
// width arguments. badCount is the error for a numfields that is no positive integer.
func (l *fieldList) read(args [][]byte, width int64, badCount resp.Error) (rest [][]byte, err error) {
	if l.words != nil {
		return nil, errFieldsTwice
	}
	if len(args) < 2 {
		return nil, errFieldsTooFew
	}
	n, ok := resp.ParseInt(args[1])
	switch {
	case !ok || n < 1 || n > math.MaxInt32:
		return nil, badCount
	case n*width > int64(len(args)-2):
		return nil, errFieldsTooFew
	}
	end := 2 + n*width
	l.words = args[2:end]
	return args[end:], nil
}

func isFields(word []byte) bool { return resp.WordIs(word, "FIELDS") }

// parseExpire reads the arguments that follow the time of HEXPIRE and its relatives.
func parseExpire(args [][]byte) (fields [][]byte, when shard.DeadlineCondition, err error) {
	var list fieldList
	for len(args) > 0 {
		if !isFields(args[0]) {
			condition := shard.DeadlineConditionOf(args[0])
			if condition == 0 {
				return nil, 0, expiring.ErrUnknown(args[0])
			}
			when, args = when|condition, args[1:]
			continue
		}
		if list.words == nil && len(args) < 3 {
			return nil, 0, errFieldsEmpty
		}
		if args, err = list.read(args, 1, errFieldsCount); err != nil {
			return nil, 0, err
		}
	}
	// XX goes with GT or LT, as in EXPIRE and in Valkey. No other conditions combine.
	const ordered = shard.DeadlineGreater | shard.DeadlineLess
	switch {
	case list.words == nil:
		return nil, 0, errFieldsMissing
	case when&shard.DeadlineNew != 0 && when != shard.DeadlineNew, when&ordered == ordered:
		return nil, 0, errConditions
	}
	return list.words, when, nil
}

// getOptions are the arguments of HGETEX.
type getOptions struct {
	fields [][]byte
	option shard.DeadlineOption
	at     int64 // the deadline, if option is a time
}

func parseGetOptions(c *shard.Call, args [][]byte) (o getOptions, err error) {
	var list fieldList
	for len(args) > 0 {
		if isFields(args[0]) {
			if list.words == nil && len(args) == 1 {
				return o, resp.WrongArity("hgetex")
			}
			if args, err = list.read(args, 1, errFieldsInvalid); err != nil {
				return o, err
			}
			continue
		}
		option := shard.DeadlineOptionOf(args[0])
		switch {
		case !option.IsTime() && option != shard.RemoveDeadline:
			return o, expiring.ErrUnknown(args[0])
		case o.option != shard.NoDeadlineOption:
			return o, errOneExpiryToGet
		case !option.IsTime():
			args = args[1:]
		case len(args) == 1:
			return o, expiring.ErrTimeMissing
		default:
			if o.at, err = dialect.Deadline(c, args[1], option, "hgetex"); err != nil {
				return o, err
			}
			args = args[2:]
		}
		o.option = option
	}
	if o.fields = list.words; o.fields == nil {
		return o, errFieldsMissing
	}
	return o, nil
}

// setting is what HSETEX is told.
type setting struct {
	expiring.AddOptions
	ifKeyAbsent, ifKeyExists bool     // NX and XX
	pairs                    [][]byte // fields and values
}

func parseSetting(c *shard.Call, args [][]byte) (s setting, err error) {
	var list fieldList
	for len(args) > 0 {
		switch word := args[0]; {
		case isFields(word) && list.words == nil && len(args) == 1:
			err = resp.WrongArity("hsetex")
		case isFields(word):
			args, err = list.read(args, 2, errFieldsInvalid)
		case resp.WordIs(word, "NX"):
			s.ifKeyAbsent, args = true, args[1:]
		case resp.WordIs(word, "XX"):
			s.ifKeyExists, args = true, args[1:]
		default:
			args, err = s.ReadOption(c, &dialect, args, "hsetex")
		}
		if err != nil {
			return s, err
		}
	}
	switch s.pairs = list.words; {
	case s.pairs == nil:
		return s, errFieldsMissing
	case s.ifKeyAbsent && s.ifKeyExists:
		return s, resp.ErrSyntax
	}
	return s, nil
}
