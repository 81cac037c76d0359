package inverted

import (
	"encoding/binary"
	"math"
	"slices"

	"hyperkv/internal/search/knn"
	"hyperkv/shard/ds"
)

// Owner returns the shard and the document of a knn.Candidate.
func Owner(owner uint64) (shard int, document uint32) { return int(owner >> 32), uint32(owner) }

// A Part is the documents of one index on one shard. Owned by the shard's turn.
type Part struct {
	*Layout
	shard int
	arena ds.Arena

	documents, terms table
	// lengths has 0 for a document that is not indexed, and otherwise 1 + the bits of its length: its words, each with the weight of
	// its field.
	lengths    array[uint64]
	dictionary dictionary
	// blocks has the postings that the terms do not hold themselves.
	blocks branches
	// These trees have pairs of:
	documentsByHash tree    // the hash of a key, and its document
	termsByStem     tree    // the hash of a stem, and a word that has the stem and differs from it
	words           tree    // the first bytes of a word, and its term
	backlog         tree    // a ticket, and a document that may differ from its key's value
	values          []*tree // by field: the first bytes of a tag and its term, or a number or point and its document
	trees           []*tree

	// postings counts each term once for each of its documents, and tailBytes the postings that lie in terms.
	postings, tailBytes int64

	indexed int
	// wordCounts has the number of words in each field, over all documents.
	wordCounts []int64
	// vectorBytes is what the documents' slots in the vector indexes are charged.
	vectorBytes int64
	// tickets is the sum of the work of all documents that have joined the backlog. ticketTaken is that of the last one to leave it.
	tickets, ticketTaken uint64
	// sliced is the update that takes several slices, if one is under way.
	sliced   *Update
	matchers []*Matcher
	// retired is how many documents Retire has gone through.
	retired uint32
}

// NewPart makes an empty Part for the shard with an index.
func NewPart(l *Layout, shard int) *Part {
	p := &Part{shard: shard}
	for _, t := range []*tree{&p.documents.free, &p.terms.free, &p.documentsByHash, &p.termsByStem, &p.words, &p.backlog} {
		p.addTree(t)
	}
	p.Adopt(l)
	return p
}

func (p *Part) addTree(t *tree) {
	t.arena, t.number, p.trees = &p.arena, uint16(len(p.trees)), append(p.trees, t)
}

// Adopt gives the part a layout that extends its own. Each document lacks the new fields until its next update. No Matcher of the
// old layout may go on.
func (p *Part) Adopt(l *Layout) {
	for p.Layout = l; len(p.values) < len(l.Fields); {
		t := new(tree)
		p.addTree(t)
		p.values, p.wordCounts = append(p.values, t), append(p.wordCounts, 0)
	}
}

// Counts are the size of a Part, or of several.
type Counts struct {
	Documents, Terms, Postings, Words, Backlog int64
	PostingBytes, VectorBytes, Bytes           int64
}

// Count adds the size of the part.
func (p *Part) Count(c *Counts) {
	c.Documents += int64(p.indexed)
	c.Terms += int64(p.words.count)
	c.Postings += p.postings
	c.Backlog += int64(p.backlog.count)
	c.PostingBytes += int64(p.blocks.leaves)*(leafBytes+branchBytes) + p.tailBytes
	c.VectorBytes += p.vectorBytes
	c.Bytes += p.Bytes()
	for _, n := range p.wordCounts {
		c.Words += n
	}
}

// Bytes is the memory of the part, with its share of the vector indexes.
func (p *Part) Bytes() int64 {
	leaves := p.blocks.leaves
	for _, t := range p.trees {
		leaves += t.leaves
	}
	return p.arena.Bytes() + p.vectorBytes + int64(leaves)*branchBytes + 12*int64(p.documents.end) + 4*(int64(p.terms.end)+int64(p.dictionary.buckets))
}

// Find returns the number of a key that is indexed or on the backlog.
func (p *Part) Find(key []byte) (document uint32, found bool) {
	hash := hashIn(0, key)
	for c := p.documentsByHash.seek(pair{high: hash}); c.upTo(hash); c.next() {
		if string(p.recordOf(c.low).key()) == string(key) {
			return c.low, true
		}
	}
	return 0, false
}

// FindAgain is Find that first tries a number which the key has had.
func (p *Part) FindAgain(key []byte, earlier uint32) (document uint32, found bool) {
	if r := p.recordOf(earlier); r != nil && string(r.key()) == string(key) {
		return earlier, true
	}
	return p.Find(key)
}

// Admit is Find that gives a new key a number. An Update or Enqueue has to follow.
func (p *Part) Admit(key []byte) (document uint32) {
	document, found := p.Find(key)
	if found {
		return document
	}
	document = p.documents.take()
	p.lengths.extend(document)
	var space [keyAt + 64]byte
	*p.documents.at(document) = p.store(appendRecordHead(space[:0], 0, document, 0, 0, 0, key))
	p.documentsByHash.insert(pair{hashIn(0, key), document})
	return document
}

