package crdt

// A Set has members. An addition survives a removal that has not seen it, also if the member was there already.
type Set struct{ members Map[Register] }

// Add is the change that adds members.
func (Set) Add(e Event, members ...string) (change Set) {
	for _, member := range members {
		change.members = change.members.With(member, Register{written(e.Dot, 0, "")})
	}
	return change
}

// Remove is the change that removes members.
func (s Set) Remove(e Event, members ...string) Set { return Set{s.members.Remove(e, members...)} }

// Has says whether something is a member.
func (s Set) Has(member string) bool { return s.members.Get(member).Exists() }

// Len is how many there are.
func (s Set) Len() int { return s.members.Len() }

// Members yields them in the order of their bytes.
func (s Set) Members(yield func(string) bool) {
	s.members.All(func(member string, _ Register) bool { return yield(member) })
}

// Merge implements Value.
func (s Set) Merge(other Set, m Meeting) Set { return Set{s.members.Merge(other.members, m)} }

// Settle implements Value.
func (s Set) Settle(h Horizon) Set { return Set{s.members.Settle(h)} }

// Clear implements Value.
func (s Set) Clear(e Event) Set { return Set{s.members.Clear(e)} }

// Exists implements Value.
func (s Set) Exists() bool { return s.members.Exists() }

// IsZero implements Value.
func (s Set) IsZero() bool { return s.members.IsZero() }

// Encode implements Value.
func (s Set) Encode(e *Encoder) { s.members.Encode(e) }

// Decode implements Value.
func (s Set) Decode(d *Decoder) Set { return Set{s.members.Decode(d)} }
