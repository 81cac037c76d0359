package rdb

import (
	"bytes"
	"cmp"
	"math"
	"slices"
)

// A stream's annex is what TypeStream4 and TypeStream5 have beyond the older forms: the idempotent IDs (IIDs) of
// producers, and pending entries that consumers have released. Behind each group's consumers, and behind all groups:
//
//	count │ raw ID …                                                              in the order of release
//	duration │ size │ count │ (producer │ count │ (IID │ entry ID) …) … │ added │ duplicates

// The defaults and the largest values of StreamIdempotency's limits.
const (
	IdempotencySecondsDefault, IdempotencySecondsMax = 100, 86400
	IdempotencySizeDefault, IdempotencySizeMax       = 100, 10000
)

// StreamIdempotency is what a stream knows to refuse a repeated XADD.
type StreamIdempotency struct {
	DurationSeconds, Size int64
	Producers             []StreamProducer
	Added, Duplicates     int64
}

// A StreamProducer has its IIDs from the oldest to the newest.
type StreamProducer struct {
	Name []byte
	IIDs []StreamIID
}

// A StreamIID names the entry that was added under an idempotent ID.
type StreamIID struct {
	Name  []byte
	Entry StreamID
}

// Used reports whether the state differs from that of a new stream on a server with default settings.
func (s *StreamIdempotency) Used() bool {
	return s.DurationSeconds != IdempotencySecondsDefault || s.Size != IdempotencySizeDefault ||
		len(s.Producers) > 0 || s.Added != 0 || s.Duplicates != 0
}

// Released is the Consumer of a StreamPending that no consumer has.
const Released = -2

// An AnnexVisitor is a Visitor that is shown the annex of a stream. Any other Visitor is shown no idempotency state,
// and released entries as pending for a consumer with an empty name.
type AnnexVisitor interface {
	Visitor
	// StreamReleased is shown a group's released entries in the order of their release, after the other pending entries.
	StreamReleased(StreamPending) error
	// StreamIdempotency is called after all groups. The visitor may keep the state.
	StreamIdempotency(*StreamIdempotency) error
}

// released reads the released entries of a group, and returns them in their order.
func (r *Reader) released() (entries []StreamPending, err error) {
	n, err := r.Length()
	for ; err == nil && n > 0; n-- {
		var p *StreamPending
		if p, err = r.assignPending(Released); err == nil {
			entries = append(entries, *p)
		}
	}
	return entries, err
}

// idempotency reads the idempotency state and shows it to v.
func (r *Reader) idempotency(v AnnexVisitor) (err error) {
	number := func() int64 {
		var n uint64
		if err == nil {
			n, err = r.Length()
		}
		return int64(min(n, math.MaxInt64))
	}
	name := func() (text []byte) {
		if err == nil {
			text, err = r.Text()
		}
		return bytes.Clone(text)
	}
	s := &StreamIdempotency{DurationSeconds: number(), Size: number()}
	for producers := number(); producers > 0 && err == nil; producers-- {
		p := StreamProducer{Name: name()}
		for iids := number(); iids > 0 && err == nil; iids-- {
			iid := StreamIID{Name: name()}
			if err == nil {
				err = r.streamID(&iid.Entry)
			}
			p.IIDs = append(p.IIDs, iid)
		}
		if len(p.IIDs) > 0 {
			s.Producers = append(s.Producers, p)
		}
	}
	s.Added, s.Duplicates = number(), number()
	switch {
	case err != nil:
		return err
	case s.DurationSeconds < 1 || s.DurationSeconds > IdempotencySecondsMax || s.Size < 1 || s.Size > IdempotencySizeMax:
		return corrupt("a stream whose idempotency limits are out of range")
	}
	return v.StreamIdempotency(s)
}

// HasAnnex reports whether the value is a stream that would lose something in a form older than TypeStream4.
func (p Payload) HasAnnex() bool {
	if p.Type != TypeStream4 && p.Type != TypeStream5 {
		return false
	}
	var f annexFinder
	return p.Visit(&f) == nil && f.found
}

