package hashes

import (
	"hyperkv/engine"
	"hyperkv/engine/internal/commands/expiring"
	"hyperkv/resp"
	"hyperkv/shard"
)

const eachField = "O(N) where N is the number of specified fields"

var deadlines = []engine.Command{{
	Name: "HEXPIRE", Arity: -6, Run: hexpire, Portion: listChanged,
	Member: 5, MemberStep: 1,
	Flags: engine.Write | engine.Fast, Keys: engine.OneKey("RW update"),
	Summary: "Lets fields of a hash expire in a number of seconds.",
	Since:   "7.4.0", Complexity: eachField,
	Syntax: "key seconds condition[NX | XX | GT | LT] (FIELDS numfields:integer field [field ...])",
}, {
	Name: "HPEXPIRE", Arity: -6, Run: hpexpire, Portion: listChanged,
	Member: 5, MemberStep: 1,
	Flags: engine.Write | engine.Fast, Keys: engine.OneKey("RW update"),
	Summary: "Lets fields of a hash expire in a number of milliseconds.",
	Since:   "7.4.0", Complexity: eachField,
	Syntax: "key milliseconds condition[NX | XX | GT | LT] (FIELDS numfields:integer field [field ...])",
}, {
	Name: "HEXPIREAT", Arity: -6, Run: hexpireat, Portion: listChanged,
	Member: 5, MemberStep: 1,
	Flags: engine.Write | engine.Fast, Keys: engine.OneKey("RW update"),
	Summary: "Lets fields of a hash expire at a Unix time in seconds.",
	Since:   "7.4.0", Complexity: eachField,
	Syntax: "key unix-time-seconds condition[NX | XX | GT | LT] (FIELDS numfields:integer field [field ...])",
}, {
	Name: "HPEXPIREAT", Arity: -6, Run: hpexpireat, Portion: listChanged,
	Member: 5, MemberStep: 1,
	Flags: engine.Write | engine.Fast, Keys: engine.OneKey("RW update"),
	Summary: "Lets fields of a hash expire at a Unix time in milliseconds.",
	Since:   "7.4.0", Complexity: eachField,
	Syntax: "key unix-time-milliseconds condition[NX | XX | GT | LT] (FIELDS numfields:integer field [field ...])",
}, {
	Name: "HTTL", Arity: -5, Run: httl, Portion: listRead,
	Member: 4, MemberStep: 1,
	Flags: engine.Read | engine.Fast, Keys: engine.OneKey("RO access"), Tips: []string{"nondeterministic_output"},
	Summary: "Answers in how many seconds fields expire; -1 is never, -2 is no such field.",
	Since:   "7.4.0", Complexity: eachField,
	Syntax: "key (FIELDS numfields:integer field [field ...])",
}, {
	Name: "HPTTL", Arity: -5, Run: hpttl, Portion: listRead,
	Member: 4, MemberStep: 1,
	Flags: engine.Read | engine.Fast, Keys: engine.OneKey("RO access"), Tips: []string{"nondeterministic_output"},
	Summary: "Answers in how many milliseconds fields expire; -1 is never, -2 is no such field.",
	Since:   "7.4.0", Complexity: eachField,
	Syntax: "key (FIELDS numfields:integer field [field ...])",
}, {
	Name: "HEXPIRETIME", Arity: -5, Run: hexpiretime, Portion: listRead,
	Member: 4, MemberStep: 1,
	Flags: engine.Read | engine.Fast, Keys: engine.OneKey("RO access"),
	Summary: "Answers the Unix times in seconds at which fields expire; -1 is never, -2 is no such field.",
	Since:   "7.4.0", Complexity: eachField,
	Syntax: "key (FIELDS numfields:integer field [field ...])",
}, {
	Name: "HPEXPIRETIME", Arity: -5, Run: hpexpiretime, Portion: listRead,
	Member: 4, MemberStep: 1,
	Flags: engine.Read | engine.Fast, Keys: engine.OneKey("RO access"),
	Summary: "Answers the Unix times in milliseconds at which fields expire; -1 is never, -2 is no such field.",
	Since:   "7.4.0", Complexity: eachField,
	Syntax: "key (FIELDS numfields:integer field [field ...])",
}, {
	Name: "HPERSIST", Arity: -5, Run: hpersist, Portion: listChanged,
	Member: 4, MemberStep: 1,
	Flags: engine.Write | engine.Fast, Keys: engine.OneKey("RW update"),
	Summary: "Lets fields of a hash stay for good.",
	Since:   "7.4.0", Complexity: eachField,
	Syntax: "key (FIELDS numfields:integer field [field ...])",
}}

