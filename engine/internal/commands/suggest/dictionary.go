package suggest

import (
	"bytes"
	"encoding/binary"
	"math"
	"sync"
	"unicode"
	"unicode/utf8"

	"hyperkv/internal/longcopy"
	"hyperkv/internal/search/trierdb"
	"hyperkv/shard/object"
)

// The kinds of members that an object.MemberObserver is told of. Each is named by the suggestion's text.
const (
	ScoreMember = iota
	PayloadMember
)

// EmptyRoot is the root of a new dictionary, whose encoding is object.Raw. It must not be changed.
var EmptyRoot = make([]byte, 2*object.TreeStateBytes)

// A Dictionary is a view of one value, from Open until Close. Owned by the shard's turn.
type Dictionary struct {
	home  object.Home
	items object.SortedMap
	// blocks has one summary in each leaf, and counts the items that the summary covers.
	blocks object.Tree
	key    []byte // room for the key that is looked for
}

var dictionaries = sync.Pool{New: func() any { return new(Dictionary) }}

// Open returns a view of the dictionary at h.
func Open(h object.Home) *Dictionary {
	d := dictionaries.Get().(*Dictionary)
	d.home, d.items.Tree, d.blocks = h, object.OpenTree(h, object.Suggestions, 0), object.OpenTree(h, object.Suggestions, 1)
	return d
}

// Close ends the view.
func (d *Dictionary) Close() {
	*d = Dictionary{key: d.key}
	dictionaries.Put(d)
}

// Len is the number of suggestions.
func (d *Dictionary) Len() int { return d.items.Len() }

// A weight is the beginning of an item's value, and an entry of a summary:
//
//	length in characters 1 │ score 4
type weight []byte

const weightBytes = 5

func (w weight) length() uint8  { return w[0] }
func (w weight) score() float32 { return math.Float32frombits(binary.LittleEndian.Uint32(w[1:])) }

func (w weight) set(length uint8, score float32) {
	w[0] = length
	binary.LittleEndian.PutUint32(w[1:], math.Float32bits(score))
}

// appendFolded appends a text in one case, character for character. The result is valid UTF-8.
func appendFolded(dst, text []byte) []byte {
	for _, r := range string(text) {
		switch r {
		case 'ß', 'ẞ': // Redis takes the first letter of "ss"
			r = 's'
		case 'ı':
		default:
			r = unicode.ToLower(unicode.ToUpper(r))
		}
		dst = utf8.AppendRune(dst, r)
	}
	return dst
}

// find looks for a text that fits, and leaves its key in d.key.
func (d *Dictionary) find(text []byte) (rank int, value weight, found bool) {
	d.key = appendFolded(d.key[:0], text)
	isFolded := bytes.Equal(d.key, text)
	if d.key = append(d.key, 0); !isFolded {
		d.key = append(d.key, text...)
	}
	return d.items.Find(d.key)
}

func suggestionOf(key []byte, value weight) trierdb.Suggestion {
	folded, text, _ := bytes.Cut(key, []byte{0})
	if len(text) == 0 {
		text = folded
	}
	return trierdb.Suggestion{Text: text, Score: value.score(), Payload: value[weightBytes:]}
}

// Get returns the suggestion with a text that fits. The payload is borrowed until the next change.
func (d *Dictionary) Get(text []byte) (s trierdb.Suggestion, found bool) {
	if _, value, found := d.find(text); found {
		return trierdb.Suggestion{Text: text, Score: value.score(), Payload: value[weightBytes:]}, true
	}
	return s, false
}

// Each visits all suggestions, which are borrowed.
func (d *Dictionary) Each(visit func(trierdb.Suggestion)) {
	d.items.Each(0, d.Len(), func(_ int, key, value []byte) { visit(suggestionOf(key, value)) })
}

// Set adds or changes a suggestion whose text fits. Without a payload, an old one stays.
func (d *Dictionary) Set(s trierdb.Suggestion) {
	rank, old, found := d.find(s.Text)
	oldScore, valueBytes := float32(0), weightBytes+len(s.Payload)
	if found {
		if oldScore = old.score(); len(s.Payload) == 0 {
			valueBytes = len(old)
		}
	}
	if o := d.home.Change(); o != nil {
		announce(o, ScoreMember, s.Text, found, oldScore)
		if len(s.Payload) > 0 {
			announce(o, PayloadMember, s.Text, len(old) > weightBytes, 0)
		}
	}
	length := uint8(utf8.RuneCount(s.Text))
	value := d.items.Put(rank, found, d.key, valueBytes)
	weight(value).set(length, s.Score)
	longcopy.Copy(value[weightBytes:], s.Payload)
	d.items.Save(d.home.Root())
	switch {
	case !found:
		d.noteHigher(rank, 1, length, s.Score)
	case s.Score > oldScore:
		d.noteHigher(rank, 0, length, s.Score)
	case s.Score < oldScore:
		d.noteLower(rank, 0, length, oldScore)
	}
	d.blocks.Save(d.home.Root()[object.TreeStateBytes:])
}

func announce(o object.MemberObserver, kind int, text []byte, existed bool, oldScore float32) {
	change := object.MemberChange{Kind: kind, Fate: object.Comes, Member: object.ElementOf(text), Score: float64(oldScore)}
	if existed {
		change.Fate = object.Changes
	}
	o.Member(&change)
}

// Remove removes the suggestion with a text that fits, and reports whether there was one.
func (d *Dictionary) Remove(text []byte) bool {
	rank, old, found := d.find(text)
	if !found {
		return false
	}
	length, score := old.length(), old.score()
	if o := d.home.Change(); o != nil {
		o.Member(&object.MemberChange{Kind: ScoreMember, Fate: object.Goes, Member: object.ElementOf(text), Score: float64(score)})
		if len(old) > weightBytes {
			o.Member(&object.MemberChange{Kind: PayloadMember, Fate: object.Goes, Member: object.ElementOf(text)})
		}
	}
	d.items.Remove(rank)
	d.items.Save(d.home.Root())
	d.noteLower(rank, 1, length, score)
	d.blocks.Save(d.home.Root()[object.TreeStateBytes:])
	return true
}
