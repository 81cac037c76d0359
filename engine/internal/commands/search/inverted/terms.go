package inverted

import (
	"encoding/binary"
	"hash/maphash"
	"math"

	"hyperkv/internal/search/text"
	"hyperkv/shard/ds"
)

// A term is an entry of the dictionary, borrowed from the arena: a word in one language, or a tag of one field. A term exists
// while a document has it.
//
//	kind 1 │ language 1 │ number 4 │ documents 4 │ space 2 │ next in its bucket 4 │ last document 4 │ tail length 1 │ has blocks 1 │
//	length, text │ tail of the postings │ room for more
type term []byte

const (
	languageAt, documentsAt, spaceAt, nextTermAt, lastDocumentAt, tailLengthAt, hasBlocksAt, textAt = 1, 6, 10, 12, 16, 20, 21, 22

	// wordSpace is the space of the words of all text fields. The tags of a field have 1 + the field's number.
	wordSpace = 0
	// firstTailBytes is the room for the first posting of a new term.
	firstTailBytes = 4
	// tokenLanguage is the language of each text.Token, which has no stem.
	tokenLanguage text.Language = math.MaxUint8
)

func (t term) language() text.Language { return text.Language(t[languageAt]) }
func (t term) number() uint32          { return binary.LittleEndian.Uint32(t[numberAt:]) }
func (t term) documents() uint32       { return binary.LittleEndian.Uint32(t[documentsAt:]) }
func (t term) space() int              { return int(binary.LittleEndian.Uint16(t[spaceAt:])) }
func (t term) lastDocument() uint32    { return binary.LittleEndian.Uint32(t[lastDocumentAt:]) }
func (t term) hasBlocks() bool         { return t[hasBlocksAt] != 0 }

func (t term) isToken() bool { return t.language() == tokenLanguage }

func (t term) setHasBlocks(has bool) {
	if t[hasBlocksAt] = 0; has {
		t[hasBlocksAt] = 1
	}
}

func (t term) text() []byte {
	length, at := uvarintAt(t, textAt)
	return t[at : at+int(length)]
}

// tail has the room behind it as its capacity.
func (t term) tail() []byte {
	word := t.text()
	return word[len(word) : len(word)+int(t[tailLengthAt])]
}

func (t term) noteTail(length int, lastDocument uint32) {
	t[tailLengthAt] = uint8(length)
	binary.LittleEndian.PutUint32(t[lastDocumentAt:], lastDocument)
}

// setTail moves the term if its room is too small, or far too large. last is the tail's last document.
func (p *Part) setTail(t term, tail []byte, last uint32) {
	p.tailBytes += int64(len(tail) - len(t.tail()))
	room := cap(t.tail())
	if headBytes := len(t) - room; len(tail) > room || room > 4*len(tail)+32+headBytes/4 && !t.hasBlocks() {
		ref := p.alloc(headBytes + min(len(tail)*3/2+firstTailBytes, runBytesMax))
		old := p.terms.get(t.number())
		copy(p.object(ref), t[:headBytes])
		p.moveTerm(t, ref)
		p.free(old)
		t = p.object(ref)
	}
	t.noteTail(len(tail), last)
	copy(t.tail(), tail)
}

// moveTerm points all that refers to a term to a copy of it.
func (p *Part) moveTerm(t term, to ds.Ref) {
	*p.linkTo(t), *p.terms.at(t.number()) = to, to
}

// stem is empty if the word is its own stem.
func (t term) stem() string {
	if t.language() == text.Unstemmed || t.isToken() {
		return ""
	}
	word := string(t.text())
	if stem := t.language().Stem(word); stem != word {
		return stem
	}
	return ""
}

// termOf returns nil for a number that is not in use.
func (p *Part) termOf(number uint32) term {
	if ref := p.terms.get(number); ref != 0 {
		return p.object(ref)
	}
	return nil
}

// seed is that of all hashes. None is stored, and no result depends on their order.
var seed = maphash.MakeSeed()

// hashIn is the high under which a key or a stem is found, and the hash of a term. With 32 bits, few of those share one.
func hashIn(space int, name []byte) uint64 {
	return uint64(uint32(maphash.Bytes(seed, name)) + uint32(space)*0x9e3779b9)
}

// leadOrder returns the first 8 bytes of a text as an integer of the same order, and the highest such integer of any text that
// begins with this one.
func leadOrder(name []byte) (least, most uint64) {
	var lead [8]byte
	n := copy(lead[:], name)
	least = binary.BigEndian.Uint64(lead[:])
	return least, least | math.MaxUint64>>(8*n)
}

// orderOf is the tree that has the terms of a space by their first bytes.
func (p *Part) orderOf(space int) *tree {
	if space == wordSpace {
		return &p.words
	}
	return p.values[space-1]
}

// intern returns a term, which it adds if need be. hash is hashIn of the name. The caller counts a document for a new term at once.
func (p *Part) intern(space int, language text.Language, name []byte, hash uint64) term {
	for t := p.firstInBucket(hash); t != nil; t = p.nextInBucket(t) {
		if string(t.text()) == string(name) && t.language() == language && t.space() == space {
			return t
		}
	}
	number := p.terms.take()
	var room [textAt + binary.MaxVarintLen64]byte
	room[0], room[languageAt] = byte(termObject), byte(language)
	binary.LittleEndian.PutUint32(room[numberAt:], number)
	binary.LittleEndian.PutUint16(room[spaceAt:], uint16(space))
	head := binary.AppendUvarint(room[:textAt], uint64(len(name)))
	ref := p.alloc(len(head) + len(name) + firstTailBytes)
	t := term(p.object(ref))
	copy(t[copy(t, head):], name)
	*p.terms.at(number) = ref
	p.addToDictionary(ref)
	p.listTerm(t, (*tree).insert)
	p.eachMatcher(func(m *Matcher) { m.newTerms = append(m.newTerms, number) })
	return t
}

// listTerm inserts a term into the trees of the dictionary, or removes it.
func (p *Part) listTerm(t term, change func(*tree, pair) bool) {
	lead, _ := leadOrder(t.text())
	order, byLead := p.orderOf(t.space()), pair{lead, t.number()}
	order.prefetch(byLead)
	stem := t.stem()
	byStem := pair{hashIn(wordSpace, []byte(stem)), t.number()}
	if stem != "" {
		p.termsByStem.prefetch(byStem)
	}
	if change(order, byLead); stem != "" {
		change(&p.termsByStem, byStem)
	}
}

// countDocuments changes the number of documents that have a term.
func (p *Part) countDocuments(t term, change int) {
	binary.LittleEndian.PutUint32(t[documentsAt:], t.documents()+uint32(change))
	p.postings += int64(change)
}

// dropIfUnused removes a term that has neither a document nor a posting.
func (p *Part) dropIfUnused(number uint32) {
	if t := p.termOf(number); t.documents() == 0 && len(t.tail()) == 0 {
		p.listTerm(t, (*tree).remove)
		p.removeFromDictionary(t)
		p.free(p.terms.get(number))
		p.terms.release(number)
	}
}
