package group

import (
	"math"

	"github.com/hashicorp/raft"
)

type kind uint8

const (
	kindAppend kind = iota
	kindPreVote
	kindVote
	kindInvitedVote // of a candidate whom the leader has invited
	kindInvite      // to take over
	kindInquire     // how far the log goes
	kindFetch       // a part of a snapshot
)

// entriesMax is how many entries a request has at most.
const entriesMax = 32

// A request is written as the version and its fields, in their order; so is an answer. What follows them is
// ignored, so that a later HyperKV can say more.
type request struct {
	group     uint16
	kind      kind
	term      uint64
	at        mark   // the entry before the entries; the candidate's last; that of the snapshot to fetch
	committed uint64 // the leader's index
	offers    bool   // a follower that does not have the entry is to fetch a snapshot of it
	offset    uint64 // in the snapshot
	matched   mark   // of a heartbeat: the last entry that the follower has accepted
	from, to  uint64 // incarnations
	entries   []*raft.Log
}

// end is up to where a log is the leader's once it has accepted the request; 0 for a heartbeat.
func (q *request) end() uint64 { return q.at.index + uint64(len(q.entries)) }

// last is the entry at the end.
func (q *request) last() mark {
	if n := len(q.entries); n > 0 {
		return mark{q.end(), q.entries[n-1].Term}
	}
	return q.at
}

func (q *request) encode() []byte {
	size := headerBytesMax
	for _, e := range q.entries {
		size += headerBytesMax + len(e.Data)
	}
	p := appendNumbers(make([]byte, 0, size), version, uint64(q.group), uint64(q.kind), q.term, q.at.index, q.at.term,
		q.committed, bit(q.offers), q.offset, q.matched.index, q.matched.term, q.from, q.to, uint64(len(q.entries)))
	for _, e := range q.entries {
		p = appendEntry(p, e)
	}
	return p
}

func decodeRequest(p []byte) (request, error) {
	d := newDecoder(p)
	q := request{uint16(d.atMost(math.MaxUint16)), kind(d.atMost(uint64(kindFetch))), d.number(), d.mark(), d.number(), d.flag(), d.number(), d.mark(), d.number(), d.number(), nil}
	for n := d.atMost(entriesMax); n > 0 && d.err == nil; n-- {
		d = newDecoder(d.rest)
		q.entries = append(q.entries, d.entry(q.end()+1))
	}
	return q, d.result("a request")
}

type answer struct {
	term    uint64
	yes     bool // accepted; granted; to an inquiry: it leads
	last    mark // of its log; the term only for an inquiry
	applied uint64
	ready   bool   // to lead
	part    []byte // of a snapshot
	label   []byte // with the last part
}

func (a *answer) encode() []byte {
	p := appendNumbers(make([]byte, 0, headerBytesMax+len(a.part)), version, a.term, bit(a.yes), a.last.index, a.last.term, a.applied, bit(a.ready))
	return appendText(appendText(p, a.part), a.label)
}

func decodeAnswer(p []byte) (answer, error) {
	d := newDecoder(p)
	a := answer{d.number(), d.flag(), d.mark(), d.number(), d.flag(), d.text(), d.text()}
	return a, d.result("an answer")
}
