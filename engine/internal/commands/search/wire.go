package search

import (
	"encoding/binary"
	"errors"
	"math"

	"hyperkv/engine/internal/commands/search/inverted"
	"hyperkv/internal/search/aggregate"
)

// The messages between nodes. A message may grow at its end: a reader passes over what follows the fields that it knows. Anything
// else needs a new errandKind, and a feature level.

type errandKind int

const (
	searchErrand errandKind = iota
	aggregateErrand
	censusErrand
	tagsErrand
	keysErrand
	cursorErrand
	spellingErrand
)

// An errand asks a node for its part of a command.
type errand struct {
	kind     errandKind
	database int
	// index is a name, and fingerprint that of the sender's definition.
	index       string
	fingerprint int64
	// args are those behind the index. A cursorErrand has the whole command.
	args                []string
	nanosLeft, bytesMax int64
	// statistics are those of the whole cluster, nil while the sender lacks them.
	statistics *inverted.Statistics

	// A searchErrand wants so many hits, and with keys only hits among those.
	hits        int
	withContent bool
	keys        []string

	// Of a cursorErrand. proto is also that of a profile.
	user  string
	proto int

	// takesShown is always set, because a node of 0.6.0 sends no aggregate.Value with Shown without it.
	takesShown, isProfiled, isLimited bool
	// An aggregateErrand with portionBytes wants so many bytes of the rows behind from.
	portionBytes int
	from         aggregate.Bookmark
	// groups are the synonyms that the query uses on the sender. So all nodes read the query alike, also while synonyms are added.
	groups [][]string
}

// A report is the answer to an errand.
type report struct {
	// failure is an error reply, or empty.
	failure string
	// lacksIndex reports whether the node has no index with the errand's definition.
	lacksIndex bool
	// statistics, unless nil, are the node's own. The node has done nothing else, for want of the cluster's.
	statistics *inverted.Statistics

	total int
	hits  []*hit
	rows  []*aggregate.Row
	// distances has, with KNN, the exact distance of each hit or row.
	distances []float64
	census    census
	// texts are tags, keys, one reply in RESP, or a node's ID and its profile.
	texts []string
	// isCut reports whether a portion has left rows out. It and spellings are sent only if one is set.
	isCut     bool
	spellings []spelling
}

// A wire writes a message or reads it, so that one function says what the message consists of. After a failure all reads as zero.
type wire struct {
	bytes            []byte
	reads, hasFailed bool
}

type message interface{ pass(*wire) }

var errMalformed = errors.New("a message of another node is malformed")

func encode(m message) []byte {
	w := new(wire)
	m.pass(w)
	return w.bytes
}

func decode(bytes []byte, m message) error {
	w := &wire{bytes: bytes, reads: true}
	if m.pass(w); w.hasFailed {
		return errMalformed
	}
	return nil
}

func (w *wire) fail() { w.bytes, w.hasFailed = nil, true }

// passNumber passes a number that is not negative.
func passNumber[T ~int | ~int64 | ~uint8](w *wire, n *T) {
	if !w.reads {
		w.bytes = binary.AppendUvarint(w.bytes, uint64(max(*n, 0)))
	} else if read, size := binary.Uvarint(w.bytes); size > 0 && T(read) >= 0 && uint64(T(read)) == read {
		*n, w.bytes = T(read), w.bytes[size:]
	} else {
		w.fail()
	}
}

func passFlag(w *wire, flag *bool) {
	n := 0
	if *flag {
		n = 1
	}
	passNumber(w, &n)
	*flag = n != 0
}

func passFloat(w *wire, f *float64) {
	if !w.reads {
		w.bytes = binary.LittleEndian.AppendUint64(w.bytes, math.Float64bits(*f))
	} else if len(w.bytes) >= 8 {
		*f, w.bytes = math.Float64frombits(binary.LittleEndian.Uint64(w.bytes)), w.bytes[8:]
	} else {
		w.fail()
	}
}

func passText(w *wire, text *string) {
	length := len(*text)
	if passNumber(w, &length); !w.reads {
		w.bytes = append(w.bytes, *text...)
	} else if length <= len(w.bytes) {
		*text, w.bytes = string(w.bytes[:length]), w.bytes[length:]
	} else {
		w.fail()
	}
}

// passList reads an empty list as nil. It takes memory only for the items that are there.
func passList[T any](w *wire, list *[]T, passItem func(*wire, *T)) {
	count := len(*list)
	passNumber(w, &count)
	for i := 0; i < count && !w.hasFailed; i++ {
		if w.reads {
			*list = append(*list, *new(T))
		}
		passItem(w, &(*list)[i])
	}
}

