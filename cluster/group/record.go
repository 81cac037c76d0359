package group

import (
	"math"

	"hyperkv/internal/longcopy"
)

// A record is what a leader proposes:
//
//	opening   version │ 0 │ term │ attempt
//	piece     version │ 1 │ opening │ number │ clock │ origin │ piece │ pieces │ effects
//
// Most batches are one piece.
const (
	recordOpening = iota
	recordPiece
)

// A claim tells an opening from all others before it has an index.
type claim struct{ term, attempt uint64 }

func (c claim) encode() []byte { return appendNumbers(nil, version, recordOpening, c.term, c.attempt) }

type piece struct {
	opening, number uint64 // of its batch
	clockMillis     int64
	origin          uint8
	piece, pieces   uint64
	effects         []byte
	// later are the parts that follow effects, in a queued batch of RecordParts.
	later [][]byte
}

func (p *piece) encode() []byte {
	header := appendNumbers(make([]byte, 0, headerBytesMax+len(p.effects)),
		version, recordPiece, p.opening, p.number, uint64(p.clockMillis), uint64(p.origin), p.piece, p.pieces)
	return append(header, p.effects...)
}

// decodeRecord returns a claim, or else a piece.
func decodeRecord(bytes []byte) (c *claim, p piece, err error) {
	d := newDecoder(bytes)
	if d.atMost(recordPiece) == recordOpening {
		c = &claim{d.number(), d.number()}
	} else {
		p = piece{d.number(), d.number(), int64(d.number()), uint8(d.atMost(math.MaxUint8)), d.number(), d.number(), nil, nil}
		p.effects = d.rest
	}
	return c, p, d.result("a record")
}

// A position is all that a replica knows after an entry, beside its state. It is the label of a snapshot.
type position struct {
	mark
	opening     uint64 // the index of the last one
	number      uint64 // of the last batch that was taken since
	clockMillis int64
	members     []Member
	membersFrom uint64 // the index of their entry
}

func (p *position) encode() []byte {
	return appendMembers(appendNumbers(nil, version, p.index, p.term, p.opening, p.number, uint64(p.clockMillis), p.membersFrom), p.members)
}

func decodePosition(label []byte) (*position, error) {
	d := newDecoder(label)
	p := &position{mark: d.mark(), opening: d.number(), number: d.number(), clockMillis: int64(d.number()), membersFrom: d.number(), members: d.members()}
	return p, d.result("the label of a snapshot")
}

// A referee decides which committed batches are taken, from the log alone.
type referee struct {
	position
	staged stagedPieces
}

// stagedPieces are the pieces of the next batch that have come.
type stagedPieces struct {
	count   uint64
	bytes   int
	effects []byte // of all of them, joined; nil if the state does not need the effects
}

// stagedPiecesTrusted is for how many pieces memory is allocated at the first one: enough for the longest value.
const stagedPiecesTrusted = (512<<20)/batchBytes + 16

func (s *stagedPieces) add(p *piece, join bool) {
	s.count, s.bytes = s.count+1, s.bytes+len(p.effects)
	if !join {
		return
	}
	if s.count == 1 {
		s.effects = longcopy.Make(int(min(p.pieces, stagedPiecesTrusted)) * batchBytes)
	}
	s.effects = longcopy.Append(s.effects, p.effects)
}

// open begins a leadership at the position.
func (r *referee) open() { r.opening, r.number, r.staged = r.index, 0, stagedPieces{} }

type verdict uint8

const (
	void verdict = iota
	staged
	taken
)

// judge is shown the piece at the position, and returns the batch that it completes. Without join, a batch of several
// pieces is returned without its effects.
func (r *referee) judge(p *piece, join bool) (Batch, verdict) {
	if p.opening != r.opening || p.number != r.number+1 || p.piece != r.staged.count {
		return Batch{}, void
	}
	effects, bytes := p.effects, len(p.effects)
	if p.pieces > 1 {
		if r.staged.add(p, join); r.staged.count < p.pieces {
			return Batch{}, staged
		}
		effects, bytes = r.staged.effects, r.staged.bytes
	}
	r.number, r.clockMillis, r.staged = p.number, max(r.clockMillis, p.clockMillis), stagedPieces{}
	return Batch{Effects: effects, Bytes: bytes, Index: r.index, ClockMillis: r.clockMillis, Origin: p.origin}, taken
}