const (
	errFieldsCount    resp.Error = "ERR Parameter `numFields` should be greater than 0"
	errFieldsPositive resp.Error = "ERR Number of fields must be a positive integer"
)

// dialect is how this family speaks of fields that expire.
var dialect = expiring.Dialect{
	Members: []byte("FIELDS"), IfNew: "FNX", IfOld: "FXX",
	ClampsDeadlines: true, // Valkey takes any deadline of 64 bits, and programs use a huge one for "never"

	ErrMissing:      "ERR Mandatory argument FIELDS is missing or not at the right position",
	ErrMatch:        "ERR The `numfields` parameter must match the number of arguments",
	ErrOneCondition: "ERR Only one of FXX or FNX arguments can be specified",

	Class:   shard.EventHash,
	Remove:  expiring.Words{Effect: []byte("HDEL"), Event: "hdel"},
	Expire:  expiring.Words{Effect: []byte("HPEXPIREAT"), Event: "hexpire"},
	Persist: expiring.Words{Effect: []byte("HPERSIST"), Event: "hpersist"},
	Add:     []byte("HSETEX"),
}

// HEXPIRE key seconds [NX | XX | GT | LT] FIELDS numfields field [field ...]
func hexpire(c *shard.Call) error { return expire(c, shard.InSeconds, "hexpire") }

// HPEXPIRE key milliseconds [NX | XX | GT | LT] FIELDS numfields field [field ...]
func hpexpire(c *shard.Call) error { return expire(c, shard.InMillis, "hpexpire") }

// HEXPIREAT key unix-time-seconds [NX | XX | GT | LT] FIELDS numfields field [field ...]
func hexpireat(c *shard.Call) error { return expire(c, shard.AtSeconds, "hexpireat") }

// HPEXPIREAT key unix-time-milliseconds [NX | XX | GT | LT] FIELDS numfields field [field ...]
func hpexpireat(c *shard.Call) error { return expire(c, shard.AtMillis, "hpexpireat") }

// expire is the body of HEXPIRE and its kin. A deadline that is not in the future
// removes the field. As in Redis, what the key holds is looked at first.
func expire(c *shard.Call, form shard.DeadlineOption, command string) error {
	h, err := openForWrite(c, listChanged)
	if err != nil {
		return err
	}
	at, err := dialect.Deadline(c, c.Args[2], form, command)
	if err != nil {
		return err
	}
	fields, when, err := parseExpire(c.Args[3:])
	if err != nil {
		return err
	}
	h.selectDeadline(fields, 1, at)
	changes := dialect.Change(c, &h, at)
	if err := changes.CheckQuota(fields); err != nil {
		return err
	}
	changes.ReplyExpire(fields, when)
	h.settle()
	changes.Tell()
	return nil
}

// HTTL key FIELDS numfields field [field ...]
func httl(c *shard.Call) error { return replyDeadlines(c, shard.InSeconds) }

// HPTTL key FIELDS numfields field [field ...]
func hpttl(c *shard.Call) error { return replyDeadlines(c, shard.InMillis) }

// HEXPIRETIME key FIELDS numfields field [field ...]
func hexpiretime(c *shard.Call) error { return replyDeadlines(c, shard.AtSeconds) }

// HPEXPIRETIME key FIELDS numfields field [field ...]
func hpexpiretime(c *shard.Call) error { return replyDeadlines(c, shard.AtMillis) }

func replyDeadlines(c *shard.Call, form shard.DeadlineOption) error {
	h, err := open(c, listRead)
	if err != nil {
		return err
	}
	fields, err := dialect.MembersIn(c.Args[2:], errFieldsPositive)
	if err != nil {
		return err
	}
	return expiring.ReplyDeadlines(c, fields, form, h.Deadline)
}

// HPERSIST key FIELDS numfields field [field ...]
func hpersist(c *shard.Call) error {
	h, err := openForWrite(c, listChanged)
	if err != nil {
		return err
	}
	fields, err := dialect.MembersIn(c.Args[2:], errFieldsPositive)
	if err != nil {
		return err
	}
	changes := dialect.Change(c, &h, 0)
	changes.ReplyPersist(fields)
	changes.Tell()
	return nil
}