// Len returns how many documents are indexed.
func (p *Part) Len() int { return p.indexed }

// lengthOf takes a number below the end of the documents.
func (p *Part) lengthOf(document uint32) (length float64, isIndexed bool) {
	code := *p.lengths.at(document)
	return math.Float64frombits(code - 1), code != 0
}

// Key returns the key of a document, borrowed until the part changes.
func (p *Part) Key(document uint32) []byte { return p.recordOf(document).key() }

// EachKey visits the keys that Find finds, borrowed.
func (p *Part) EachKey(visit func(key []byte)) {
	for document := range p.documents.end {
		if r := p.recordOf(document); r != nil {
			visit(r.key())
		}
	}
}

// RecordBytes is about how long it takes to remove a document: each byte may be a posting.
func (p *Part) RecordBytes(document uint32) int { return len(p.recordOf(document)) }

// Enqueue puts a document on the backlog, where it keeps its ticket if it has one. work is at least 1, and adds to BacklogWork.
func (p *Part) Enqueue(document uint32, work int) {
	if r := p.recordOf(document); !r.has(isQueued) {
		r[flagsAt] |= isQueued
		p.tickets += uint64(work)
		p.backlog.insert(pair{p.tickets, document})
	}
}

// IsQueued reports whether a document is on the backlog.
func (p *Part) IsQueued(document uint32) bool { return p.recordOf(document).has(isQueued) }

// IsPending reports whether a document is on the backlog, or is being updated in slices.
func (p *Part) IsPending(document uint32) bool {
	return p.IsQueued(document) || p.IsUpdating(document)
}

// Ticket is that of the last document that has joined the backlog.
func (p *Part) Ticket() uint64 { return p.tickets }

// HasReached reports whether all documents up to a ticket are updated.
func (p *Part) HasReached(ticket uint64) bool {
	first, exists := p.backlog.first()
	return (!exists || first.high > ticket) && (p.sliced == nil || p.sliced.ticket > ticket)
}

// BacklogLen is how many documents wait.
func (p *Part) BacklogLen() int { return p.backlog.count }

// BacklogWork is the work of the documents that wait, and of the one that is being updated.
func (p *Part) BacklogWork() int {
	if p.sliced != nil {
		return int(p.tickets - p.sliced.ticketBefore)
	}
	return int(p.tickets - p.ticketTaken)
}

// Backlog yields the documents that wait, the oldest first. The part must not change meanwhile.
func (p *Part) Backlog(yield func(document uint32) bool) {
	for c := p.backlog.seek(pair{}); c.tree != nil && yield(c.low); c.next() {
	}
}

// Compact takes one step in giving back the memory of removed documents, and reports whether there is more to do.
func (p *Part) Compact() (more bool) {
	const objects = 32
	p.lengths.trim(p.documents.end)
	return p.documents.trim() || p.terms.trim() || p.arena.Compact(objects, p.relocate)
}

func (p *Part) relocate(ref ds.Ref) {
	switch object := p.object(ref); objectKind(object[0]) {
	case leafObject:
		p.trees[p.words.leafAt(ref).tree].relocate(ref)
	case recordObject:
		*p.documents.at(binary.LittleEndian.Uint32(object[numberAt:])) = p.arena.Relocate(ref, len(object))
	case termObject:
		link, number := p.linkTo(object), term(object).number()
		*link = p.arena.Relocate(ref, len(object))
		*p.terms.at(number) = *link
	case blockObject:
		p.relocateBlock(ref)
	}
}

// Retire takes one step in removing the part's vectors from vector indexes that go on without the part, and reports whether there
// is more to do. Only Close may follow.
func (p *Part) Retire() (more bool) {
	if p.sliced != nil {
		_ = p.Resume(64) // a document that fails is not indexed
		return true
	}
	columns := make([][]byte, len(p.stored))
	for end := p.retired + 64; p.retired < end && p.vectorBytes > 0; p.retired++ {
		p.recordOf(p.retired).columns(p.Layout, columns)
		for field, column := range columns[:len(p.Fields)] {
			for ; p.Vectors[field] != nil && len(column) > 0; column = column[vectorBytes:] {
				p.removeVector(field, column)
			}
		}
	}
	return p.vectorBytes > 0
}

func (p *Part) removeVector(field int, entry []byte) {
	p.Vectors[field].Remove(knn.Slot(binary.LittleEndian.Uint32(entry)))
	p.vectorBytes -= int64(p.Vectors[field].SlotBytes())
}

// Close gives the part's memory back.
func (p *Part) Close() {
	p.documents.close()
	p.terms.close()
	p.lengths.close()
	p.dictionary.heads.close()
	p.arena.Close()
}

// eachMatcher visits the matchers whose queries go on, and forgets the others.
func (p *Part) eachMatcher(visit func(*Matcher)) {
	if len(p.matchers) > 0 {
		p.matchers = slices.DeleteFunc(p.matchers, func(m *Matcher) bool { return m.search.hasEnded.Load() })
	}
	for _, m := range p.matchers {
		visit(m)
	}
}
