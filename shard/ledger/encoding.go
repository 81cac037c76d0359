package ledger

import (
	"encoding/binary"
	"errors"
	"math"

	"hyperkv/shard/crdt"
)

// The same bytes are stored and sent. Numbers are varints, and dots 8 bytes, little endian.
//
//	vector   how many words │ span …
//	span     last dot, or after │ last dot   after is a number, which reads as a dot of site 0
//	clears   how many │ dot …
//	head     which parts it has │ text │ deadline │ clears
//	place    item …                         each begins with a byte of marks
//	write    marks │ dot │ deadline │ length │ value       as far as the marks say
//	run      marks │ first │ last │ cleared │ total │ gone
//	amount   0 │ integer, or length │ decimal
//
// What is stored most is its dot alone: a place with one write that is Shown, and a head with such a text and no
// deadline, as SET leaves it. Nothing else that is stored has 8 bytes.
const (
	dotBytes = 8

	markState    = 3
	markRun      = 1 << 2
	markMore     = 1 << 3 // another item follows
	markSameDot  = 1 << 4 // as the write before it
	markDeadline = 1 << 5
	markValue    = 1 << 6

	partText, partDeadline, partClears = 1, 2, 4

	// vectorMax is how many words a vector may have, and itemsMax how many items a place.
	vectorMax = 1 << 12
	itemsMax  = 1 << 12
)

// ErrMalformed says that bytes are none that this package has written.
var ErrMalformed = errors.New("the notes of a site are malformed")

// AppendDot appends one.
func AppendDot(dst []byte, d Dot) []byte { return binary.LittleEndian.AppendUint64(dst, uint64(d)) }

// AppendBytes appends some behind their length.
func AppendBytes(dst, p []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(p))), p...)
}

// Append appends the vector.
func (v Vector) Append(dst []byte) []byte {
	words := len(v)
	for i := range v {
		if v[i].After != 0 {
			words++
		}
	}
	dst = binary.AppendUvarint(dst, uint64(words))
	for _, s := range v {
		dst = s.Append(dst)
	}
	return dst
}

// Append appends the span.
func (s Span) Append(dst []byte) []byte {
	if s.After != 0 {
		dst = AppendDot(dst, Dot(s.After))
	}
	return AppendDot(dst, s.Last)
}

// AppendWidened appends the last dot of each writer, which is all that releases up to 0.6.0 read. It reads as the vector after Widen.
func (v Vector) AppendWidened(dst []byte) []byte {
	isLast := func(i int) bool { return i+1 == len(v) || v[i+1].Last.Writer() != v[i].Last.Writer() }
	writers := 0
	for i := range v {
		if isLast(i) {
			writers++
		}
	}
	dst = binary.AppendUvarint(dst, uint64(writers))
	for i := range v {
		if isLast(i) {
			dst = AppendDot(dst, v[i].Last)
		}
	}
	return dst
}

// Append appends the head.
func (h *Head) Append(dst []byte) []byte {
	at, last := len(dst), Settled
	dst = append(dst, 0)
	if !h.Text.IsZero() {
		dst = h.Text.append(dst, &last)
		dst[at] |= partText
	}
	if !h.Deadline.IsZero() {
		dst = h.Deadline.append(dst, &last)
		dst[at] |= partDeadline
	}
	if len(h.Clears) > 0 {
		dst = binary.AppendUvarint(dst, uint64(len(h.Clears)))
		for _, d := range h.Clears {
			dst = AppendDot(dst, d)
		}
		dst[at] |= partClears
	}
	return dst
}

// Append appends a place that is not zero.
func (p *Place) Append(dst []byte) []byte {
	last := Settled
	return p.append(dst, &last)
}

func (p *Place) isPlain() bool {
	return len(p.Writes) == 1 && len(p.Runs) == 0 && p.Writes[0].State == Shown
}

// Store appends a place that is abridged.
func (p *Place) Store(dst []byte) []byte {
	if p.isPlain() {
		return AppendDot(dst, p.Writes[0].Dot)
	}
	return p.Append(dst)
}

// Load is the opposite of Store.
func (p *Place) Load(stored []byte) error {
	r := Reader{Bytes: stored}
	if len(stored) == dotBytes {
		p.Writes, p.Runs = append(p.Writes[:0], Write{Dot: Dot(r.Word()), State: Shown}), p.Runs[:0]
	} else {
		r.Place(p)
	}
	return r.Err()
}

// Store appends a head whose text is abridged.
func (h *Head) Store(dst []byte) []byte {
	if d := h.Deadline.Writes; h.Text.isPlain() && len(h.Clears) == 0 && len(d) == 1 && d[0].Dot == h.Text.Writes[0].Dot && d[0].State == Holds && d[0].Deadline == 0 {
		return h.Text.Store(dst)
	}
	return h.Append(dst)
}

// Load is the opposite of Store.
func (h *Head) Load(stored []byte) error {
	if len(stored) != dotBytes {
		r := Reader{Bytes: stored}
		r.Head(h)
		return r.Err()
	}
	h.Reset()
	err := h.Text.Load(stored)
	h.Deadline.Set(Write{Dot: h.Text.Writes[0].Dot})
	return err
}

