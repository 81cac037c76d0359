package rdb

import (
	"bytes"

	"hyperkv/internal/longcopy"
)

// Value writes a value that was read by Body.Raw: as it is, if whoever reads this knows its
// type, and else in a form that they know. A hash whose fields have deadlines has none
// before that of version 12, and is written in it. Unless the reader is a HyperKV, the TTLs of a set's members go to
// MemberTTLs, and the annex of a stream is left out but behind KeepAnnexes.
func (w *Writer) Value(t Type, raw []byte) (err error) {
	p := Payload{Type: t, body: raw}
	if !w.own {
		if p, err = p.Portable(); err != nil {
			return err
		}
	}
	if t.Version() <= w.newest && (t != TypeSetMetadata || w.own) {
		w.Raw(t, p.body)
		return nil
	}
	switch t.Kind() {
	case Set:
		if w.named && !w.own && p.HasMemberTTLs() { // which has found the value intact
			w.MemberTTLs(func(w *Writer) { _ = w.transcode(p, &countingVisitor{}, &setVisitor{w: w, withTTLs: true}) })
		}
		return w.transcode(p, &countingVisitor{}, &setVisitor{w: w, withTTLs: w.own})
	case Hash:
		return w.transcode(p, &countingVisitor{}, &hashVisitor{w: w})
	case Stream:
		if (w.own || w.annexes) && p.HasAnnex() {
			w.Raw(t, raw)
			return nil
		}
		c := &countingVisitor{stream: w.Stream()}
		return w.transcode(p, c, &streamVisitor{w: c.stream})
	}
	return unsupported("type %d for readers of version %d", t, w.newest)
}

// Raw writes a value that was read by Body.Raw as it is, whoever may know its type.
func (w *Writer) Raw(t Type, raw []byte) {
	w.Type(t)
	w.buf = longcopy.Append(w.buf, raw)
	w.more()
}

// A transcoder is a Visitor that writes what it is shown, once it was told what there is.
type transcoder interface {
	Visitor
	begin(*countingVisitor)
	end()
}

func (w *Writer) transcode(p Payload, c *countingVisitor, t transcoder) error {
	if err := p.Visit(c); err != nil {
		return err
	}
	t.begin(c)
	if err := p.Visit(t); err != nil {
		return err
	}
	t.end()
	return nil
}

// A Nothing is a Visitor that lets everything pass, for those who want some of it.
type Nothing struct{}

func (Nothing) String([]byte) error                  { return nil }
func (Nothing) ListElement([]byte) error             { return nil }
func (Nothing) SetMember([]byte, int64) error        { return nil }
func (Nothing) ZSetMember([]byte, float64) error     { return nil }
func (Nothing) HashField(_, _ []byte, _ int64) error { return nil }
func (Nothing) StreamEntry(StreamID, [][]byte) error { return nil }
func (Nothing) StreamState(StreamState) error        { return nil }
func (Nothing) StreamGroup(StreamGroup) error        { return nil }
func (Nothing) StreamConsumer(StreamConsumer) error  { return nil }
func (Nothing) StreamPending(StreamPending) error    { return nil }
func (Nothing) Module(m *ModuleReader) error         { return m.Type.Check(m) }

// countingVisitor counts what has to be known before the first of it is written.
type countingVisitor struct {
	Nothing
	count  int
	first  int64 // of all deadlines, 0 for none
	stream *StreamWriter
	groups int
}

func (c *countingVisitor) SetMember(_ []byte, deadline int64) error { return c.element(deadline) }

func (c *countingVisitor) HashField(_, _ []byte, deadline int64) error { return c.element(deadline) }

func (c *countingVisitor) element(deadline int64) error {
	c.count++
	if deadline != 0 && (c.first == 0 || deadline < c.first) {
		c.first = deadline
	}
	return nil
}

func (c *countingVisitor) StreamEntry(_ StreamID, fields [][]byte) error {
	c.stream.Count(fields)
	return nil
}

func (c *countingVisitor) StreamGroup(StreamGroup) error {
	c.groups++
	return nil
}

// setVisitor writes a set, with or without the TTLs of its members.
type setVisitor struct {
	Nothing
	w        *Writer
	withTTLs bool
	first    int64 // of the deadlines that are written, 0 for none
}

func (s *setVisitor) begin(c *countingVisitor) {
	if s.withTTLs && c.first != 0 {
		s.first = c.first
		s.w.Type(TypeSetMetadata)
		s.w.Millis(s.first)
	} else {
		s.w.Type(TypeSet)
	}
	s.w.Length(uint64(c.count))
}

func (s *setVisitor) SetMember(member []byte, deadline int64) error {
	if s.first != 0 {
		s.w.FieldDeadline(s.first, deadline)
	}
	s.w.Text(member)
	return nil
}

func (s *setVisitor) end() {}

type hashVisitor struct {
	Nothing
	w      *Writer
	fields HashWriter
}

func (h *hashVisitor) begin(c *countingVisitor) { h.fields = h.w.Hash(c.count, c.first) }

func (h *hashVisitor) HashField(field, value []byte, deadline int64) error {
	h.fields.Field(field, value, deadline)
	return nil
}

func (h *hashVisitor) end() {}

// streamVisitor writes a group when all of it was shown.
type streamVisitor struct {
	Nothing
	w         *StreamWriter
	groups    int
	open      bool
	group     StreamGroup
	consumers []StreamConsumer
	pending   []StreamPending
}

func (s *streamVisitor) begin(c *countingVisitor) { s.groups = c.groups }

func (s *streamVisitor) StreamEntry(id StreamID, fields [][]byte) error {
	s.w.Entry(id, fields)
	return nil
}

func (s *streamVisitor) StreamState(state StreamState) error {
	s.w.State(state, s.groups)
	return nil
}

func (s *streamVisitor) StreamGroup(g StreamGroup) error {
	s.end()
	g.Name = bytes.Clone(g.Name)
	s.group, s.open = g, true
	return nil
}

func (s *streamVisitor) StreamConsumer(c StreamConsumer) error {
	c.Name = bytes.Clone(c.Name)
	s.consumers = append(s.consumers, c)
	return nil
}

func (s *streamVisitor) StreamPending(p StreamPending) error {
	s.pending = append(s.pending, p)
	return nil
}

func (s *streamVisitor) end() {
	if s.open {
		s.w.Group(s.group, s.consumers, s.pending)
	}
	s.open, s.consumers, s.pending = false, s.consumers[:0], s.pending[:0]
}
