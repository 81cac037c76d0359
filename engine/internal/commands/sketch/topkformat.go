package sketch

import (
	"bytes"
	"math"

	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/rdb"
	"hyperkv/shard/object"
)

var topKType = declaration{
	id: object.TopK, trees: 2, headerBytes: topKHeaderBytes,
	module: &rdb.ModuleType{Name: "TopK-TYPE", Values: "top-k lists"},
	family: &topKFamily, save: saveTopK, load: loadTopK, members: mergesWhole("topk", 'T'), journal: topKJournal,
}

// In a file, a list is k, width, depth and decay, the buckets, the entries, and then the item of each entry with a zero byte behind it.
//
//	entry: fingerprint 4 │ length of the item 4 │ a pointer of Redis 8 │ count 4 │ padding 4
//
// Redis writes zeros into the padding and never reads it. In the first entry the padding has the list's draws, so that a copy goes on
// with the same random numbers.
const (
	savedLengthAt   = 4
	savedCountAt    = 16
	savedDrawsAt    = 20
	savedEntryBytes = 24
)

func saveTopK(w datatype.Writer, m rdb.ModuleWriter, v *value) {
	t := topK{*v}
	m.Unsigned(uint64(t.k()))
	m.Unsigned(uint64(t.width()))
	m.Unsigned(uint64(t.depth()))
	m.Double(t.header.float64(topKDecayAt))
	t.saveArray(w, m, 0, t.cells()*bucketBytes)
	m.BeginText(t.k() * savedEntryBytes)
	saved := make(fields, savedEntryBytes)
	saved.setUint32(savedDrawsAt, t.header.uint32(topKDrawsAt))
	for index := range t.k() {
		e := t.entry(index)
		saved.setUint32(0, e.fingerprint)
		saved.setUint32(savedLengthAt, uint32(len(t.savedText(e))))
		saved.setUint32(savedCountAt, e.count)
		m.Piece(saved)
		clear(saved)
		w.Step()
	}
	for index := range t.k() {
		text := t.savedText(t.entry(index))
		m.BeginText(len(text) + 1)
		m.Piece(text)
		m.Piece(saved[:1])
		w.Step()
	}
}

func (t *topK) savedText(e entry) []byte {
	if e.text == 0 {
		return nil
	}
	return t.textOf(e)
}

func loadTopK(m *rdb.ModuleReader, to *loader) (fields, error) {
	k, width, depth, decay := m.Unsigned(), m.Unsigned(), m.Unsigned(), m.Double()
	if min(k, width, depth) == 0 || k|width|depth > math.MaxUint32 || !isDecay(decay) {
		return nil, damaged(m, "parameters")
	}
	b, err := blankTopK(uint32(k), uint32(width), uint32(depth), decay)
	if err != nil {
		return nil, m.Oversize()
	}
	bucketsBytes := m.OpenText()
	if uint64(bucketsBytes) != width*depth*bucketBytes {
		return nil, damaged(m, "buckets")
	}
	if err := to.appendArray(m, bucketsBytes); err != nil {
		return nil, err
	}
	if uint64(m.OpenText()) != k*savedEntryBytes {
		return nil, damaged(m, "entries")
	}
	if err := to.reserve(m, b.bodyBytes-bucketsBytes); err != nil {
		return nil, err
	}
	first := entriesAt(bucketsBytes)
	to.append(make([]byte, first-bucketsBytes))
	var entries fields
	for saved := range m.Pieces {
		if entries == nil {
			b.header.setUint32(topKDrawsAt, fields(saved).uint32(savedDrawsAt))
			entries = make(fields, len(saved)/savedEntryBytes*entryBytes)
		}
		n := 0
		for one := fields(saved); len(one) > 0; one, n = one[savedEntryBytes:], n+entryBytes {
			entry{fingerprint: one.uint32(0), count: one.uint32(savedCountAt)}.writeTo(entries[n:])
		}
		to.append(entries[:n])
	}
	for index := range int(k) {
		item, isText := bytes.CutSuffix(m.Text(), []byte{0})
		if !isText {
			return nil, damaged(m, "items")
		}
		if to.builder == nil {
			to.visit(item)
		} else if e := entryOf(to.staged.body.From(first + index*entryBytes)); e != (entry{}) || len(item) > 0 {
			e.text = to.staged.setText(0, item)
			e.writeTo(to.staged.body.WritableFrom(first + index*entryBytes))
		}
	}
	return b.header, nil
}

// No entry lies in two pieces.
var _ = [1]struct{}{}[rdb.PieceBytes%savedEntryBytes]

func isDecay(decay float64) bool { return decay > 0 && decay <= 1 }
