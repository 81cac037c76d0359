package crdt

// A Keyspace is a Map of keys whose Clear does not name them: it leaves one dot for all, where each Key would keep
// its own.
type Keyspace struct {
	keys   Map[Key]
	clears clears // which only keep keys from being tidied: a key survives one that has not seen it
}

// Get is the key of a name.
func (s Keyspace) Get(name string) Key { return s.keys.Get(name) }

// Change is the change that makes a change of one key.
func (Keyspace) Change(name string, change Key) Keyspace { return Keyspace{keys: Entry(name, change)} }

// Len is how many keys exist.
func (s Keyspace) Len() int { return s.keys.Len() }

// All yields them in the order of their names.
func (s Keyspace) All(yield func(string, Key) bool) { s.keys.All(yield) }

// Merge implements Value.
func (s Keyspace) Merge(other Keyspace, m Meeting) Keyspace {
	beyond := s.clears.union(other.clears).settle(m.Horizon)
	m.Horizon.flushing = m.Horizon.flushing || len(beyond) > 0
	return Keyspace{s.keys.Merge(other.keys, m), beyond}
}

// Settle implements Value.
func (s Keyspace) Settle(h Horizon) Keyspace {
	beyond := s.clears.settle(h)
	h.flushing = h.flushing || len(beyond) > 0
	return Keyspace{s.keys.Settle(h), beyond}
}

// Clear implements Value.
func (s Keyspace) Clear(e Event) Keyspace {
	remains := s.keys.root.mapped(func(_ string, k Key) Key { return k.remains(e) })
	return Keyspace{Map[Key]{remains, true}, s.clears.with(e, !s.keys.IsZero())}
}

// Exists implements Value.
func (s Keyspace) Exists() bool { return s.keys.Exists() }

// IsZero implements Value.
func (s Keyspace) IsZero() bool { return s.keys.IsZero() && len(s.clears) == 0 }

// Encode implements Value.
func (s Keyspace) Encode(e *Encoder) {
	s.keys.Encode(e)
	e.Vector(Vector(s.clears))
}

// Decode implements Value.
func (s Keyspace) Decode(d *Decoder) Keyspace { return Keyspace{s.keys.Decode(d), clears(d.Vector())} }
