package ledger

import (
	"bytes"
	"slices"

	"hyperkv/shard/crdt"
)

// A Place is what can be changed by itself. It has the writes that nothing has replaced, which are several only if
// they have not seen each other, and what was added to its number. Values are borrowed.
type Place struct {
	Writes []Write
	Runs   []Run
}

// A Write is what a change has put in a place.
type Write struct {
	Dot   Dot
	State State
	Value []byte
	// Deadline is in milliseconds since the Unix epoch, 0 for none.
	Deadline int64
}

// State says what kind of write one is.
type State uint8

// The states.
const (
	// Holds has a value and a deadline.
	Holds State = iota
	// Shown is the same, but they are not noted: the data has them.
	Shown
	// Gone is a removal. It stays so that there is something to tell other sites. A removal by expiry keeps the
	// deadline of the member or key.
	Gone
	// Expired is the deadline of a key that has gone for it.
	Expired
)

// A Run is additions of one writer, as one sum however many they are. A write may have seen only the first of
// them, so it leaves behind what their sum was. A run that is settled is complete, see Report.Closed, and those
// are summed up in the one whose dots are Settled.
type Run struct {
	First, Last Dot
	Total       crdt.Amount
	// Cleared is the last addition that does not count any more, Settled for none, and Gone the total up to it.
	Cleared Dot
	Gone    crdt.Amount
}

func (r *Run) counts() bool { return r.Last == Settled || r.Cleared != r.Last }

// A Value is what a place shows.
type Value struct {
	Exists   bool
	Bytes    []byte
	Deadline int64
}

// Equal says that two show the same.
func (v Value) Equal(other Value) bool {
	return v.Exists == other.Exists && v.Deadline == other.Deadline && bytes.Equal(v.Bytes, other.Bytes)
}

// A Rule says what several writes show.
type Rule func(writes []Write) Value

// Latest is the Rule by which the write with the latest dot wins, and any wins over a removal. Without a value, the deadline is
// that of what runs have added.
func Latest(writes []Write) (v Value) {
	value := latestValue(writes)
	if value >= 0 {
		v = Value{true, writes[value].Value, writes[value].Deadline}
	}
	if longest := longestRetiming(writes, value); longest >= 0 {
		v.Deadline = writes[longest].Deadline
	}
	return v
}

// Greatest is the Rule that goes by the bytes.
func Greatest(writes []Write) (v Value) {
	for _, w := range writes {
		if w.State != Gone && (!v.Exists || bytes.Compare(w.Value, v.Bytes) > 0) {
			v = Value{Exists: true, Bytes: w.Value}
		}
	}
	return v
}

// Longest is the Rule for the deadline of a key. One that has Expired counts only if nothing else was done: it
// takes along what was added to the key elsewhere, but not a key that was made anew.
func Longest(writes []Write) (v Value) {
	var expired Value
	for _, w := range writes {
		switch {
		case w.State == Expired:
			expired = Value{Exists: true, Deadline: max(expired.Deadline, w.Deadline)}
		case w.State == Gone:
		case !v.Exists || v.Deadline != 0 && (w.Deadline == 0 || w.Deadline > v.Deadline):
			v = Value{Exists: true, Deadline: w.Deadline}
		}
	}
	if v.Exists || Any(writes, Gone) {
		return v
	}
	return expired
}

// Any says that one of the writes has a state.
func Any(writes []Write, state State) bool {
	return slices.ContainsFunc(writes, func(w Write) bool { return w.State == state })
}

// Show is what the place shows: its writes, plus all additions that count. These do not show on what is no number.
func (p *Place) Show(rule Rule) Value {
	v := rule(p.Writes)
	if p.Counts() {
		if sum, ok := p.sum(v); ok {
			v.Exists, v.Bytes = true, []byte(sum.String())
		}
	}
	if !v.Exists {
		return Value{}
	}
	return v
}

// Counts says that there are additions which no write has replaced.
func (p *Place) Counts() bool {
	for i := range p.Runs {
		if p.Runs[i].counts() {
			return true
		}
	}
	return false
}

func (p *Place) sum(base Value) (sum crdt.Amount, ok bool) {
	if base.Exists {
		var err error
		if sum, err = crdt.ParseAmount(string(base.Bytes)); err != nil {
			return sum, false
		}
	}
	for i := range p.Runs {
		sum = sum.Plus(p.Runs[i].Total).Minus(p.Runs[i].Gone)
	}
	return sum, true
}

// IsZero says that nothing is noted.
func (p *Place) IsZero() bool { return len(p.Writes)+len(p.Runs) == 0 }

// Reset makes it so, and keeps its memory.
func (p *Place) Reset() { p.Writes, p.Runs = p.Writes[:0], p.Runs[:0] }

// Dots yields those of the last changes.
func (p *Place) Dots(yield func(Dot) bool) {
	for i := range p.Writes {
		if !yield(p.Writes[i].Dot) {
			return
		}
	}
	for i := range p.Runs {
		if !yield(p.Runs[i].Last) {
			return
		}
	}
}

