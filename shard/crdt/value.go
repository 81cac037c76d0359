package crdt

// A Value is a type that a Replica or a Map can hold. A struct of Values that passes each call on to its fields is
// one too. Values are immutable, and so safe for concurrent use.
type Value[V any] interface {
	// Merge takes in a change, or the state of another site. Neither value need be settled up to the horizon.
	Merge(other V, m Meeting) V
	// Settle forgets the dots behind a horizon, and shows the same as before. The result does not depend on the
	// steps by which the horizon has got there.
	Settle(Horizon) V
	// Clear is the change that removes all that the value has.
	Clear(Event) V
	// Exists says that it shows anything, and IsZero that it has no bookkeeping either.
	Exists() bool
	IsZero() bool
	// Encode writes what Decode reads. Decode does not look at its receiver.
	Encode(*Encoder)
	Decode(*Decoder) V
}

// An Event is a change that is being made.
type Event struct {
	Dot   Dot
	Stamp Stamp
	// common is what its site knows all sites to have seen.
	common Vector
}

// A Meeting is what the sites of two values had seen when these are merged.
type Meeting struct {
	Mine, Theirs Vector
	Horizon      Horizon
	// Whole says that the other value is all that its site has in that place, and not only what is new there.
	Whole bool
}

// Removed says of a dot that only this value has that the other site has removed it.
func (m Meeting) Removed(d Dot) bool { return m.Whole && m.Theirs.Has(d) }

// New says of a dot that only the other value has that this site has not seen it, and so not removed it.
func (m Meeting) New(d Dot) bool { return !m.Mine.Has(d) }

// theirHorizon is up to which the other value may be settled. A change need not have seen the floor. Then it may know
// only the beginning of a counter's run, which would pass for all of it.
func (m Meeting) theirHorizon() Horizon {
	if m.Theirs.Covers(m.Horizon.Floor) {
		return m.Horizon
	}
	return Horizon{}
}

// Within is the meeting for a part of the other value, which may say that it replaces what was in its place.
func (m Meeting) Within(replaces bool) Meeting {
	m.Whole = m.Whole || replaces
	return m
}
