package crdt

// A Map has a value for each key, which merges by its own rules. To remove a key is to Clear its value, so what
// others do to it at the same time survives as it would survive that.
type Map[V Value[V]] struct {
	root *node[V]
	// replaces says of a change that it is about all keys, and not only those that it has.
	replaces bool
}

// Entry is the change of a map that makes a change of one value.
func Entry[V Value[V]](key string, change V) Map[V] { return Map[V]{}.With(key, change) }

// With is a change that makes a change of another value too.
func (m Map[V]) With(key string, change V) Map[V] {
	return Map[V]{m.root.with(key, change), m.replaces}
}

// Remove is the change that removes keys.
func (m Map[V]) Remove(e Event, keys ...string) (change Map[V]) {
	for _, key := range keys {
		change = change.With(key, m.Get(key).Clear(e))
	}
	return change
}

// Get is the value of a key. One that does not exist may have bookkeeping, so changes begin with it too.
func (m Map[V]) Get(key string) (value V) {
	if n := m.root.find(key); n != nil {
		return n.value
	}
	return value
}

// Len is how many values exist.
func (m Map[V]) Len() int {
	if m.root == nil {
		return 0
	}
	return m.root.existing
}

// All yields them in the order of their keys.
func (m Map[V]) All(yield func(string, V) bool) {
	m.root.all(func(key string, value V) bool { return !value.Exists() || yield(key, value) })
}

// Merge implements Value. A change costs what it has, unless it replaces the map.
func (m Map[V]) Merge(other Map[V], meeting Meeting) Map[V] {
	root := m.root
	if meeting = meeting.Within(other.replaces); meeting.Whole {
		root = root.mapped(func(key string, mine V) V { return mine.Merge(other.Get(key), meeting) })
	}
	for key, theirs := range other.root.all {
		if meeting.Whole && m.root.find(key) != nil {
			continue
		}
		if value := m.Get(key).Merge(theirs, meeting); value.IsZero() {
			root = root.without(key)
		} else {
			root = root.with(key, value)
		}
	}
	return Map[V]{root: root}
}

// Settle implements Value.
func (m Map[V]) Settle(h Horizon) Map[V] {
	return Map[V]{root: m.root.mapped(func(_ string, value V) V { return value.Settle(h) })}
}

// Clear implements Value. The change has only the values that leave something behind, as counters do.
func (m Map[V]) Clear(e Event) Map[V] {
	return Map[V]{m.root.mapped(func(_ string, value V) V { return value.Clear(e) }), true}
}

// Exists implements Value.
func (m Map[V]) Exists() bool { return m.Len() > 0 }

// IsZero implements Value.
func (m Map[V]) IsZero() bool { return m.root == nil }

// Encode implements Value.
func (m Map[V]) Encode(e *Encoder) { m.encode(e, (*Encoder).Text) }

func (m Map[V]) encode(e *Encoder, writeKey func(*Encoder, string)) {
	if e.Flag(m.replaces); m.root == nil {
		e.Count(0)
		return
	}
	e.Count(m.root.size)
	for key, value := range m.root.all {
		writeKey(e, key)
		value.Encode(e)
	}
}

// Decode implements Value.
func (Map[V]) Decode(d *Decoder) Map[V] { return decodeMap[V](d, (*Decoder).Text) }

func decodeMap[V Value[V]](d *Decoder, readKey func(*Decoder) string) Map[V] {
	m, before := Map[V]{replaces: d.Flag()}, ""
	d.Each(func() {
		var value V
		key := readKey(d)
		d.Require(m.root == nil || key > before)
		m, before = m.With(key, value.Decode(d)), key
	})
	return m
}
