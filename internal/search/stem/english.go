package stem

import (
	"bytes"
	"strings"
	"unicode/utf8"
)

// A y that acts as a consonant is written Y while the steps run, and so is no vowel.
const englishVowels letters = "aeiouy"

// stemEnglish is the algorithm Porter2. It allocates only for a stem that is no prefix of its word, such as "happi".
// BenchmarkEnglish compares it with the library.
func stemEnglish(original string) string {
	if stem := englishException(original); stem != "" {
		return stem
	}
	if utf8.RuneCountInString(original) < 3 {
		return original
	}
	original = strings.TrimPrefix(original, "'")
	var stack [stackBytes]byte
	w := word{text: append(stack[:0], original...)}
	for i, c := range w.text {
		if c == 'y' && (i == 0 || englishVowels.has(rune(w.text[i-1]))) {
			w.text[i] = 'Y'
		}
	}
	switch {
	case strings.HasPrefix(original, "gener"), strings.HasPrefix(original, "arsen"):
		w.r1 = len("gener")
	case strings.HasPrefix(original, "commun"):
		w.r1 = len("commun")
	default:
		w.r1 = w.regionAfter(0, englishVowels)
	}
	w.r2 = w.regionAfter(w.r1, englishVowels)

	englishPlural(&w)
	switch string(w.text) {
	case "inning", "outing", "canning", "herring", "earring", "proceed", "exceed", "succeed": // these only look inflected
	default:
		englishParticiple(&w)
		englishFinalY(&w)
		englishDerivations(&w)
		englishFinalLetter(&w)
	}
	for i, c := range w.text {
		if c == 'Y' {
			w.text[i] = 'y'
		}
	}
	return w.stemOf(original)
}

// englishException returns the stem of a word that Porter2 exempts from its steps, or "".
func englishException(word string) string {
	switch word {
	case "sky", "news", "howe", "atlas", "cosmos", "bias", "andes":
		return word
	case "skis", "idly", "gently", "singly":
		return word[:len(word)-1]
	case "skies":
		return "sky"
	case "dying", "lying", "tying":
		return word[:1] + "ie"
	case "ugly", "early", "only":
		return word[:len(word)-1] + "i"
	}
	return ""
}

func hasEnglishVowel(w *word) bool { return bytes.ContainsAny(w.text, string(englishVowels)) }

// endsInShortSyllable reports whether the word ends like "hop" or is like "at".
func endsInShortSyllable(w *word) bool {
	rest := w.beforeLast()
	if w.endsWithOneOf(0, englishVowels) || !rest.endsWithOneOf(0, englishVowels) {
		return false
	}
	return len(rest.text) == 1 || !w.endsWithOneOf(0, "wxY") && !rest.beforeLast().endsWithOneOf(0, englishVowels)
}

// englishPlural is steps 0 and 1a.
func englishPlural(w *word) {
	w.cut(0, w.longest(0, "'", "'s", "'s'"))
	switch suffix := w.longest(0, "sses", "ied", "ies", "us", "ss", "s"); suffix {
	case "sses":
		w.cut(0, "es")
	case "ied", "ies":
		if utf8.RuneCount(w.before(suffix).text) > 1 {
			w.replace(0, suffix, "i")
		} else {
			w.replace(0, suffix, "ie")
		}
	case "s":
		if hasEnglishVowel(w.before(suffix).beforeLast()) {
			w.cutLast()
		}
	}
}

// englishParticiple is step 1b.
func englishParticiple(w *word) {
	switch suffix := w.longest(0, "eed", "eedly", "ed", "edly", "ing", "ingly"); suffix {
	case "":
	case "eed", "eedly":
		w.replace(w.r1, suffix, "ee")
	default:
		switch rest := w.before(suffix); {
		case !hasEnglishVowel(rest):
		case rest.endsAny(0, "bb", "dd", "ff", "gg", "mm", "nn", "pp", "rr", "tt"):
			w.cut(0, suffix)
			w.cutLast()
		case rest.endsAny(0, "at", "bl", "iz"), len(rest.text) == w.r1 && endsInShortSyllable(rest):
			w.replace(0, suffix, "e")
		default:
			w.cut(0, suffix)
		}
	}
}

