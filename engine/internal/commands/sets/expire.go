package sets

import (
	"hyperkv/engine"
	"hyperkv/engine/internal/commands/expiring"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

const eachMember = "O(N) where N is the number of specified members"

var deadlines = []engine.Command{{
	Name: "SADDEX", Arity: -4, Run: saddex, Portion: timedChanged,
	Flags: engine.Write | engine.DenyOOM | engine.Fast, Keys: engine.OneKey("RW update"),
	Summary: "Adds members that may expire to a set, all if a condition allows it.",
	Since:   "8.12.0", Complexity: "O(N) where N is the number of members being added.",
	Syntax: "key condition[MNX | MXX] " +
		"expiration[EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL] " +
		"(MEMBERS nummembers:integer member [member ...])",
	History: []string{"Dragonfly: The form `key [KEEPTTL] seconds member [member ...]`, which counts new members."},
}, {
	Name: "SEXPIRE", Arity: -6, Run: func(c *shard.Call) error { return expire(c, shard.InSeconds, "sexpire") }, Portion: timedChanged,
	Member: 5, MemberStep: 1,
	Flags: engine.Write | engine.Fast, Keys: engine.OneKey("RW update"),
	Summary: "Lets members of a set expire in a number of seconds.",
	Since:   "8.12.0", Complexity: eachMember,
	Syntax: "key seconds condition[NX | XX | GT | LT] (MEMBERS nummembers:integer member [member ...])",
}, {
	Name: "SPEXPIRE", Arity: -6, Run: func(c *shard.Call) error { return expire(c, shard.InMillis, "spexpire") }, Portion: timedChanged,
	Member: 5, MemberStep: 1,
	Flags: engine.Write | engine.Fast, Keys: engine.OneKey("RW update"),
	Summary: "Lets members of a set expire in a number of milliseconds.",
	Since:   "8.12.0", Complexity: eachMember,
	Syntax: "key milliseconds condition[NX | XX | GT | LT] (MEMBERS nummembers:integer member [member ...])",
}, {
	Name: "SEXPIREAT", Arity: -6, Run: func(c *shard.Call) error { return expire(c, shard.AtSeconds, "sexpireat") }, Portion: timedChanged,
	Member: 5, MemberStep: 1,
	Flags: engine.Write | engine.Fast, Keys: engine.OneKey("RW update"),
	Summary: "Lets members of a set expire at a Unix time in seconds.",
	Since:   "8.12.0", Complexity: eachMember,
	Syntax: "key unix-time-seconds condition[NX | XX | GT | LT] (MEMBERS nummembers:integer member [member ...])",
}, {
	Name: "SPEXPIREAT", Arity: -6, Run: func(c *shard.Call) error { return expire(c, shard.AtMillis, "spexpireat") }, Portion: timedChanged,
	Member: 5, MemberStep: 1,
	Flags: engine.Write | engine.Fast, Keys: engine.OneKey("RW update"),
	Summary: "Lets members of a set expire at a Unix time in milliseconds.",
	Since:   "8.12.0", Complexity: eachMember,
	Syntax: "key unix-time-milliseconds condition[NX | XX | GT | LT] (MEMBERS nummembers:integer member [member ...])",
}, {
	Name: "STTL", Arity: -5, Run: func(c *shard.Call) error { return replyDeadlines(c, shard.InSeconds) }, Portion: membersRead,
	Member: 4, MemberStep: 1,
	Flags: engine.Read | engine.Fast, Keys: engine.OneKey("RO access"), Tips: []string{"nondeterministic_output"},
	Summary: "Answers in how many seconds members expire; -1 is never, -2 is no such member.",
	Since:   "8.12.0", Complexity: eachMember,
	Syntax: "key (MEMBERS nummembers:integer member [member ...])",
}, {
	Name: "SPTTL", Arity: -5, Run: func(c *shard.Call) error { return replyDeadlines(c, shard.InMillis) }, Portion: membersRead,
	Member: 4, MemberStep: 1,
	Flags: engine.Read | engine.Fast, Keys: engine.OneKey("RO access"), Tips: []string{"nondeterministic_output"},
	Summary: "Answers in how many milliseconds members expire; -1 is never, -2 is no such member.",
	Since:   "8.12.0", Complexity: eachMember,
	Syntax: "key (MEMBERS nummembers:integer member [member ...])",
}, {
	Name: "SEXPIRETIME", Arity: -5, Run: func(c *shard.Call) error { return replyDeadlines(c, shard.AtSeconds) }, Portion: membersRead,
	Member: 4, MemberStep: 1,
	Flags: engine.Read | engine.Fast, Keys: engine.OneKey("RO access"),
	Summary: "Answers the Unix times in seconds at which members expire; -1 is never, -2 is no such member.",
	Since:   "8.12.0", Complexity: eachMember,
	Syntax: "key (MEMBERS nummembers:integer member [member ...])",
}, {
	Name: "SPEXPIRETIME", Arity: -5, Run: func(c *shard.Call) error { return replyDeadlines(c, shard.AtMillis) }, Portion: membersRead,
	Member: 4, MemberStep: 1,
	Flags: engine.Read | engine.Fast, Keys: engine.OneKey("RO access"),
	Summary: "Answers the Unix times in milliseconds at which members expire; -1 is never, -2 is no such member.",
	Since:   "8.12.0", Complexity: eachMember,
	Syntax: "key (MEMBERS nummembers:integer member [member ...])",
}, {
	Name: "SPERSIST", Arity: -5, Run: spersist, Portion: timedChanged,
	Member: 4, MemberStep: 1,
	Flags: engine.Write | engine.Fast, Keys: engine.OneKey("RW update"),
	Summary: "Lets members of a set stay for good.",
	Since:   "8.12.0", Complexity: eachMember,
	Syntax: "key (MEMBERS nummembers:integer member [member ...])",
}}

const (
	errConditions      resp.Error = "ERR Multiple condition flags specified"
	errMembersTwice    resp.Error = "ERR MEMBERS keyword specified multiple times"
	errMembersMissing  resp.Error = "ERR missing MEMBERS argument"
	errMembersInvalid  resp.Error = "ERR invalid number of members"
	errMembersCount    resp.Error = "ERR Parameter `numMembers` should be greater than 0"
	errMembersPositive resp.Error = "ERR Number of members must be a positive integer"
	errWrongNumber     resp.Error = "ERR wrong number of arguments"
	membersMax                    = 1<<31 - 1
)

// dialect is how this family speaks of members that expire.
var dialect = expiring.Dialect{
	Members: []byte("MEMBERS"), IfNew: "MNX", IfOld: "MXX",

	ErrMissing:      "ERR Mandatory argument MEMBERS is missing or not at the right position",
	ErrMatch:        "ERR The `nummembers` parameter must match the number of arguments",
	ErrOneCondition: "ERR Only one of MXX or MNX arguments can be specified",

	Class:   shard.EventSet,
	Remove:  expiring.Words{Effect: wordSRem, Event: "srem"},
	Expire:  expiring.Words{Effect: []byte("SPEXPIREAT"), Event: "sexpire"},
	Persist: expiring.Words{Effect: []byte("SPERSIST"), Event: "spersist"},
	Add:     []byte("SADDEX"),
}

// An expiringSet is the set under the first key, whose members may expire.
type expiringSet struct {
	object.SetView // valid if home is not nil
	c              *shard.Call
	home           *shard.Collection // nil: there is no such key
}

// openExpiring finds the set whose members a command may let expire.
func openExpiring(c *shard.Call) (s expiringSet, err error) {
	s.c = c
	s.SetView, s.home, err = openForWrite(c, c.Key(), timedChanged)
	return s, err
}

// timedChanged is the Portion of a command that changes deadlines, and takes options for members too. The handler calls selectDeadline.
var timedChanged = &shard.Portion{Of: object.Set, Select: func(s *object.Selector, args [][]byte) {
	s.Change(args[3:], 1)
	s.LatestDeadline()
}}

// selectDeadline prepares a paged set for members that may get a deadline. It precedes the first change.
func (s *expiringSet) selectDeadline(members [][]byte, at int64) {
	if s.home != nil && s.home.IsPaged() {
		s.home.Select(func(leaves *object.Selector) { leaves.Deadline(members, 1, at) })
		s.SetView = object.SetOf(s.home, s.c.Limits(), s.c.Now)
	}
}

// Deadline is when a member expires, 0 for never; ok says whether it is there.
func (s *expiringSet) Deadline(member []byte) (at int64, ok bool) {
	if s.home == nil {
		return 0, false
	}
	return s.SetView.Deadline(member)
}

// Expire gives a member another deadline, 0 for none.
func (s *expiringSet) Expire(member []byte, at int64) { s.AddUntil(member, at) }

// Remove takes a member out, and says whether it was there.
func (s *expiringSet) Remove(member []byte) bool { return s.home != nil && s.SetView.Remove(member) }

// DropIfEmpty removes the key if it has no members any more.
func (s *expiringSet) DropIfEmpty() { dropEmpty(s.c, s.home, &s.SetView) }

// membersFrom reads "nummembers member [member ...]" at the start of args, and
// returns what follows; invalid is the answer to a number that cannot be one.
func membersFrom(args [][]byte, invalid resp.Error) (members, rest [][]byte, err error) {
	if len(args) == 0 {
		return nil, nil, errWrongNumber
	}
	n, ok := resp.ParseInt(args[0])
	switch {
	case !ok || n < 1 || n > membersMax:
		return nil, nil, invalid
	case n > int64(len(args)-1):
		return nil, nil, errWrongNumber
	}
	return args[1 : 1+n], args[1+n:], nil
}

// addition is what SADDEX is told.
type addition struct {
	expiring.AddOptions
	members [][]byte
	keep    bool // members that are there keep their deadlines
	counted bool // the reply is the number of new members, as Dragonfly's
}

// parse reads the arguments behind the key, in Redis' form or Dragonfly's, which
// has a number in front of the members.
func (a *addition) parse(c *shard.Call, args [][]byte) error {
	first := 0
	if resp.WordIs(args[0], "KEEPTTL") {
		first = 1
	}
	if _, ok := resp.ParseInt(args[first]); ok && len(args) > first+1 {
		a.keep = first == 1
		return a.parseSeconds(c, args[first:])
	}
	for len(args) > 0 {
		var err error
		switch {
		case !resp.WordIs(args[0], "MEMBERS"):
			args, err = a.ReadOption(c, &dialect, args, "saddex")
		case a.members != nil:
			return errMembersTwice
		case len(args) == 1:
			return resp.WrongArity("saddex")
		default:
			a.members, args, err = membersFrom(args[1:], errMembersInvalid)
		}
		if err != nil {
			return err
		}
	}
	if a.members == nil {
		return errMembersMissing
	}
	a.keep = a.Option == shard.KeepDeadline
	return nil
}

// parseSeconds reads Dragonfly's "seconds member [member ...]".
func (a *addition) parseSeconds(c *shard.Call, args [][]byte) (err error) {
	if seconds, _ := resp.ParseInt(args[0]); seconds <= 0 {
		return resp.InvalidExpire("saddex")
	}
	a.Option, a.counted, a.members = shard.InSeconds, true, args[1:]
	a.At, err = expiring.Deadline(c, args[0], a.Option, "saddex")
	return err
}

// met tells whether the condition holds.
func (a *addition) met(s *expiringSet) bool {
	if !a.IfNew && !a.IfOld {
		return true
	}
	for _, member := range a.members {
		if _, there := s.Deadline(member); there == a.IfNew {
			return false
		}
	}
	return true
}

// SADDEX key [MNX | MXX] [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL] MEMBERS nummembers member [member ...]
// SADDEX key [KEEPTTL] seconds member [member ...]
//
// Without a time, members stay for good, also those that were to expire, unless
// their deadlines are kept. A time that has come already removes them.
func saddex(c *shard.Call) error {
	var a addition
	if err := a.parse(c, c.Args[2:]); err != nil {
		return err
	}
	s, err := openExpiring(c)
	if err != nil {
		return err
	}
	if !a.met(&s) {
		return c.Reply.Int(0)
	}
	if a.Option.IsTime() && a.At <= c.Now {
		changes := dialect.Change(c, &s, a.At)
		for _, member := range a.members {
			changes.Remove(member)
		}
		changes.Tell()
		return c.Reply.Int(1)
	}
	s.selectDeadline(a.members, a.At)
	created := a.add(&s)
	if a.counted {
		return c.Reply.Int(int64(created))
	}
	return c.Reply.Int(1)
}

// add adds the members, tells of it, and returns how many were not there.
func (a *addition) add(s *expiringSet) (created int) {
	c := s.c
	if s.home == nil {
		e, root := object.EmptySet(c.Limits(), object.ElementOf(a.members[0]))
		s.home = c.DB.Create(c.Key(), object.Set, e, root, 0)
		s.SetView = object.SetOf(s.home, c.Limits(), c.Now)
	}
	s.Expect(len(a.members))
	var added [][]byte
	for _, member := range a.members {
		deadline, there := s.Deadline(member)
		if there && (a.keep || deadline == a.At) {
			continue
		}
		s.AddUntil(member, a.At)
		added = append(added, member)
		if !there {
			created++
		}
	}
	c.CountChanges(len(added))
	if len(added) == 0 {
		return 0
	}
	c.Event(shard.EventSet, "sadd", c.Key())
	if a.At != 0 {
		c.Event(shard.EventSet, "sexpire", c.Key())
	}
	dialect.RecordAdded(c, a.At, added, len(added))
	return created
}

// parseExpire reads "[NX | XX | GT | LT] MEMBERS nummembers member [member ...]",
// the condition in front or behind.
func parseExpire(args [][]byte) (when shard.DeadlineCondition, members [][]byte, err error) {
	for len(args) > 0 {
		word := args[0]
		args = args[1:]
		switch named := shard.DeadlineConditionOf(word); {
		case named != 0:
			if when != 0 && when != named {
				return when, nil, errConditions
			}
			when = named
		case resp.WordIs(word, "MEMBERS"):
			if members != nil {
				return when, nil, errMembersTwice
			}
			if members, args, err = membersFrom(args, errMembersCount); err != nil {
				return when, nil, err
			}
		default:
			return when, nil, expiring.ErrUnknown(word)
		}
	}
	if members == nil {
		return when, nil, errMembersMissing
	}
	return when, members, nil
}

// SEXPIRE key seconds [NX | XX | GT | LT] MEMBERS nummembers member [member ...]
// SPEXPIRE key milliseconds [NX | XX | GT | LT] MEMBERS nummembers member [member ...]
// SEXPIREAT key unix-time-seconds [NX | XX | GT | LT] MEMBERS nummembers member [member ...]
// SPEXPIREAT key unix-time-milliseconds [NX | XX | GT | LT] MEMBERS nummembers member [member ...]
//
// A deadline that is not in the future removes the member.
func expire(c *shard.Call, form shard.DeadlineOption, command string) error {
	s, err := openExpiring(c)
	if err != nil {
		return err
	}
	at, err := expiring.Deadline(c, c.Args[2], form, command)
	if err != nil {
		return err
	}
	when, members, err := parseExpire(c.Args[3:])
	if err != nil {
		return err
	}
	s.selectDeadline(members, at)
	changes := dialect.Change(c, &s, at)
	if err := changes.CheckQuota(members); err != nil {
		return err
	}
	changes.ReplyExpire(members, when)
	changes.Tell()
	return nil
}

// STTL key MEMBERS nummembers member [member ...]
// SPTTL key MEMBERS nummembers member [member ...]
// SEXPIRETIME key MEMBERS nummembers member [member ...]
// SPEXPIRETIME key MEMBERS nummembers member [member ...]
func replyDeadlines(c *shard.Call, form shard.DeadlineOption) error {
	s, ok, err := open(c, c.Key(), membersRead)
	if err != nil {
		return err
	}
	members, err := dialect.MembersIn(c.Args[2:], errMembersPositive)
	if err != nil {
		return err
	}
	return expiring.ReplyDeadlines(c, members, form, func(member []byte) (at int64, there bool) {
		if !ok {
			return 0, false
		}
		return s.Deadline(member)
	})
}

// SPERSIST key MEMBERS nummembers member [member ...]
func spersist(c *shard.Call) error {
	s, err := openExpiring(c)
	if err != nil {
		return err
	}
	members, err := dialect.MembersIn(c.Args[2:], errMembersPositive)
	if err != nil {
		return err
	}
	changes := dialect.Change(c, &s, 0)
	changes.ReplyPersist(members)
	changes.Tell()
	return nil
}