// present returns what a pointer points to, which a reader makes.
func present[T any](p **T) *T {
	if *p == nil {
		*p = new(T)
	}
	return *p
}

func (e *errand) pass(w *wire) {
	passNumber(w, &e.kind)
	passNumber(w, &e.database)
	passText(w, &e.index)
	passNumber(w, &e.fingerprint)
	passList(w, &e.args, passText)
	passNumber(w, &e.nanosLeft)
	passNumber(w, &e.bytesMax)
	passStatistics(w, &e.statistics)
	passNumber(w, &e.hits)
	passFlag(w, &e.withContent)
	passList(w, &e.keys, passText)
	passText(w, &e.user)
	passNumber(w, &e.proto)
	passFlag(w, &e.takesShown)
	passFlag(w, &e.isProfiled)
	passFlag(w, &e.isLimited)
	passNumber(w, &e.portionBytes)
	if passNumber(w, &e.from.Passed); e.from.Passed > 0 {
		passRow(w, &e.from.Last)
	}
	passList(w, &e.groups, func(w *wire, group *[]string) { passList(w, group, passText) })
}

func (p *report) pass(w *wire) {
	passText(w, &p.failure)
	passFlag(w, &p.lacksIndex)
	passStatistics(w, &p.statistics)
	passNumber(w, &p.total)
	passList(w, &p.hits, passHit)
	passList(w, &p.rows, passRow)
	passList(w, &p.distances, passFloat)
	passList(w, &p.texts, passText)
	c := &p.census
	for _, n := range c.sums() {
		passNumber(w, n)
	}
	passText(w, &c.lastFailure)
	passText(w, &c.lastFailedKey)
	passText(w, &c.obstacle)
	if passFloat(w, &c.progress); p.isCut || p.spellings != nil || w.reads && len(w.bytes) > 0 {
		passFlag(w, &p.isCut)
		passList(w, &p.spellings, passSpelling)
	}
}

// sums are the numbers of a census that add up over nodes.
func (c *census) sums() []*int64 {
	return []*int64{&c.Documents, &c.Terms, &c.Postings, &c.Words, &c.Backlog, &c.PostingBytes, &c.VectorBytes, &c.Bytes, &c.failures}
}

func passStatistics(w *wire, optional **inverted.Statistics) {
	exists := *optional != nil
	if passFlag(w, &exists); !exists {
		return
	}
	s := present(optional)
	passNumber(w, &s.Documents)
	passList(w, &s.Words, passNumber)
	passList(w, &s.Frequencies, func(w *wire, pair *[2]int64) {
		passNumber(w, &pair[0])
		passNumber(w, &pair[1])
	})
}

func passHit(w *wire, p **hit) {
	h := present(p)
	passText(w, &h.key)
	passFloat(w, &h.score)
	passValue(w, &h.sortKey)
	hasPayload, payload := h.payload != nil, string(h.payload)
	if passFlag(w, &hasPayload); hasPayload {
		passText(w, &payload)
		h.payload = append([]byte{}, payload...)
	}
	passList(w, &h.fields, passProperty)
}

func passRow(w *wire, p **aggregate.Row) {
	row := present(p)
	passText(w, &row.Key)
	passList(w, &row.Values, passValue)
	passList(w, &row.Rest, passProperty)
}

func passProperty(w *wire, p *aggregate.Property) {
	passText(w, &p.Name)
	passValue(w, &p.Value)
}

// valueDepthMax bounds the nesting of lists. A deeper value makes its message malformed.
const valueDepthMax = 64

func passValue(w *wire, v *aggregate.Value) { passNested(w, v, valueDepthMax) }

// shownFlag is added to the kind of a value that has Shown.
const shownFlag = 0x40

func passNested(w *wire, v *aggregate.Value, depthLeft int) {
	kind := v.Kind
	if v.Shown != nil {
		kind |= shownFlag
	}
	if passNumber(w, &kind); kind&shownFlag != 0 {
		passText(w, present(&v.Shown))
	}
	if w.reads {
		v.Kind = kind &^ shownFlag
	}
	switch {
	case v.Kind == aggregate.Number:
		passFloat(w, &v.Number)
		passText(w, &v.Text)
	case v.Kind == aggregate.String:
		passText(w, &v.Text)
	case v.Kind == aggregate.List && depthLeft > 0:
		passList(w, &v.List, func(w *wire, item *aggregate.Value) { passNested(w, item, depthLeft-1) })
	case !v.IsAbsent():
		w.fail()
	}
}