// Survivors yields the dots of the values and additions that nothing has removed. A run has the dot of its last addition.
func (p *Place) Survivors(yield func(Dot) bool) {
	for i := range p.Writes {
		if w := &p.Writes[i]; w.State != Gone && w.Dot != Settled && !yield(w.Dot) {
			return
		}
	}
	for i := range p.Runs {
		if r := &p.Runs[i]; r.counts() && r.Last != Settled && !yield(r.Last) {
			return
		}
	}
}

// Within says that a vector has all its dots.
func (p *Place) Within(v Vector) bool {
	for d := range p.Dots {
		if !v.Has(d) {
			return false
		}
	}
	return true
}

// Adds says that it has a value or an addition which a site has not seen.
func (p *Place) Adds(seen Vector) bool {
	return slices.ContainsFunc(p.Writes, func(w Write) bool { return w.State != Gone && !seen.Has(w.Dot) }) ||
		slices.ContainsFunc(p.Runs, func(r Run) bool { return r.counts() && !seen.Has(r.Last) })
}

// Set replaces all that there is.
func (p *Place) Set(w Write) {
	p.Writes = append(p.Writes[:0], w)
	p.ClearRuns()
}

// ClearRuns takes back all additions, as a write does that has seen them.
func (p *Place) ClearRuns() {
	p.Runs = slices.DeleteFunc(p.Runs, func(r Run) bool { return r.Last == Settled })
	for i := range p.Runs {
		p.Runs[i].Cleared, p.Runs[i].Gone = p.Runs[i].Last, p.Runs[i].Total
	}
}

// RemoveBefore is a removal that spares the runs with an addition at or after a time.
func (p *Place) RemoveBefore(dot Dot, millis int64) {
	spared := slices.DeleteFunc(slices.Clone(p.Runs), func(r Run) bool { return r.Last == Settled || r.Last.Millis() < millis })
	p.Set(Write{Dot: dot, State: Gone})
	for _, r := range spared {
		*p.run(r.First) = r
	}
}

// Withdraw removes some writes and adds none, which could win over a write elsewhere. An empty run carries the dot
// of the change, so that other sites are sent the place. That run replaces earlier empty ones, which would pile up while a site is away.
func (p *Place) Withdraw(dot Dot, which func(Write) bool) {
	p.Writes = slices.DeleteFunc(p.Writes, which)
	p.Runs = slices.DeleteFunc(p.Runs, func(r Run) bool {
		total, isInteger := r.Total.Int64()
		return r.First == r.Last && !r.counts() && isInteger && total == 0
	})
	p.Runs = append(p.Runs, Run{First: dot, Last: dot, Cleared: dot})
}

// AddUpTo adds what is missing to a number, by the rule Latest; false if that or the place is none. It continues a
// run of the dot's writer that is not closed. The dot must be none by which something was cleared here.
func (p *Place) AddUpTo(number []byte, dot Dot, closed Vector) bool {
	want, err := crdt.ParseAmount(string(number))
	sum, ok := p.sum(Latest(p.Writes))
	if err != nil || !ok {
		return false
	}
	at := slices.IndexFunc(p.Runs, func(r Run) bool { return r.Last.Writer() == dot.Writer() && !closed.Has(r.Last) })
	if at < 0 {
		at, p.Runs = len(p.Runs), append(p.Runs, Run{First: dot})
	}
	p.Runs[at].Last, p.Runs[at].Total = dot, p.Runs[at].Total.Plus(want.Minus(sum))
	return true
}

// Fill completes a place that was stored with what the data shows, and settles it.
func (p *Place) Fill(shown Value, settled Vector, rule Rule) {
	if p.Within(settled) {
		if p.Reset(); shown.Exists {
			p.Writes = append(p.Writes, Write{Value: shown.Bytes, Deadline: shown.Deadline})
		}
		return
	}
	if w := p.soleWrite(); w != nil && w.State == Shown {
		if w.State, w.Value, w.Deadline = Holds, shown.Bytes, shown.Deadline; !shown.Exists {
			w.State = Gone
		}
	}
	p.Settle(settled, rule)
}

// Abridge is the opposite of Fill: it leaves out a value that the data is going to show.
func (p *Place) Abridge() {
	if w := p.soleWrite(); w != nil && w.State == Holds && !p.Counts() {
		*w = Write{Dot: w.Dot, State: Shown}
	}
}

// soleWrite returns the only write that is not Retimed, nil unless there is exactly one.
func (p *Place) soleWrite() (sole *Write) {
	for i := range p.Writes {
		if w := &p.Writes[i]; w.State != Retimed {
			if sole != nil {
				return nil
			}
			sole = w
		}
	}
	return sole
}

// Settle sums up what is behind the horizon, so that it looks the same whenever a site has done that before.
func (p *Place) Settle(settled Vector, rule Rule) {
	var carry []Run // of one, if any counts
	p.Runs = slices.DeleteFunc(p.Runs, func(r Run) bool {
		behind := settled.Has(r.Last)
		if behind && r.counts() {
			if carry == nil {
				carry = make([]Run, 1)
			}
			carry[0].Total = carry[0].Total.Plus(r.Total).Minus(r.Gone)
		}
		return behind
	})
	if writes := (Place{Writes: p.Writes}); !writes.Within(settled) {
		p.Runs = append(p.Runs, carry...)
		return
	}
	v := (&Place{p.Writes, carry}).Show(rule)
	if p.Writes = p.Writes[:0]; v.Exists {
		p.Writes = append(p.Writes, Write{Value: v.Bytes, Deadline: v.Deadline})
	}
}

