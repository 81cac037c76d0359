package shard

import (
	"hyperkv/shard/evict"
	"hyperkv/shard/keyspace"
)

// Every use of a key changes its access word, by which eviction ranks it. Reads do so as well, which is
// why it is no matter for an Observer.

// Rules say what access words mean at present. Safe for concurrent use.
func (set *Set) Rules() *evict.Rules { return set.limit.Load().Rules }

// touch notes that the command reads a key, or is about to change it.
func (c *Call) touch(s *Shard, hash uint64, e keyspace.Entry, read bool) {
	if c.Client == nil || !c.Client.NoTouch {
		c.use(s, hash, e, read)
	}
}

// Touch notes a use of e of key, also for a client that leaves no traces.
func (d DB) Touch(key []byte, e keyspace.Entry) {
	hash := d.call.hashOf(key)
	d.call.use(d.call.shardOf(key, hash), hash, e, true)
}

func (c *Call) use(s *Shard, hash uint64, e keyspace.Entry, read bool) {
	word := e.Access()
	if rules := c.set.Rules(); rules.Order == evict.None {
		word = rules.Word(c.Clock)
	} else if c.firstUse(s, hash) || !rules.Counts() {
		word = s.chooser(rules).Use(word, read, c.Clock)
	}
	if word != e.Access() {
		e.SetAccess(word)
	}
}

// noteModified notes that the command changes a key in place. Only LRM goes by that: the other policies have counted
// the lookup.
func (c *Call) noteModified(e keyspace.Entry) {
	if rules := c.set.Rules(); rules.Order == evict.LRM {
		e.SetAccess(rules.Word(c.Clock))
	}
}

// firstUse says that the command has not just used the key: a handler may look it up several times.
func (c *Call) firstUse(s *Shard, hash uint64) bool {
	if c.used == hash {
		return false
	}
	c.used = hash
	if trace := s.eviction.trace.Load(); trace != nil {
		trace.Note(hash)
	}
	return true
}

// accessAfter is the access word for the record that a mutation writes. A key that gets another value
// keeps its past.
func (d DB) accessAfter(s *Shard, hash uint64, m *mutation) uint32 {
	c := d.call
	rules := c.set.Rules()
	if rules.Order == evict.None {
		return rules.Word(c.Clock)
	}
	if !m.creates() {
		if m.op == opDeadline || m.op == opResize && !m.recoded {
			c.noteModified(m.entry)
		}
		return rules.Word(c.Clock)
	}
	if rules.Counts() {
		if e := d.Shallow().Held(m.key); e.Exists() {
			c.touch(s, hash, e, false)
			return e.Access()
		}
	}
	c.firstUse(s, hash)
	return s.chooser(rules).Admit(hash, c.Clock)
}

// SetUsage gives a key that was just made the past that it had elsewhere, as far as that is known: see
// evict.Usage.
func (d DB) SetUsage(key []byte, idle int64, frequency int) {
	if idle < 0 && frequency < 0 {
		return
	}
	if word, ok := d.call.set.Rules().WordFor(evict.Usage{Idle: idle, Frequency: frequency}, d.call.Clock); ok {
		if e := d.Shallow().Held(key); e.Exists() {
			e.SetAccess(word)
		}
	}
}
