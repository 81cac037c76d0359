package hashes

import (
	"hyperkv/engine"
	"hyperkv/shard"
)

// combined are the commands that take or set values and deadlines in one step.
var combined = []engine.Command{{
	Name: "HGETDEL", Arity: -5, Run: hgetdel, Portion: listChanged,
	Member: 4, MemberStep: 1,
	Flags: engine.Write | engine.Fast, Keys: engine.OneKey("RW access delete"),
	Summary: "Returns the values of fields and removes the fields, and the hash with the last one.",
	Since:   "8.0.0", Complexity: eachField,
	Syntax: "key (FIELDS numfields:integer field [field ...])",
}, {
	Name: "HGETEX", Arity: -5, Run: hgetex, Portion: listChanged,
	Member: 6, MemberStep: 1,
	Flags: engine.Write | engine.Fast, Keys: engine.OneKey("RW access update"),
	Summary: "Returns the values of fields and changes when the fields expire.",
	Since:   "8.0.0", Complexity: eachField,
	Syntax: "key expiration[EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | PERSIST] " +
		"(FIELDS numfields:integer field [field ...])",
}, {
	Name: "HSETEX", Arity: -6, Run: hsetex, Portion: listedPairsChanged,
	Member: 6, MemberStep: 2,
	Flags: engine.Write | engine.DenyOOM | engine.Fast, Keys: engine.OneKey("RW update"),
	Summary: "Sets fields of a hash and when they expire, if a condition allows it.",
	Since:   "8.0.0", Complexity: "O(N) where N is the number of fields being set.",
	Syntax: "key key-condition[NX | XX] condition[FNX | FXX] " +
		"expiration[EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL] " +
		"(FIELDS numfields:integer data(field value) [(field value) ...])",
}}

// HGETDEL key FIELDS numfields field [field ...]
func hgetdel(c *shard.Call) error {
	h, err := openForWrite(c, listChanged)
	if err != nil {
		return err
	}
	fields, err := dialect.MembersIn(c.Args[2:], errFieldsPositive)
	if err != nil {
		return err
	}
	c.Reply.Array(len(fields))
	changes := dialect.Change(c, &h, 0)
	for _, field := range fields {
		if h.replyValue(field) {
			changes.Remove(field)
		}
	}
	h.settle()
	changes.Tell()
	return nil
}

// HGETEX key [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | PERSIST] FIELDS numfields field [field ...]
func hgetex(c *shard.Call) error {
	h, err := openForWrite(c, listChanged)
	if err != nil {
		return err
	}
	o, err := parseGetOptions(c, c.Args[2:])
	if err != nil {
		return err
	}
	h.selectDeadline(o.fields, 1, o.at)
	start := c.Reply.Len()
	c.Reply.Array(len(o.fields))
	changes := dialect.Change(c, &h, o.at)
	if err := changes.CheckQuota(o.fields); err != nil {
		return err
	}
	if (o.option.IsTime() || o.option == shard.RemoveDeadline) && repeatsValues(c, &h, o.fields) {
		return shard.ErrRepeats
	}
	for _, field := range o.fields {
		if !c.Changed() && c.Repeats(c.Reply.Len()-start) {
			return shard.ErrRepeats
		}
		value, deadline, ok := h.get(field)
		if !ok {
			c.Reply.Null()
			continue
		}
		value.Reply(c.Reply)
		switch {
		case o.option.IsTime():
			changes.Expire(field)
		case o.option == shard.RemoveDeadline && deadline != 0:
			changes.Persist(field)
		}
	}
	h.settle()
	changes.Tell()
	return nil
}

// repeatsValues reports whether a reply with the values of some fields would be too long. A command that changes the fields has to
// know that beforehand.
func repeatsValues(c *shard.Call, h *hash, fields [][]byte) bool {
	if h.home == nil || len(fields) == 1 {
		return false
	}
	bytes := 0
	for _, field := range fields {
		value, _, _ := h.Get(field)
		bytes += value.Len()
	}
	return c.Repeats(bytes)
}

// HSETEX key [NX | XX] [FNX | FXX] [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL] FIELDS numfields field value [field value ...]
func hsetex(c *shard.Call) error {
	s, err := parseSetting(c, c.Args[2:])
	if err == nil && s.IfNew {
		err = c.AbsenceRefusal(c.Key())
	}
	if err != nil {
		return err
	}
	h, err := openForWrite(c, listedPairsChanged)
	if err != nil {
		return err
	}
	if !s.met(&h) {
		h.settle()
		return c.Reply.Int(0)
	}
	h.settle()
	h.selectDeadline(s.pairs, 2, s.At)
	c.Reply.Int(1)
	if s.Option.IsTime() && s.At <= c.Now {
		h.setExpired(s.pairs)
		return nil
	}
	kept := s.Option == shard.KeepDeadline
	if kept {
		h.setKeepingDeadlines(s.pairs)
	} else {
		h.setPairs(s.pairs, s.At)
	}
	c.CountChanges(len(s.pairs) / 2)
	c.FieldEvent("hset", c.Key(), s.pairs, 2)
	if s.Option.IsTime() {
		c.FieldEvent("hexpire", c.Key(), s.pairs, 2)
	}
	if !kept {
		dialect.RecordAdded(c, s.At, s.pairs, len(s.pairs)/2)
	}
	return nil
}

// setKeepingDeadlines is HSETEX with KEEPTTL.
func (h *hash) setKeepingDeadlines(pairs [][]byte) {
	h.create()
	for i := 0; i < len(pairs); i += 2 {
		_, at, ok := h.Get(pairs[i])
		if !ok {
			at = 0
		}
		dialect.RecordAdded(h.c, at, pairs[i:i+2], 1)
		h.Set(pairs[i], pairs[i+1], at)
	}
}

// setExpired is HSETEX with a deadline that has passed. The fields that exist are removed. The events report all fields
// as set and then deleted, and a missing key as created and then deleted, as in Redis.
func (h *hash) setExpired(pairs [][]byte) {
	c := h.c
	effect := [][]byte{dialect.Remove.Effect, c.Key()}
	for i := 0; i < len(pairs); i += 2 {
		if h.Remove(pairs[i]) {
			effect = append(effect, pairs[i])
		}
	}
	if removed := len(effect) - 2; removed > 0 {
		c.Effect(effect...)
		c.CountChanges(removed)
	}
	if !h.exists() {
		c.Event(shard.EventNew, "new", c.Key())
	}
	c.FieldEvent("hset", c.Key(), pairs, 2)
	c.FieldEvent("hdel", c.Key(), pairs, 2)
	if !h.exists() {
		c.Event(shard.EventGeneric, "del", c.Key())
	}
	h.DropIfEmpty()
}

// met tells whether the conditions hold.
func (s *setting) met(h *hash) bool {
	if s.ifKeyAbsent || s.ifKeyExists {
		h.expireDue() // a hash whose fields have all expired does not exist
		if h.exists() != s.ifKeyExists {
			return false
		}
	}
	if !s.IfNew && !s.IfOld {
		return true
	}
	for i := 0; i < len(s.pairs); i += 2 {
		if _, _, ok := h.get(s.pairs[i]); ok == s.IfNew {
			return false
		}
	}
	return true
}