func (p *Place) append(dst []byte, last *Dot) []byte {
	at := 0
	for i := range p.Writes {
		w := &p.Writes[i]
		at, dst = len(dst), append(dst, byte(w.State)|markMore)
		if w.Dot == *last {
			dst[at] |= markSameDot
		} else {
			dst, *last = AppendDot(dst, w.Dot), w.Dot
		}
		if w.Deadline != 0 {
			dst = binary.AppendUvarint(dst, uint64(w.Deadline))
			dst[at] |= markDeadline
		}
		if len(w.Value) > 0 {
			dst = AppendBytes(dst, w.Value)
			dst[at] |= markValue
		}
	}
	for i := range p.Runs {
		r := &p.Runs[i]
		at, dst = len(dst), append(dst, markRun|markMore)
		dst = appendAmount(appendAmount(AppendDot(AppendDot(AppendDot(dst, r.First), r.Last), r.Cleared), r.Total), r.Gone)
	}
	dst[at] &^= markMore
	return dst
}

func appendAmount(dst []byte, a crdt.Amount) []byte {
	if n, ok := a.Int64(); ok {
		return binary.AppendVarint(append(dst, 0), n)
	}
	return AppendBytes(dst, []byte(a.String()))
}

// A Reader reads what was appended, and lends from its Bytes. Once something is wrong it reads zeros.
type Reader struct {
	Bytes []byte
	bad   bool
}

// Err is ErrMalformed if something was wrong.
func (r *Reader) Err() error {
	if r.bad {
		return ErrMalformed
	}
	return nil
}

// More says that there is more to read.
func (r *Reader) More() bool { return len(r.Bytes) > 0 }

// Require says that something is wrong unless ok.
func (r *Reader) Require(ok bool) {
	if !ok {
		r.Bytes, r.bad = nil, true
	}
}

// Take reads so many bytes.
func (r *Reader) Take(n int) (p []byte) {
	if r.Require(n <= len(r.Bytes)); !r.bad {
		p, r.Bytes = r.Bytes[:n:n], r.Bytes[n:]
	}
	return p
}

// Byte reads one.
func (r *Reader) Byte() byte {
	if p := r.Take(1); len(p) > 0 {
		return p[0]
	}
	return 0
}

// Number reads one that is at most so large.
func (r *Reader) Number(most int) int {
	n, size := binary.Uvarint(r.Bytes)
	if r.Require(size > 0 && n <= uint64(most)); r.bad {
		return 0
	}
	r.Bytes = r.Bytes[size:]
	return int(n)
}

// Text reads what AppendBytes has written.
func (r *Reader) Text() []byte { return r.Take(r.Number(math.MaxInt)) }

// Word reads 8 bytes.
func (r *Reader) Word() uint64 {
	if p := r.Take(8); len(p) > 0 {
		return binary.LittleEndian.Uint64(p)
	}
	return 0
}

// Span reads one.
func (r *Reader) Span() (s Span) {
	if s.Last = Dot(r.Word()); s.Last.Writer() == 0 {
		s.After, s.Last = uint64(s.Last), Dot(r.Word())
	}
	r.Require(s.Last.Site() != 0 && s.After <= s.Last.Number())
	return s
}

// Vector reads one into the memory of another.
func (r *Reader) Vector(into Vector) Vector {
	into = into[:0]
	words := Reader{Bytes: r.Take(r.Number(vectorMax) * dotBytes)}
	for words.More() {
		s := words.Span()
		words.Require(len(into) == 0 || into[len(into)-1].Last < DotOf(s.Last.Writer(), s.After))
		into = append(into, s)
	}
	r.Require(!words.bad)
	return into
}

// Head reads one.
func (r *Reader) Head(h *Head) {
	h.Reset()
	parts, last := r.Byte(), Settled
	if parts&partText != 0 {
		r.place(&h.Text, &last)
	}
	if parts&partDeadline != 0 {
		r.place(&h.Deadline, &last)
	}
	if parts&partClears != 0 {
		for n := r.Number(vectorMax); n > 0 && !r.bad; n-- {
			d := Dot(r.Word())
			r.Require(d.Site() != 0 && (len(h.Clears) == 0 || h.Clears[len(h.Clears)-1].Writer() < d.Writer()))
			h.Clears = append(h.Clears, d)
		}
	}
}

// Place reads one.
func (r *Reader) Place(p *Place) {
	p.Reset()
	last := Settled
	r.place(p, &last)
}

func (r *Reader) place(p *Place, last *Dot) {
	for marks := byte(markMore); marks&markMore != 0; {
		r.Require(len(p.Writes)+len(p.Runs) < itemsMax)
		if marks = r.Byte(); marks&markRun != 0 {
			p.Runs = append(p.Runs, Run{First: Dot(r.Word()), Last: Dot(r.Word()), Cleared: Dot(r.Word()), Total: r.amount(), Gone: r.amount()})
			continue
		}
		if marks&markSameDot == 0 {
			*last = Dot(r.Word())
		}
		w := Write{Dot: *last, State: State(marks & markState)}
		if marks&markDeadline != 0 {
			w.Deadline = int64(r.Number(math.MaxInt64))
		}
		if marks&markValue != 0 {
			w.Value = r.Text()
		}
		p.Writes = append(p.Writes, w)
	}
}

func (r *Reader) amount() crdt.Amount {
	if text := r.Text(); len(text) > 0 {
		a, err := crdt.ParseSum(string(text))
		r.Require(err == nil)
		return a
	}
	n, size := binary.Varint(r.Bytes)
	r.Require(size > 0)
	r.Take(max(size, 0))
	return crdt.Integer(n)
}
