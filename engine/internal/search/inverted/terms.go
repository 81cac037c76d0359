package inverted

import (
	"encoding/binary"
	"hash/maphash"
	"math"

	"hyperkv/internal/search/text"
)

// A term is an entry of the dictionary, borrowed from the arena: a word in one language, or a tag of one field. A term exists
// while a document has it.
//
//	kind 1 │ language 1 │ number 4 │ documents 4 │ space 2 │ length, text
type term []byte

const (
	languageAt, documentsAt, spaceAt, textAt = 1, 6, 10, 12

	// wordSpace is the space of the words of all text fields. The tags of a field have 1 + the field's number.
	wordSpace = 0
)

func (t term) language() text.Language { return text.Language(t[languageAt]) }
func (t term) documents() uint32       { return binary.LittleEndian.Uint32(t[documentsAt:]) }
func (t term) space() int              { return int(binary.LittleEndian.Uint16(t[spaceAt:])) }

func (t term) text() []byte {
	length, at := uvarintAt(t, textAt)
	return t[at : at+int(length)]
}

// stem is empty if the word is its own stem.
func (t term) stem() string {
	if t.language() == text.Unstemmed {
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

// hashIn is the high under which a key, a term or a stem is found. With 32 bits, few of those share one.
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
	return &p.values[space-1]
}

// intern returns the number of a term, which it adds if need be. The caller gives a new term a posting at once.
func (p *Part) intern(space int, language text.Language, name []byte) uint32 {
	hash := hashIn(space, name)
	for c := p.termsByHash.seek(pair{high: hash}); c.upTo(hash); c.next() {
		if t := p.termOf(c.low); t.language() == language && t.space() == space && string(t.text()) == string(name) {
			return c.low
		}
	}
	number := p.terms.take()
	var head [textAt + binary.MaxVarintLen64]byte
	head[0], head[languageAt] = byte(termObject), byte(language)
	binary.LittleEndian.PutUint32(head[numberAt:], number)
	binary.LittleEndian.PutUint16(head[spaceAt:], uint16(space))
	*p.terms.at(number) = p.store(binary.AppendUvarint(head[:textAt], uint64(len(name))), name)
	p.listTerm(number, (*tree).insert)
	p.eachMatcher(func(m *Matcher) { m.newTerms = append(m.newTerms, number) })
	return number
}

// listTerm inserts a term into the trees of the dictionary, or removes it.
func (p *Part) listTerm(number uint32, change func(*tree, pair) bool) {
	t := p.termOf(number)
	change(&p.termsByHash, pair{hashIn(t.space(), t.text()), number})
	lead, _ := leadOrder(t.text())
	change(p.orderOf(t.space()), pair{lead, number})
	if stem := t.stem(); stem != "" {
		change(&p.termsByStem, pair{hashIn(wordSpace, []byte(stem)), number})
	}
}

func (p *Part) addPosting(number, document uint32) {
	if p.postings.insert(pair{uint64(number), document}) {
		t := p.termOf(number)
		binary.LittleEndian.PutUint32(t[documentsAt:], t.documents()+1)
	}
}

// removePosting also removes a term that has no other.
func (p *Part) removePosting(number, document uint32) {
	if !p.postings.remove(pair{uint64(number), document}) {
		return
	}
	t := p.termOf(number)
	if binary.LittleEndian.PutUint32(t[documentsAt:], t.documents()-1); t.documents() == 0 {
		p.listTerm(number, (*tree).remove)
		p.free(p.terms.get(number))
		p.terms.release(number)
	}
}
