package merging

import (
	"bytes"
	"fmt"
	"math"

	"hyperkv/engine"
	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/slot"
	"hyperkv/shard"
	"hyperkv/shard/ledger"
)

// Both directions of a link carry frames, which begin with the token of the Book that has made them:
//
//	frame     token 8 │ (kind │ partition │ …) …
//	ranges    kind │ from │ to │ ahead                  before changes or whole, which then speaks only for those ranges: see steps.go
//
// From an Outlet:
//
//	changes   seen │ horizon │ key … │ 0                the horizon only if it has risen since the last
//	whole     the same, with all keys of the partition
//	offer     seen │ settled │ floor                    the receiver lacks the floor
//	horizon   0,  or  1 │ settled │ floor,  or  2 │ stable │ settled │ floor
//	digest    seen │ sum 8                              of the keys whose types every release knows
//	full      the same, of all types that both sites know    unless some are withheld: see levels.go
//	key       1, or 2 if it has all members │ database │ name │ head │ how many │ (name │ place) …
//	piece     3 │ latest dot │ key                      of a collection in pieces: see pieces.go
//
// From an Inlet:
//
//	report    seen │ closed │ floor
//	ahead     the same, and the dots that only some ranges have seen
//	want      nothing more: send it whole
//	in steps  the same, and twice how many ranges a step may have, plus 1 if keys are not to be divided
//
// A site below dotsLevel is sent widened vectors, and none with stable dots.
const (
	kindChanges = iota + 1
	kindWhole
	kindOffer
	kindDigest
	kindReport
	kindWant
	kindFullDigest
	kindRanges
	kindWantInSteps
	kindReportAhead
)

const tokenBytes = 8

const (
	endOfKeys = iota
	someMembers
	allMembers
	pieceOfKey
)

const (
	noHorizon = iota
	settledHorizon
	stableHorizon
)

// appendVectors appends vectors in the form that a site of a feature level reads.
func appendVectors(dst []byte, level int, vectors ...ledger.Vector) []byte {
	for _, v := range vectors {
		if level < dotsLevel {
			dst = v.AppendWidened(dst)
		} else {
			dst = v.Append(dst)
		}
	}
	return dst
}

// appendHorizon appends that of a message with keys.
func appendHorizon(dst []byte, level int, h *ledger.Horizon) []byte {
	if level < dotsLevel {
		return appendVectors(append(dst, settledHorizon), level, h.Settled, h.Floor)
	}
	return appendVectors(append(dst, stableHorizon), level, h.Stable, h.Settled, h.Floor)
}

// A message is one of a frame, but for its keys. Its memory is used again.
type message struct {
	kind      byte
	partition int
	ranges    ledger.Ranges
	// seen is what the sender has seen of those ranges, and common what it has of all.
	seen, common ledger.Vector
	horizon      ledger.Horizon
	hasHorizon   bool
	sum          uint64
}

func (m *message) read(r *ledger.Reader) {
	var ahead ledger.Vector
	if m.kind, m.ranges = r.Byte(), ledger.AllRanges; m.kind == kindRanges {
		m.ranges, ahead = ledger.Ranges{From: r.Bound(), To: r.Bound()}, r.Vector(nil)
		m.kind = r.Byte()
		r.Require(m.ranges.From.Compare(m.ranges.To) < 0 && m.hasKeys())
	}
	m.partition, m.common = r.Number(slot.Partitions-1), r.Vector(m.common)
	if m.seen = m.common; len(ahead) > 0 {
		ahead.AddAll(m.common)
		m.seen = ahead
	}
	switch m.kind {
	case kindChanges, kindWhole, kindOffer:
		form := byte(settledHorizon)
		if m.kind != kindOffer {
			form = byte(r.Number(stableHorizon))
		}
		if m.hasHorizon = form != noHorizon; m.hasHorizon {
			h := &m.horizon
			if h.Stable = h.Stable[:0]; form == stableHorizon {
				h.Stable = r.Vector(h.Stable)
			}
			h.Settled, h.Floor = r.Vector(h.Settled), r.Vector(h.Floor)
			r.Require(m.seen.Covers(h.Floor) && m.seen.Covers(h.Settled) && m.seen.Covers(h.Stable))
		}
		r.Require(m.hasHorizon || m.kind == kindChanges)
	case kindDigest, kindFullDigest:
		m.sum = r.Word()
	default:
		r.Require(false)
	}
}

