package inverted

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"math"
	"slices"

	"hyperkv/internal/invariant"
	"hyperkv/internal/search/schema"
	"hyperkv/internal/search/text"
)

// An Update brings one document in line with its key's value. It can stop after any word, tag or number:
//
//  1. Each value of the Document gets its entries in the trees, and its place in the new columns.
//  2. The new record replaces the old one.
//  3. The entries that only the old record had are removed.
//
// The memory of an Update is used again for the next document.
type Update struct {
	Document

	part     *Part
	document uint32
	ticket   uint64
	// removes reports whether the key is no document any more.
	removes bool
	// keepsTexts reports whether the texts are those of the old record, so that their columns are copied.
	keepsTexts     bool
	hash, textHash uint64
	isCommitted    bool
	failure        error

	// next is the value that step 1 takes up next, and rest what is left of the one before.
	next int
	rest []byte
	// columns are the new ones. old are copies of the old ones, which step 3 consumes from the column with the number released on.
	columns, old [][]byte
	released     int
	// entries are those of the new record, with the slots of the old vectors that it keeps.
	entries map[entry]struct{}

	spare    [][]byte // the memory of the columns
	oldBytes []byte
	scratch  []byte
	vector   []float32
}

// An entry is a posting, or a value of the field with a number, without its document.
type entry struct {
	field int
	high  uint64
}

// postingField is the field of an entry that is a posting.
const postingField = -1

// The memory that an Update keeps for the next document is bounded by these.
const updateBytesKept, updateEntriesKept = 64 << 10, 1024

// Reset makes the update that of a document without values.
func (u *Update) Reset(index *schema.Index) {
	if cap(u.bytes) > updateBytesKept || cap(u.oldBytes) > updateBytesKept || len(u.entries) > updateEntriesKept {
		*u = Update{}
	}
	u.Document = Document{Language: index.Language, Score: index.Score, values: u.values[:0], bytes: u.bytes[:0]}
}

// Apply indexes the update's Document at once, under a number that Resume is not updating. With removes, it takes the document out
// instead. After an error, which says that memory has run out, the document is taken out too.
func (p *Part) Apply(u *Update, document uint32, removes bool) error {
	invariant.Assert(!p.IsUpdating(document), "a document has two updates at once")
	if u.begin(p, document, removes) {
		u.advance(math.MaxInt)
	}
	return u.failure
}

// BeginNext is Apply for the oldest document of the backlog, and leaves the work to Resume. The part keeps the update until then.
func (p *Part) BeginNext(u *Update, removes bool) {
	invariant.Assert(p.sliced == nil, "two updates take slices at once")
	first, _ := p.backlog.first()
	p.backlog.remove(first)
	p.recordOf(first.low)[flagsAt] &^= isQueued
	if u.ticket = first.high; u.begin(p, first.low, removes) {
		p.sliced = u
	}
}

// HasUpdate reports whether Resume has work, and IsUpdating whether that work is on a document.
func (p *Part) HasUpdate() bool { return p.sliced != nil }
func (p *Part) IsUpdating(document uint32) bool {
	return p.sliced != nil && p.sliced.document == document
}

// Resume takes so many steps of the update that BeginNext has begun, each of about a microsecond. The last step returns the error
// of Apply.
func (p *Part) Resume(steps int) error {
	u := p.sliced
	if !u.advance(steps) {
		return nil
	}
	p.sliced = nil
	return u.failure
}

// begin reports false if there is nothing to do.
func (u *Update) begin(p *Part, document uint32, removes bool) bool {
	old := p.recordOf(document)
	u.failure = nil
	if removes {
		u.values = u.values[:0]
	} else if u.hash, u.textHash = u.hashes(p.Index); old.has(isIndexed) && old.hash() == u.hash {
		return false
	}
	u.part, u.document, u.removes, u.isCommitted = p, document, removes, false
	u.keepsTexts = !removes && old.has(isIndexed) && old.textHash() == u.textHash
	u.next, u.rest, u.released = 0, nil, 0
	u.columns, u.old = resized(u.columns, p.columns), resized(u.old, p.columns)
	for len(u.spare) < p.columns {
		u.spare = append(u.spare, make([]byte, 0, 16))
	}
	if u.entries == nil {
		u.entries = map[entry]struct{}{}
	}
	clear(u.entries)
	clear(u.columns)
	u.oldBytes = append(u.oldBytes[:0], old...)
	record(u.oldBytes).columns(u.old)
	for field := range p.Fields {
		if u.keepsTexts && p.Fields[field].Type == schema.Text {
			u.columns[field], u.old[field] = u.old[field], nil
		}
	}
	return true
}