// englishFinalY is step 1c.
func englishFinalY(w *word) {
	rest := w.beforeLast()
	if w.endsWithOneOf(0, "yY") && !rest.endsWithOneOf(0, englishVowels) && len(rest.beforeLast().text) > 0 {
		w.text[len(w.text)-1] = 'i'
	}
}

// A rule replaces a suffix that lies in its step's region.
type rule struct {
	suffix, by string
	after      letters // if not empty, one of these must precede the suffix
	inR2       bool    // the suffix must lie in R2, whatever the step's region
}

// In each step, a suffix comes before the shorter suffixes that it ends with.
var (
	englishStep2 = []rule{
		{suffix: "ational", by: "ate"}, {suffix: "tional", by: "tion"}, {suffix: "enci", by: "ence"}, {suffix: "anci", by: "ance"},
		{suffix: "izer", by: "ize"}, {suffix: "ization", by: "ize"}, {suffix: "ation", by: "ate"}, {suffix: "ator", by: "ate"},
		{suffix: "alism", by: "al"}, {suffix: "aliti", by: "al"}, {suffix: "alli", by: "al"}, {suffix: "entli", by: "ent"},
		{suffix: "fulness", by: "ful"}, {suffix: "fulli", by: "ful"}, {suffix: "ousness", by: "ous"}, {suffix: "ousli", by: "ous"},
		{suffix: "iveness", by: "ive"}, {suffix: "iviti", by: "ive"}, {suffix: "biliti", by: "ble"}, {suffix: "abli", by: "able"},
		{suffix: "bli", by: "ble"}, {suffix: "lessli", by: "less"}, {suffix: "ogi", by: "og", after: "l"}, {suffix: "li", after: "cdeghkmnrt"},
	}
	englishStep3 = []rule{
		{suffix: "ational", by: "ate"}, {suffix: "tional", by: "tion"}, {suffix: "alize", by: "al"}, {suffix: "icate", by: "ic"},
		{suffix: "iciti", by: "ic"}, {suffix: "ical", by: "ic"}, {suffix: "ful"}, {suffix: "ness"}, {suffix: "ative", inR2: true},
	}
	englishStep4 = []rule{
		{suffix: "al"}, {suffix: "ance"}, {suffix: "ence"}, {suffix: "er"}, {suffix: "ic"}, {suffix: "able"}, {suffix: "ible"},
		{suffix: "ant"}, {suffix: "ement"}, {suffix: "ment"}, {suffix: "ent"}, {suffix: "ism"}, {suffix: "ate"}, {suffix: "iti"},
		{suffix: "ous"}, {suffix: "ive"}, {suffix: "ize"}, {suffix: "ion", after: "st"},
	}
)

// englishDerivations is steps 2 to 4.
func englishDerivations(w *word) {
	applyFirst(w, w.r1, englishStep2)
	applyFirst(w, w.r1, englishStep3)
	applyFirst(w, w.r2, englishStep4)
}

// applyFirst tries only the first rule whose suffix the word has.
func applyFirst(w *word, region int, rules []rule) {
	for i := 0; i < len(rules) && region < len(w.text); i++ {
		if r := &rules[i]; w.ends(0, r.suffix) {
			if r.inR2 {
				region = w.r2
			}
			if r.after == "" || w.before(r.suffix).endsWithOneOf(0, r.after) {
				w.replace(region, r.suffix, r.by)
			}
			return
		}
	}
}

// englishFinalLetter is step 5.
func englishFinalLetter(w *word) {
	if w.ends(w.r2, "e") || w.ends(w.r1, "e") && !endsInShortSyllable(w.beforeLast()) || w.ends(w.r2, "l") && w.ends(0, "ll") {
		w.cutLast()
	}
}
