package expiring

import (
	"bytes"

	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

// A Dialect is how a family speaks of its members: to clients, and where changes are recorded
// and told.
type Dialect struct {
	// Members is the word in front of a number of members and the members: "FIELDS".
	Members []byte
	// IfNew and IfOld are the conditions that none of the members is there, and that all are.
	IfNew, IfOld string

	// ClampsDeadlines reports whether a deadline beyond object.MemberDeadlineMax is taken as that limit, and not refused.
	ClampsDeadlines bool

	ErrMissing      resp.Error // no list of members where it has to be
	ErrMatch        resp.Error // not as many members as their number says
	ErrOneCondition resp.Error // IfNew and IfOld, or one of them twice

	Class                   shard.EventClass // of the events
	Remove, Expire, Persist Words
	Add                     []byte // the command that sets or adds members which expire
}

// Words are how a change is recorded, and how it is told.
type Words struct {
	Effect []byte
	Event  string
}

// MembersIn reads "FIELDS numfields field [field ...]", which has to be all of args.
// notPositive is the answer to a number that cannot be one of members.
func (d *Dialect) MembersIn(args [][]byte, notPositive resp.Error) (members [][]byte, err error) {
	if len(args) < 2 || !resp.WordIs(args[0], string(d.Members)) {
		return nil, d.ErrMissing
	}
	n, ok := resp.ParseInt(args[1])
	switch {
	case !ok || n < 1:
		return nil, notPositive
	case n != int64(len(args)-2):
		return nil, d.ErrMatch
	}
	return args[2:], nil
}

const (
	errNegative    resp.Error = "ERR invalid expire time, must be >= 0"
	errOneDeadline resp.Error = "ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified"
)

// ErrTimeMissing is the answer to an option such as EX that ends the command.
const ErrTimeMissing resp.Error = "ERR missing expire time"

// Deadline is Dialect.Deadline for a family that refuses deadlines beyond object.MemberDeadlineMax.
func Deadline(c *shard.Call, arg []byte, form shard.DeadlineOption, command string) (at int64, err error) {
	return new(Dialect).Deadline(c, arg, form, command)
}

// Deadline reads when members are to expire: arg is a time of the given form, and command, in
// lower case, whose argument it is.
func (d *Dialect) Deadline(c *shard.Call, arg []byte, form shard.DeadlineOption, command string) (at int64, err error) {
	n, ok := resp.ParseInt(arg)
	switch {
	case !ok:
		return 0, resp.ErrNotInteger
	case n < 0:
		return 0, errNegative
	}
	if at, ok = form.Deadline(n, c.Clock); !ok || at > object.MemberDeadlineMax && !d.ClampsDeadlines {
		return 0, resp.InvalidExpire(command)
	}
	return min(at, object.MemberDeadlineMax), nil
}

// AddOptions are what HSETEX and SADDEX are told beside the members.
type AddOptions struct {
	IfNew, IfOld bool
	// Option says when the members expire, and At the time if it is one.
	Option shard.DeadlineOption
	At     int64
}

// ReadOption reads the option of command with which args begin, and returns what is behind it.
func (o *AddOptions) ReadOption(c *shard.Call, d *Dialect, args [][]byte, command string) (rest [][]byte, err error) {
	ifNew, ifOld := resp.WordIs(args[0], d.IfNew), resp.WordIs(args[0], d.IfOld)
	if ifNew || ifOld {
		if o.IfNew || o.IfOld {
			return nil, d.ErrOneCondition
		}
		o.IfNew, o.IfOld = ifNew, ifOld
		return args[1:], nil
	}
	option := shard.DeadlineOptionOf(args[0])
	switch {
	case !option.IsTime() && option != shard.KeepDeadline:
		return nil, ErrUnknown(args[0])
	case o.Option != shard.NoDeadlineOption:
		return nil, errOneDeadline
	case option.IsTime() && len(args) == 1:
		return nil, ErrTimeMissing
	}
	o.Option = option
	if !option.IsTime() {
		return args[1:], nil
	}
	o.At, err = d.Deadline(c, args[1], option, command)
	return args[2:], err
}

// ErrUnknown is the answer to a word that is no option. The answer repeats the word up to its first zero byte, as Redis does.
func ErrUnknown(word []byte) resp.Error {
	word, _, _ = bytes.Cut(word, []byte{0})
	return resp.Error("ERR unknown argument: " + string(word))
}