func resized(columns [][]byte, n int) [][]byte { return slices.Grow(columns[:0], n)[:n] }

// advance reports whether the update is done.
func (u *Update) advance(steps int) bool {
	for ; steps > 0; steps-- {
		switch {
		case len(u.rest) > 0:
			u.addTerm(u.values[u.next-1].field)
		case u.next < len(u.values):
			u.next++
			u.beginValue(u.values[u.next-1])
		case !u.isCommitted:
			u.commit()
		case u.released == len(u.part.Fields):
			if u.failure != nil && !u.removes {
				failure := u.failure
				u.begin(u.part, u.document, true)
				u.failure = failure
				continue
			}
			u.finish()
			return true
		case len(u.old[u.released]) == 0:
			u.released++
		default:
			u.release(u.released)
		}
	}
	return false
}

// grow appends to one of the new columns, which the document then has.
func (u *Update) grow(column int, content ...byte) {
	if u.columns[column] == nil {
		u.columns[column] = u.spare[column][:0]
	}
	u.columns[column] = append(u.columns[column], content...)
	u.spare[column] = u.columns[column]
}

func (u *Update) beginValue(v value) {
	p, f, content := u.part, &u.part.Fields[v.field], u.bytes[v.begin:v.end]
	if column := p.sortColumns[v.field]; column >= 0 && u.columns[column] == nil {
		sortKey := content
		if !f.Unnormalized && !f.CaseSensitive && !(p.OnJSON && f.Type == schema.Tag) {
			u.scratch = text.AppendLower(u.scratch[:0], content)
			sortKey = u.scratch
		}
		u.grow(column, sortKey...)
	}
	switch f.Type {
	case schema.Text, schema.Tag:
		if f.Type == schema.Text && u.keepsTexts {
			return
		}
		if len(u.columns[v.field]) > 0 && f.Type == schema.Text {
			u.grow(v.field, 0)
		}
		if u.grow(v.field); f.NoIndex {
			return
		}
		if u.rest = content; len(content) == 0 && f.IndexEmpty {
			u.addPosting(v.field, nil)
		}
	case schema.Numeric, schema.Geo:
		if u.grow(v.field, content...); !f.NoIndex {
			e := valueEntry(v.field, f.Type, content)
			u.entries[e] = struct{}{}
			p.values[v.field].insert(pair{e.high, u.document})
		}
	case schema.Vector:
		u.addVector(v.field, content)
	}
}

func valueEntry(field int, t schema.Type, content []byte) entry {
	if t == schema.Numeric {
		return entry{field, numberOrder(floatAt(content))}
	}
	point := pointAt(content)
	return entry{field, pointOrder(bandOf(point.Latitude), point.Longitude)}
}

// addTerm takes the next word or tag of a value.
func (u *Update) addTerm(field int) {
	f := &u.part.Fields[field]
	if f.Type == schema.Text {
		begin, end := text.Next(u.rest)
		u.scratch, u.rest = text.AppendWord(u.scratch[:0], u.rest[begin:end]), u.rest[end:]
		if len(u.scratch) > 0 && !u.part.StopWords.Has(u.scratch) {
			u.addPosting(field, u.scratch)
		}
		return
	}
	tag, isLast := u.rest, true
	if at := bytes.IndexByte(tag, f.Separator); at >= 0 && f.Separator != 0 {
		tag, u.rest, isLast = tag[:at], tag[at+1:], false
	} else {
		u.rest = nil
	}
	if tag = bytes.TrimSpace(tag); !f.CaseSensitive {
		u.scratch = text.AppendLower(u.scratch[:0], tag)
		tag = u.scratch
	}
	if len(tag) > 0 || f.IndexEmpty {
		u.addPosting(field, tag)
	}
	if !isLast && len(u.rest) == 0 && f.IndexEmpty {
		u.addPosting(field, nil)
	}
}

