package inverted

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"math"
	"slices"
	"unsafe"

	"hyperkv/internal/invariant"
	"hyperkv/internal/prefetch"
	"hyperkv/internal/search/schema"
	"hyperkv/internal/search/text"
)

// An Update brings one document in line with its key's value. It can stop after a few words, or any tag or number:
//
//  1. Each value of the Document gets its place in the new columns. A number gets its entry in a tree, and a word is counted.
//  2. Each counted term gets its posting.
//  3. The new record replaces the old one.
//  4. The entries and postings that only the old record had are removed.
//
// The memory of an Update is used again for the next document.
type Update struct {
	Document

	part *Part
	// layout is the part's at the beginning.
	layout   *Layout
	document uint32
	// ticket is the document's on the backlog, and ticketBefore that of the document before.
	ticket, ticketBefore uint64
	// removes reports whether the key is no document any more.
	removes bool
	// keepsTexts reports whether the texts are those of the old record, so that their columns are copied.
	keepsTexts     bool
	hash, textHash uint64
	isCommitted    bool
	failure        error

	// next is the value that step 1 takes up next, and words or tags what is left of the one before.
	next  int
	words text.Scanner
	tags  []byte
	// wordCounts has the number of words in each field.
	wordCounts []int
	// occurrences are those of the new record, which step 2 posts up to unposted, and then those that step 4 has met in the old record.
	occurrences occurrences
	unposted    int
	// columns are the new ones. old are copies of the old ones, which step 4 consumes from the column with the number released on.
	columns, old [][]byte
	released     int
	// entries are those of the new record, with the slots of the old vectors that it keeps.
	entries map[entry]struct{}

	spare    [][]byte // the memory of the columns
	oldBytes []byte
	scratch  []byte
	vector   []float32
}

// An entry is a value of the field with a number, without its document.
type entry struct {
	field int
	high  uint64
}

// newTermSteps is what a new or dropped term costs, with its stem and its entries in the trees.
const newTermSteps = 8

// The memory that an Update keeps for the next document is bounded by these.
const updateBytesKept, updateEntriesKept = 64 << 10, 1536

// Reset makes the update that of a document without values.
func (u *Update) Reset(index *schema.Index) {
	if cap(u.bytes) > updateBytesKept || cap(u.oldBytes) > updateBytesKept || len(u.entries)+len(u.occurrences.list) > updateEntriesKept {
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
	u.ticket, u.ticketBefore, p.ticketTaken = first.high, p.ticketTaken, first.high
	if u.begin(p, first.low, removes) {
		p.sliced = u
	}
}

// HasUpdate reports whether Resume has work, and IsUpdating whether that work is on a document.
func (p *Part) HasUpdate() bool { return p.sliced != nil }
func (p *Part) IsUpdating(document uint32) bool {
	return p.sliced != nil && p.sliced.document == document
}

// Resume takes so many steps of the update that BeginNext has begun, each of about 100 ns. The last step returns the error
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
	u.part, u.layout, u.document, u.removes, u.isCommitted = p, p.Layout, document, removes, false
	u.keepsTexts = !removes && old.has(isIndexed) && old.textHash() == u.textHash
	u.next, u.words, u.tags, u.released, u.unposted = 0, text.Scanner{}, nil, 0, 0
	u.columns, u.old, u.wordCounts = zeroed(u.columns, len(p.stored)), zeroed(u.old, len(p.stored)), zeroed(u.wordCounts, len(p.Fields))
	for len(u.spare) < len(p.stored) {
		u.spare = append(u.spare, make([]byte, 0, 16))
	}
	if u.entries == nil {
		u.entries = map[entry]struct{}{}
	}
	clear(u.entries)
	u.occurrences.reset()
	u.oldBytes = append(u.oldBytes[:0], old...)
	record(u.oldBytes).columns(u.layout, u.old)
	p.noteChange(document)
	for field := range p.Fields {
		if u.keepsTexts && p.Fields[field].Type == schema.Text {
			u.columns[field], u.old[field] = u.old[field], nil
		}
	}
	return true
}

func zeroed[T any](list []T, n int) []T {
	list = slices.Grow(list[:0], n)[:n]
	clear(list)
	return list
}

