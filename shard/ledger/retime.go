package ledger

import (
	"encoding/binary"
	"slices"
)

// A member's deadline merges apart from its value. A change of the deadline alone is a Retimed write beside the value, which keeps its
// own dot, and beside the runs, which go on counting. The write's Value is the dot of the value that it was meant for: a concurrent
// value keeps the deadline that it was written with.
//
// A write that only changes a deadline, of a member or a key, also names the deadline that it supersedes, at the end of its Value.

// Retimed is the state of such a write. No member is Expired.
const Retimed = Expired

func isRetimed(w Write) bool { return w.State == Retimed }

// Retime gives what a filled place shows another deadline, 0 for none. It reports false if the place has a write with the dot already.
func (p *Place) Retime(dot Dot, deadline, superseded int64) bool {
	if p.write(dot) != nil {
		return false
	}
	var target Dot
	if at := latestValue(p.Writes); at >= 0 {
		target = p.Writes[at].Dot
	}
	p.Writes = append(slices.DeleteFunc(p.Writes, isRetimed), Write{Dot: dot, State: Retimed, Value: AppendSuperseded(AppendDot(nil, target), superseded), Deadline: deadline})
	return true
}

// AppendSuperseded appends a deadline to the Value of a write, unless that is 0.
func AppendSuperseded(dst []byte, deadline int64) []byte {
	if deadline == 0 {
		return dst
	}
	return binary.AppendUvarint(dst, uint64(deadline))
}

// Superseded returns that deadline, of a Retimed write or one of a key's deadline.
func (w *Write) Superseded() int64 {
	value := w.Value
	if w.State == Retimed {
		value = value[min(len(value), dotBytes):]
	}
	deadline, _ := binary.Uvarint(value)
	return int64(deadline)
}

// OutlivedBy returns the dot that the Value of an expiry may have: that of a longer life which the expiry did not know of.
func (w *Write) OutlivedBy() (longer Dot, ok bool) {
	if len(w.Value) != dotBytes {
		return 0, false
	}
	return Dot(binary.LittleEndian.Uint64(w.Value)), true
}

// AppendRenewal appends the Value of a write that gives a key another deadline. first is FirstDeadline of the write that it replaces.
func AppendRenewal(dst []byte, superseded int64, first Dot) []byte {
	return AppendDot(binary.AppendUvarint(dst, uint64(superseded)), first)
}

// FirstDeadline returns the dot of the first in a row of writes of a key's deadline, during which the key has lived on.
func (w *Write) FirstDeadline() Dot {
	if _, n := binary.Uvarint(w.Value); n > 0 && len(w.Value) == n+dotBytes {
		return Dot(binary.LittleEndian.Uint64(w.Value[n:]))
	}
	return w.Dot
}

// latestValue is the index of the write with a value that wins, -1 if there is none.
func latestValue(writes []Write) int {
	winner := -1
	for i := range writes {
		if w := &writes[i]; w.State <= Shown && (winner < 0 || w.Dot.Later(writes[winner].Dot)) {
			winner = i
		}
	}
	return winner
}

// longestRetiming is the index of the Retimed write that counts beside the value at an index, or beside none; -1 if none does.
func longestRetiming(writes []Write, value int) int {
	longest := -1
	for i := range writes {
		w := &writes[i]
		if w.State != Retimed || value >= 0 && (len(w.Value) < dotBytes || Dot(binary.LittleEndian.Uint64(w.Value)) != writes[value].Dot) {
			continue
		}
		if longest < 0 || uint64(w.Deadline-1) > uint64(writes[longest].Deadline-1) || // 0 is the longest
			w.Deadline == writes[longest].Deadline && w.Dot.Later(writes[longest].Dot) {
			longest = i
		}
	}
	return longest
}

// Untime gives a filled place the form that releases up to 0.6.0 read: the deadline is a part of the value.
func (p *Place) Untime() {
	value := latestValue(p.Writes)
	switch longest := longestRetiming(p.Writes, value); {
	case longest < 0:
	case value >= 0:
		p.Writes[value].Deadline = p.Writes[longest].Deadline
	case p.Counts():
		p.Writes[longest].State, p.Writes[longest].Value = Holds, []byte("0")
	}
	for i := range p.Writes {
		if w := &p.Writes[i]; w.State == Retimed {
			*w = Write{Dot: w.Dot, State: Gone}
		}
	}
}
