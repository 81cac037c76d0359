package datatype

import (
	"bytes"

	"hyperkv/internal/rdb"
	"hyperkv/shard/object"
)

// IdempotencyLimits returns the limits of a stream, which are those of the settings unless own is true.
func IdempotencyLimits(s *object.StreamView, settings *object.Limits) (l object.IdempotencyLimits, own bool) {
	if a, found := s.Annex(); found {
		if l, own = a.Limits(); own {
			return l, true
		}
	}
	return object.IdempotencyLimits{
		DurationSeconds: int64(min(max(settings.StreamIDMPSeconds, 1), rdb.IdempotencySecondsMax)),
		Size:            int64(min(max(settings.StreamIDMPSize, 1), rdb.IdempotencySizeMax)),
	}, false
}

// annexToSave returns the idempotency state of a stream, or nil if the stream is to be written in a form without annex.
func annexToSave(w *Writer, s *object.StreamView, v Value) *rdb.StreamIdempotency {
	a, found := s.Annex()
	if !found {
		return nil
	}
	limits, needed := IdempotencyLimits(s, v.Limits)
	s.EachGroup(func(g *object.StreamGroup) bool {
		needed = needed || g.Released() > 0
		return !needed
	})
	if !needed {
		return nil
	}
	if !w.Native && !w.KeepsAnnexes() {
		w.LeaveOutAnnex()
		return nil
	}
	state := &rdb.StreamIdempotency{DurationSeconds: limits.DurationSeconds, Size: limits.Size}
	state.Added, state.Duplicates = a.Counts()
	var last *rdb.StreamProducer
	a.EachIID(func(producer, iid []byte, entry object.StreamID) bool {
		if last == nil || !bytes.Equal(last.Name, producer) {
			state.Producers = append(state.Producers, rdb.StreamProducer{Name: bytes.Clone(producer)})
			last = &state.Producers[len(state.Producers)-1]
		}
		last.IIDs = append(last.IIDs, rdb.StreamIID{Name: bytes.Clone(iid), Entry: rdb.StreamID(entry)})
		return w.Step()
	})
	return state
}

func (l *streamLoader) StreamReleased(p rdb.StreamPending) error {
	l.group.Release(object.StreamID(p.ID), p.Count)
	return nil
}

// StreamIdempotency gives no annex to a stream of Redis that has never used idempotency, so that the stream keeps the
// form which older servers read.
func (l *streamLoader) StreamIdempotency(state *rdb.StreamIdempotency) error {
	c, limits := l.b.Call, object.IdempotencyLimits{DurationSeconds: state.DurationSeconds, Size: state.Size}
	if usual, _ := IdempotencyLimits(&l.stream, c.Limits()); !state.Used() && (limits == usual || !c.Exact()) {
		return nil
	}
	a := l.stream.EnsureAnnex()
	a.SetLimits(limits)
	for _, p := range state.Producers {
		for _, iid := range p.IIDs {
			a.Remember(p.Name, iid.Name, object.StreamID(iid.Entry), 0)
		}
	}
	a.SetCounts(state.Added, state.Duplicates)
	return nil
}