// noteChange tells the queries that a document's postings or its record change.
func (p *Part) noteChange(document uint32) {
	p.eachMatcher(func(m *Matcher) { m.changed = append(m.changed, document) })
}

// advance reports whether the update is done.
func (u *Update) advance(steps int) bool {
	for terms := u.part.dictionary.terms; steps > 0; steps-- {
		if now := u.part.dictionary.terms; now != terms {
			terms, steps = now, steps-newTermSteps*int(max(now, terms)-min(now, terms))
		}
		switch {
		case !u.words.IsDone():
			steps -= u.addWords(u.values[u.next-1], min(steps, wordsAtOnce)) - 1
		case len(u.tags) > 0:
			u.addTag(u.values[u.next-1].field)
		case u.next < len(u.values):
			u.next++
			u.beginValue(u.values[u.next-1])
		case !u.isCommitted && u.unposted < len(u.occurrences.list):
			o := u.occurrences.list[u.unposted]
			u.part.setPosting(u.part.termOf(o.term), posting{u.document, u.layout.postingFields[o.field], o.count})
			u.unposted++
		case !u.isCommitted:
			u.commit()
		case u.released == len(u.layout.Fields):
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
	if column := u.layout.sortColumns[v.field]; column >= 0 && u.columns[column] == nil {
		sortKey := content
		if !f.Unnormalized && !f.CaseSensitive && !p.OnJSON {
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
			u.grow(v.field, valueEndCode)
		}
		if u.grow(v.field); f.NoIndex {
			return
		}
		switch {
		case len(content) == 0 && f.IndexEmpty:
			u.addName(v.field, nil)
		case f.Type == schema.Text:
			u.words = text.Scan(content)
		default:
			u.tags = content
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

// wordsAtOnce is how many words are looked up together.
const wordsAtOnce = 24

// addWords takes up to n words of a value, and returns how many steps that was.
func (u *Update) addWords(v value, n int) (steps int) {
	const bytesPerStep = 16
	var hashes [wordsAtOnce]uint64
	var words [wordsAtOnce]text.Word // in scratch
	count, content, scratch := 0, u.bytes[v.begin:v.end], u.scratch[:0]
	for steps < n && !u.words.IsDone() {
		w, _ := u.words.Next()
		begin := len(scratch)
		scratch, steps = text.AppendWord(scratch, content[w.Begin:w.End]), steps+1+(w.End-w.Begin)/bytesPerStep
		if word := scratch[begin:]; len(word) > 0 && !u.layout.StopWords.Has(word) {
			hashes[count], words[count] = hashIn(wordSpace, word), text.Word{Begin: begin, End: len(scratch), Kind: w.Kind}
			count++
		}
	}
	u.scratch = scratch
	u.part.prefetchBuckets(hashes[:count])
	wordLanguage := u.languageOf(v.field)
	for i, w := range words[:count] {
		language := wordLanguage
		if w.Kind == text.Token {
			u.grow(v.field, sharedPositionCode)
			language = tokenLanguage
		} else {
			u.wordCounts[v.field]++
		}
		u.addTerm(v.field, u.part.intern(wordSpace, language, scratch[w.Begin:w.End], hashes[i]))
	}
	return steps
}

func (u *Update) languageOf(field int) text.Language {
	if f := &u.layout.Fields[field]; f.Type == schema.Tag || f.NoStem {
		return text.Unstemmed
	}
	return u.Language
}

// addTag takes the next tag of a value.
func (u *Update) addTag(field int) {
	f := &u.layout.Fields[field]
	tag, isLast := u.tags, true
	if at := bytes.IndexByte(tag, f.Separator); at >= 0 && f.Separator != 0 {
		tag, u.tags, isLast = tag[:at], tag[at+1:], false
	} else {
		u.tags = nil
	}
	if tag = bytes.TrimSpace(tag); !f.CaseSensitive {
		u.scratch = text.AppendLower(u.scratch[:0], tag)
		tag = u.scratch
	}
	if len(tag) > 0 || f.IndexEmpty {
		u.addName(field, tag)
	}
	if !isLast && len(u.tags) == 0 && f.IndexEmpty {
		u.addName(field, nil)
	}
}

// addName adds a tag, or the empty word.
func (u *Update) addName(field int, name []byte) {
	space := 1 + field
	if u.layout.Fields[field].Type == schema.Text {
		space = wordSpace
		u.wordCounts[field]++
	}
	u.addTerm(field, u.part.intern(space, u.languageOf(field), name, hashIn(space, name)))
}

// addTerm counts the document for the term at once, so that the term lasts until it has its posting. While the old record has the
// term too, the document counts twice.
func (u *Update) addTerm(field int, t term) {
	p, number := u.part, t.number()
	u.columns[field] = binary.AppendUvarint(u.columns[field], firstTermCode+uint64(number))
	u.spare[field] = u.columns[field]
	if latest := u.occurrences.latest(number); latest == nil {
		p.countDocuments(t, 1)
		prefetch.Lines(unsafe.Pointer(p.terms.at(number)), 1) // for step 2
	} else if int(latest.field) == field {
		latest.count++
		return
	}
	u.occurrences.add(occurrence{term: number, count: 1, field: uint16(field)})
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

// commit is step 3. A document that is removed keeps its number until finish, because its postings still name that number.
func (u *Update) commit() {
	p, l, old := u.part, u.layout, u.part.recordOf(u.document)
	flags := old[flagsAt] & isQueued
	if old.has(isIndexed) {
		p.indexed--
	}
	if !u.removes {
		flags |= isIndexed
		p.indexed++
		if l.scoreColumn >= 0 {
			u.grow(l.scoreColumn, appendFloat(u.scratch[:0], u.Score)...)
		}
		if l.payloadColumn >= 0 && u.Payload != nil {
			u.grow(l.payloadColumn, u.Payload...)
		}
	}
	fresh := appendRecordHead(u.scratch[:0], flags, u.document, u.hash, u.textHash, len(l.stored), old.key())
	for i := 0; i < len(l.stored) && !u.removes; i++ {
		if column := u.columns[l.stored[i]]; column == nil {
			fresh = append(fresh, 0)
		} else {
			fresh = append(binary.AppendUvarint(fresh, 1+uint64(len(column))), column...)
		}
	}
	p.free(p.documents.get(u.document))
	*p.documents.at(u.document) = p.store(fresh)
	u.scratch, u.isCommitted = fresh, true
	u.commitLength()
	p.noteChange(u.document)
}

func (u *Update) commitLength() {
	p, length := u.part, 0.0
	for _, field := range u.layout.textFields {
		p.wordCounts[field] += int64(u.wordCounts[field])
		length += u.layout.Fields[field].Weight * float64(u.wordCounts[field])
	}
	if u.removes {
		*p.lengths.at(u.document) = 0
	} else if !u.keepsTexts {
		*p.lengths.at(u.document) = 1 + math.Float64bits(length)
	}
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
		switch code, size = uvarintAt(column, 0); {
		case code == sharedPositionCode:
			p.wordCounts[field]++
		case code >= firstTermCode:
			if u.releaseTerm(field, uint32(code-firstTermCode)); f.Type == schema.Text {
				p.wordCounts[field]--
			}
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

// releaseTerm is release for a word or tag, which the column may have many times.
func (u *Update) releaseTerm(field int, number uint32) {
	p := u.part
	switch latest := u.occurrences.latest(number); {
	case latest == nil || !latest.isOld:
		p.countDocuments(p.termOf(number), -1)
	case int(latest.field) == field:
		return
	}
	isKept := u.occurrences.has(number, field)
	if u.occurrences.add(occurrence{term: number, field: uint16(field), isOld: true}); isKept {
		return
	}
	p.setPosting(p.termOf(number), posting{document: u.document, field: u.layout.postingFields[field]})
	p.dropIfUnused(number)
}

// finish frees the number of a document that is removed, unless its key has come back meanwhile.
func (u *Update) finish() {
	p := u.part
	if r := p.recordOf(u.document); u.removes && !r.has(isQueued) {
		p.documentsByHash.remove(pair{hashIn(0, r.key()), u.document})
		p.free(p.documents.get(u.document))
		p.documents.release(u.document)
	}
	u.part, u.layout = nil, nil
}