func (u *Update) addPosting(field int, name []byte) {
	p, f := u.part, &u.part.Fields[field]
	space, language := wordSpace, text.Unstemmed
	if f.Type == schema.Tag {
		space = 1 + field
	} else if p.wordCounts[field]++; !f.NoStem {
		language = u.Language
	}
	number := p.intern(space, language, name)
	var code [binary.MaxVarintLen64]byte
	u.grow(field, binary.AppendUvarint(code[:0], 1+uint64(number))...)
	known := len(u.entries)
	if u.entries[entry{postingField, uint64(number)}] = struct{}{}; len(u.entries) > known {
		p.addPosting(number, u.document)
	}
}

// addVector keeps the slot of a vector that has not changed, with its links.
func (u *Update) addVector(field int, content []byte) {
	p, hash, at := u.part, maphash.Bytes(seed, content), len(u.columns[field])
	if old := u.old[field]; at < len(old) && binary.LittleEndian.Uint64(old[at+4:]) == hash {
		u.entries[entry{field, uint64(binary.LittleEndian.Uint32(old[at:]))}] = struct{}{}
		u.grow(field, old[at:at+vectorBytes]...)
		return
	}
	u.vector = p.Fields[field].Element.Decode(u.vector[:0], content)
	slot, err := p.Vectors[field].Add(u.vector, uint64(p.shard)<<32|uint64(u.document))
	if err != nil {
		u.failure = err
		return
	}
	p.vectorBytes += int64(p.Vectors[field].SlotBytes())
	var code [vectorBytes]byte
	u.grow(field, binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint32(code[:0], uint32(slot)), hash)...)
}

// commit is step 2. A document that is removed keeps its number until finish, because its postings still name that number.
func (u *Update) commit() {
	p, old := u.part, u.part.recordOf(u.document)
	flags := old[flagsAt] & isQueued
	if old.has(isIndexed) {
		p.indexed--
	}
	if !u.removes {
		flags |= isIndexed
		p.indexed++
		if p.scoreColumn >= 0 {
			u.grow(p.scoreColumn, appendFloat(u.scratch[:0], u.Score)...)
		}
		if p.payloadColumn >= 0 && u.Payload != nil {
			u.grow(p.payloadColumn, u.Payload...)
		}
	}
	fresh := appendRecordHead(u.scratch[:0], flags, u.document, u.hash, u.textHash, old.key())
	for i := 0; i < len(u.columns) && !u.removes; i++ {
		if u.columns[i] == nil {
			fresh = append(fresh, 0)
		} else {
			fresh = append(binary.AppendUvarint(fresh, 1+uint64(len(u.columns[i]))), u.columns[i]...)
		}
	}
	p.free(p.documents.get(u.document))
	*p.documents.at(u.document) = p.store(fresh, nil)
	u.scratch, u.isCommitted = fresh, true
	p.eachMatcher(func(m *Matcher) { m.changed = append(m.changed, u.document) })
}

// release takes the next entry of an old column, and removes it unless the new record has it too.
func (u *Update) release(field int) {
	p, f, column := u.part, &u.part.Fields[field], u.old[field]
	isOld := func(e entry) bool {
		_, isKept := u.entries[e]
		return !isKept
	}
	size := numberBytes
	switch f.Type {
	case schema.Text, schema.Tag:
		var code uint64
		if code, size = uvarintAt(column, 0); code > 0 && isOld(entry{postingField, code - 1}) {
			p.removePosting(uint32(code-1), u.document)
		}
		if code > 0 && f.Type == schema.Text {
			p.wordCounts[field]--
		}
	case schema.Geo:
		size = pointBytes
		fallthrough
	case schema.Numeric:
		if e := valueEntry(field, f.Type, column); isOld(e) {
			p.values[field].remove(pair{e.high, u.document})
		}
	case schema.Vector:
		if size = vectorBytes; isOld(entry{field, uint64(binary.LittleEndian.Uint32(column))}) {
			p.removeVector(field, column)
		}
	}
	u.old[field] = column[size:]
}

// finish frees the number of a document that is removed, unless its key has come back meanwhile.
func (u *Update) finish() {
	p := u.part
	if r := p.recordOf(u.document); u.removes && !r.has(isQueued) {
		p.documentsByHash.remove(pair{hashIn(0, r.key()), u.document})
		p.free(p.documents.get(u.document))
		p.documents.release(u.document)
	}
	u.part = nil
}
