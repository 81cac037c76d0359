package rdb

import (
	"bytes"
	"io"
)

// Redis up to 8.8 has no form for a set whose members expire. So a file for all readers has such a set twice: as TypeSetMetadata
// inside an auxiliary field, which Redis and Valkey skip, and then without the TTLs. A Body shows the first, and skips the second.
//
//	expiry, usage │ AUX name │ length │ TypeSetMetadata key value │ TypeSet key value
//
// The field's value is never compressed, so that a Body reads the set in pieces like any other.
const auxMemberTTLs = "hyperkv-member-ttls"

// MemberTTLsMark is how that field begins.
const MemberTTLsMark = "\xfa\x13" + auxMemberTTLs

// MemberTTLs precedes a set that is written without the TTLs of its members. write writes the set with them, and is called twice.
// A payload has no place for the field, so MemberTTLs does nothing unless Key was called.
func (w *Writer) MemberTTLs(write func(*Writer)) {
	if !w.named {
		return
	}
	measure := NewWriter(io.Discard, Version)
	measure.plain = true
	measure.Key(w.name, 0)
	write(measure)

	w.buf = append(w.buf, MemberTTLsMark...)
	w.Length(uint64(measure.Len()))
	plain, needed := w.plain, w.needed
	w.plain = true
	write(w)
	w.plain, w.needed, w.named = plain, needed, true
}

// IsOwn reports whether Own was called.
func (w *Writer) IsOwn() bool { return w.own }

// enterMemberTTLs reads up to the set in the field.
func (b *Body) enterMemberTTLs() error {
	length, err := b.Length()
	b.memberTTLsEnd = b.Offset() + int64(length)
	return err
}

// skipSecondForm passes over the set behind the field.
func (b *Body) skipSecondForm() error {
	end := b.memberTTLsEnd
	if b.memberTTLsEnd = 0; b.Offset() != end || b.key.Type != TypeSetMetadata {
		return corrupt("the field %s that ends at %d has no set", auxMemberTTLs, end)
	}
	op, err := b.Byte()
	if err != nil {
		return err
	}
	name, err := b.Text()
	if err != nil {
		return err
	}
	if Type(op) != TypeSet || !bytes.Equal(name, b.name) {
		return corrupt("the set %.64q is missing at %d", b.name, end)
	}
	return b.skip(TypeSet)
}

// HasMemberTTLs reports whether the value is a set of which some members expire.
func (p Payload) HasMemberTTLs() bool {
	var c countingVisitor
	return p.Type.Kind() == Set && p.Type.Version() >= Version && p.Visit(&c) == nil && c.first != 0
}
