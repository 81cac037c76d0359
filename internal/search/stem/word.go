package stem

import (
	"strings"
	"unicode/utf8"
)

// A word is the text that a stemmer shortens from its end, with the regions that say how far a step may reach.
// R1 begins after the first non-vowel that follows a vowel, and R2 after the next such non-vowel:
//
//	b e a u t i f u l
//	          └─ R1 ─┘
//	              └R2┘
//
// Owned by one call of a stemmer.
type word struct {
	// text never grows beyond its first length, since no step adds more than it or an earlier step has removed.
	text []byte
	// r1 and r2 are offsets in bytes. They stay while text shrinks, and so may lie beyond its end.
	r1, r2 int
}

// stackBytes is the length up to which a stemmer keeps its word on the stack. A longer word costs an allocation.
const stackBytes = 64

// letters is a set of characters.
type letters string

func (l letters) has(r rune) bool { return strings.ContainsRune(string(l), r) }

// regionAfter returns the offset after the first non-vowel that follows a vowel in text[from:], or the end of the text.
func (w *word) regionAfter(from int, vowels letters) int {
	for afterVowel := false; from < len(w.text); {
		r, size := utf8.DecodeRune(w.text[from:])
		from += size
		isVowel := vowels.has(r)
		if afterVowel && !isVowel {
			break
		}
		afterVowel = isVowel
	}
	return from
}

func (w *word) markRegions(vowels letters) {
	w.r1 = w.regionAfter(0, vowels)
	w.r2 = w.regionAfter(w.r1, vowels)
}

// in reports whether a suffix of the word lies in the region that begins at the offset region.
func (w *word) in(region int, suffix string) bool { return len(w.text)-len(suffix) >= region }

// ends reports whether the word has a suffix, which must not be empty, within a region. Region 0 is the whole word.
func (w *word) ends(region int, suffix string) bool {
	n := len(w.text)
	return w.in(region, suffix) && w.text[n-1] == suffix[len(suffix)-1] && string(w.text[n-len(suffix):]) == suffix
}

// longest returns the longest of the suffixes that the word has within a region, or "".
func (w *word) longest(region int, suffixes ...string) (found string) {
	for _, suffix := range suffixes {
		if w.ends(region, suffix) && len(suffix) > len(found) {
			found = suffix
		}
	}
	return found
}

// endsAny reports whether the word has one of the suffixes within a region.
func (w *word) endsAny(region int, suffixes ...string) bool {
	return w.longest(region, suffixes...) != ""
}

// last returns the word's last character and its length, which is 0 if the word is empty.
func (w *word) last() (r rune, bytes int) { return utf8.DecodeLastRune(w.text) }

// endsWithOneOf reports whether the word's last character lies in a region and belongs to a set.
func (w *word) endsWithOneOf(region int, set letters) bool {
	r, _ := w.last()
	return len(w.text) > region && set.has(r)
}

// before returns a view of the word without a suffix that the word has.
func (w *word) before(suffix string) *word {
	return &word{text: w.text[:len(w.text)-len(suffix)]}
}

// beforeLast returns a view of the word without its last character.
func (w *word) beforeLast() *word {
	_, bytes := utf8.DecodeLastRune(w.text)
	return &word{text: w.text[:len(w.text)-bytes]}
}

func (w *word) cutLast() {
	_, bytes := w.last()
	w.text = w.text[:len(w.text)-bytes]
}

// replace replaces a suffix if the word has the suffix within a region, and reports whether it did.
func (w *word) replace(region int, suffix, by string) bool {
	if suffix == "" || !w.ends(region, suffix) {
		return false
	}
	at := len(w.text) - len(suffix)
	w.text = w.text[:at+len(by)]
	copy(w.text[at:], by)
	return true
}

// cut is replace by nothing.
func (w *word) cut(region int, suffix string) bool { return w.replace(region, suffix, "") }

// stemOf returns the text as a string, without an allocation if the text is a prefix of the original word.
func (w *word) stemOf(original string) string {
	if n := len(w.text); n <= len(original) && string(w.text) == original[:n] {
		return original[:n]
	}
	return string(w.text)
}