// A Meeting is what two sites have seen whose places are joined.
type Meeting struct{ Mine, Theirs Vector }

// Join keeps what both have, and what one has and the other has not seen. Both are settled by the same horizon.
func (p *Place) Join(theirs *Place, m Meeting) {
	ahead := p.Within(m.Theirs)
	p.Writes = slices.DeleteFunc(p.Writes, func(w Write) bool { return m.Theirs.Has(w.Dot) && theirs.write(w.Dot) == nil })
	for _, w := range theirs.Writes {
		// Two settled values differ only if one site has rounded a sum to a score, or if one is damaged.
		if mine := p.write(w.Dot); mine != nil && (ahead || bytes.Compare(w.Value, mine.Value) > 0) {
			*mine = w
		} else if !m.Mine.Has(w.Dot) && mine == nil {
			p.Writes = append(p.Writes, w)
		}
	}
	if len(p.Runs)+len(theirs.Runs) > 2 {
		p.clearFolded(theirs)
		theirs.clearFolded(p)
	}
	p.Runs = slices.DeleteFunc(p.Runs, func(r Run) bool { return m.Theirs.Has(r.Last) && theirs.run(r.First) == nil })
	for _, r := range theirs.Runs {
		mine := p.run(r.First)
		if mine == nil {
			if !m.Mine.Has(r.Last) {
				p.Runs = append(p.Runs, r)
			}
			continue
		}
		if r.Last.Number() > mine.Last.Number() {
			mine.Last, mine.Total = r.Last, r.Total
		}
		if r.Cleared.Number() > mine.Cleared.Number() {
			mine.Cleared, mine.Gone = r.Cleared, r.Gone
		}
	}
}

// TakeSettled prepares a Join with a site that has settled without this one. What is settled there takes the
// place of what is settled here, unless a write has replaced that which they have not seen.
func (p *Place) TakeSettled(theirs *Place, m Meeting) {
	if writes := (Place{Writes: p.Writes}); writes.Within(m.Theirs) {
		p.ReplaceSettled(theirs, nil)
	}
}

// ReplaceSettled puts what another place has settled in the place of what this one has. A write counts as settled if it has no
// dot, or one that the vector has.
func (p *Place) ReplaceSettled(theirs *Place, settled Vector) {
	p.Writes = slices.DeleteFunc(p.Writes, func(w Write) bool { return settled.Has(w.Dot) })
	p.Runs = slices.DeleteFunc(p.Runs, func(r Run) bool { return r.First == Settled })
	for _, w := range theirs.Writes {
		if settled.Has(w.Dot) {
			p.Writes = append(p.Writes, w)
		}
	}
	if r := theirs.run(Settled); r != nil {
		p.Runs = append(p.Runs, *r)
	}
}

// SettledPart returns the write and the run that have no dots.
func (p *Place) SettledPart() (part Place) {
	part.ReplaceSettled(p, nil)
	return part
}

// ShowsAny reports whether the place has a value or an addition that is in a vector, and that nothing has removed.
func (p *Place) ShowsAny(v Vector) bool {
	return slices.ContainsFunc(p.Writes, func(w Write) bool { return w.State != Gone && v.Has(w.Dot) }) ||
		slices.ContainsFunc(p.Runs, func(r Run) bool { return r.counts() && v.Has(r.Last) })
}

// ClearedAs returns a copy of the place whose runs are cleared only as far as another place has them cleared.
func (p *Place) ClearedAs(theirs *Place) *Place {
	as := &Place{Writes: p.Writes, Runs: slices.Clone(p.Runs)}
	for _, other := range theirs.Runs {
		if r := as.run(other.First); r != nil {
			r.Cleared, r.Gone = other.Cleared, other.Gone
		}
	}
	return as
}

// LosesTo reports whether a Join with the place of a site that has seen a vector takes a value or an addition from this one.
func (p *Place) LosesTo(theirs *Place, seen Vector) bool {
	return slices.ContainsFunc(p.Writes, func(w Write) bool { return w.State <= Shown && seen.Has(w.Dot) && theirs.write(w.Dot) == nil }) ||
		slices.ContainsFunc(p.Runs, func(r Run) bool {
			other := theirs.run(r.First)
			return r.counts() && (other == nil && seen.Has(r.Last) || other != nil && other.Cleared.Number() > r.Cleared.Number())
		})
}

func (p *Place) write(d Dot) *Write {
	for i := range p.Writes {
		if p.Writes[i].Dot == d {
			return &p.Writes[i]
		}
	}
	return nil
}

func (p *Place) run(first Dot) *Run {
	for i := range p.Runs {
		if p.Runs[i].First == first {
			return &p.Runs[i]
		}
	}
	return nil
}