func (m *message) hasKeys() bool { return m.kind == kindChanges || m.kind == kindWhole }

// A keyMessage is what another site has of a key. It borrows from its frame, and its memory is used again.
type keyMessage struct {
	named
	hash    uint64 // of the key
	all     bool
	head    ledger.Head
	members []member // in the order of their names
	// latest is the dot of the last change among all members, of which this is a piece. It is Settled otherwise.
	latest ledger.Dot
}

type member struct {
	name  []byte
	place ledger.Place
	// content is that of a document's container, if it was sent: see documentsend.go. Of a group, it is the ranges of acks.go.
	content []byte
}

// read is false at the end of a message.
func (m *keyMessage) read(r *ledger.Reader) bool {
	what := r.Byte()
	if m.latest = ledger.Settled; what == pieceOfKey {
		m.latest, what = ledger.Dot(r.Word()), r.Byte()
	}
	if what == endOfKeys {
		return false
	}
	m.all, m.database, m.key = what == allMembers, r.Number(math.MaxInt32), r.Text()
	m.hash = shard.Hash(m.key)
	r.Head(&m.head)
	if m.members = m.members[:0]; cap(m.members) > batchMembers {
		m.members = nil
	}
	for n := r.Number(len(r.Bytes)); n > 0 && r.Err() == nil; n-- {
		m.members = grow(m.members)
		last := &m.members[len(m.members)-1]
		last.name = r.Text()
		if r.Place(&last.place); len(last.name) > 0 && last.name[0] == datatype.TagNode {
			last.detachContent()
		} else if len(last.name) > 0 && last.name[0] == datatype.TagGroup {
			r.Require(last.detachAcks())
		}
	}
	return r.Err() == nil
}

// grow makes a slice one longer, by what was there before if it has the room.
func grow[T any](s []T) []T {
	if len(s) < cap(s) {
		return s[:len(s)+1]
	}
	var zero T
	return append(s, zero)
}

// within says that a site which has seen a vector learns nothing from it.
func (m *keyMessage) within(seen ledger.Vector) bool {
	for i := range m.members {
		if !m.members[i].place.Within(seen) {
			return false
		}
	}
	return m.head.Within(seen)
}

// check says what is wrong with a key of a message.
func (m *keyMessage) check(of *message, databases int) error {
	if m.database >= databases {
		return fmt.Errorf("it has a key in database %d, and there are %d here (databases)", m.database, databases)
	}
	ok := slot.PartitionOf(m.key) == of.partition && (of.ranges.IsAll() && m.within(of.seen) || m.fitsRanges(of)) && len(m.head.Deadline.Runs) == 0 &&
		!ledger.Any(m.head.Text.Writes, ledger.Shown) && !ledger.Any(m.head.Text.Writes, ledger.Expired)
	for _, w := range m.head.Deadline.Writes {
		ok = ok && w.Deadline != 1 // which has come even for a merge, and is none that a key can have
	}
	for i := range m.members {
		ok = ok && fits(m.members[i].name, &m.members[i].place) && (i == 0 || bytes.Compare(m.members[i-1].name, m.members[i].name) < 0)
		ok = ok && (m.members[i].name[0] != datatype.TagNode || m.members[i].nodeFits())
	}
	if !ok {
		return ledger.ErrMalformed
	}
	return nil
}

// admit refuses a key, which has passed check, if it has members of a type that the site's cluster may not write yet.
func (m *keyMessage) admit(e *engine.Engine) error {
	for i := range m.members {
		t := kindOf(m.members[i].name).Type()
		level := t.Level
		if ledger.Any(m.members[i].place.Writes, ledger.Retimed) || kindOf(m.members[i].name).Role != datatype.NoRole {
			level = dotsLevel
		}
		if err := e.CheckLevel(level); err != nil {
			return fmt.Errorf("the type %v: %w", t.ID, err)
		}
	}
	return nil
}