type annexFinder struct {
	Nothing
	found bool
}

func (f *annexFinder) StreamReleased(StreamPending) error {
	f.found = true
	return nil
}

func (f *annexFinder) StreamIdempotency(s *StreamIdempotency) error {
	f.found = f.found || s.Used()
	return nil
}

// A checker is an AnnexVisitor so that it refuses the same limits as a loader.
func (c *checker) StreamReleased(StreamPending) error         { return nil }
func (c *checker) StreamIdempotency(*StreamIdempotency) error { return nil }

// KeepAnnexes says that a stream with an annex is to be written whole, although only Redis 8.8 and HyperKV read that.
func (w *Writer) KeepAnnexes() { w.annexes = true }

// KeepsAnnexes reports whether KeepAnnexes was called.
func (w *Writer) KeepsAnnexes() bool { return w.annexes }

// OnAnnexLeftOut names the function that LeaveOutAnnex calls.
func (w *Writer) OnAnnexLeftOut(f func()) { w.annexLeftOut = f }

// LeaveOutAnnex notes that a stream is being written without the annex that it has.
func (w *Writer) LeaveOutAnnex() {
	if w.annexLeftOut != nil {
		w.annexLeftOut()
	}
}

// auxAnnexesLeftOut names the field by which a snapshot says that streams have lost their annexes. Redis and Valkey
// ignore the field.
const auxAnnexesLeftOut = "hyperkv-stream-state-left-out"

// AnnexesLeftOut names the loss for users. Body.Lacks is told this text.
const AnnexesLeftOut = "the idempotent IDs (IDMP, XCFGSET) of streams; released entries (XNACK) go to a consumer with an empty name"

// SayAnnexesLeftOut writes, between two keys, that streams have lost their annexes.
func (w *Writer) SayAnnexesLeftOut() {
	w.Byte(opAux)
	w.Text([]byte(auxAnnexesLeftOut))
	w.Text([]byte("yes"))
}

// WithAnnex chooses the form TypeStream5. It precedes the entries, and Idempotency follows the groups.
func (s *StreamWriter) WithAnnex() { s.form = TypeStream5 }

// Idempotency ends a stream WithAnnex.
func (s *StreamWriter) Idempotency(state *StreamIdempotency) {
	w := s.w
	w.Length(uint64(state.DurationSeconds))
	w.Length(uint64(state.Size))
	w.Length(uint64(len(state.Producers)))
	for _, p := range state.Producers {
		w.Text(p.Name)
		w.Length(uint64(len(p.IIDs)))
		for _, iid := range p.IIDs {
			w.Text(iid.Name)
			w.streamID(iid.Entry)
		}
	}
	w.Length(uint64(state.Added))
	w.Length(uint64(state.Duplicates))
}

// separateReleased prepares a group for the form of the stream. It returns the released entries in the order of their
// Delivered, which it resets. In an older form the entries go to a consumer with an empty name instead.
func (s *StreamWriter) separateReleased(consumers []StreamConsumer, pending []StreamPending) ([]StreamConsumer, []StreamPending) {
	var released []StreamPending
	nameless := slices.IndexFunc(consumers, func(c StreamConsumer) bool { return len(c.Name) == 0 })
	for i := range pending {
		p := &pending[i]
		switch {
		case p.Consumer != Released:
			continue
		case s.form == TypeStream5:
			released = append(released, *p)
		case nameless < 0:
			nameless, consumers = len(consumers), append(slices.Clip(consumers), StreamConsumer{Active: -1})
			fallthrough
		default:
			p.Consumer = nameless
		}
		p.Delivered = 0
	}
	slices.SortFunc(released, func(a, b StreamPending) int { return cmp.Compare(a.Delivered, b.Delivered) })
	return consumers, released
}
