package stem

import (
	"strings"
	"unicode/utf8"
)

// While the steps run, an i, u or y that acts as a consonant is written as a capital, and ë and ï are written He and Hi.
// The library lacks the H, and so finds no suffix in "égoïste".
const frenchVowels letters = "aeiouyâàëéêèïîôûù"

var frenchUnmarker = strings.NewReplacer("I", "i", "U", "u", "Y", "y", "He", "ë", "Hi", "ï", "H", "")

func stemFrench(original string) string {
	w := word{text: []byte(original)}
	frenchMark(w.text)
	w.markRegions(frenchVowels)
	rv := frenchRV(w.text)
	if frenchStandardSuffix(&w, rv) || frenchVerbSuffixInI(&w, rv) || frenchVerbSuffix(&w, rv) {
		_ = w.replace(0, "Y", "i") || w.replace(0, "ç", "c") // step 3
	} else {
		frenchResidualSuffix(&w, rv)
	}
	if w.endsAny(0, "enn", "onn", "ett", "ell", "eill") { // step 5
		w.cutLast()
	}
	frenchUnaccent(&w)
	return frenchUnmarker.Replace(string(w.text))
}

// frenchMark writes the capitals, from left to right. He and Hi have as many bytes as ë and ï.
func frenchMark(text []byte) {
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		next, nextSize := utf8.DecodeRune(text[size:])
		third, _ := utf8.DecodeRune(text[size+nextSize:])
		if frenchVowels.has(r) && (next == 'y' || (next == 'u' || next == 'i') && frenchVowels.has(third)) || r == 'q' && next == 'u' {
			text[size] -= 'a' - 'A'
			next = rune(text[size])
		}
		switch {
		case r == 'ë':
			size = copy(text, "He") - 1
		case r == 'ï':
			size = copy(text, "Hi") - 1
		case r == 'y' && frenchVowels.has(next):
			text[0] = 'Y'
		}
		text = text[size:]
	}
}

// frenchRV returns where the region RV begins: after the third character if the word begins with two vowels, "par",
// "col" or "tap", and otherwise after the first vowel that is not the first character.
func frenchRV(text []byte) int {
	switch string(text[:min(3, len(text))]) {
	case "par", "col", "tap":
		return 3
	}
	first, at := utf8.DecodeRune(text)
	for isSecond := true; at < len(text); isSecond = false {
		r, size := utf8.DecodeRune(text[at:])
		at += size
		if frenchVowels.has(r) {
			if isSecond && frenchVowels.has(first) && at < len(text) {
				_, size = utf8.DecodeRune(text[at:])
				at += size
			}
			break
		}
	}
	return at
}

// frenchStandardSuffix is step 1, and reports whether the steps for verbs are to be skipped.
func frenchStandardSuffix(w *word, rv int) bool {
	suffix := w.longest(0, "ance", "ances", "iqUe", "iqUes", "isme", "ismes", "able", "ables", "iste", "istes", "eux",
		"atrice", "atrices", "ateur", "ateurs", "ation", "ations", "logie", "logies", "usion", "usions", "ution", "utions",
		"ence", "ences", "ement", "ements", "ité", "ités", "if", "ifs", "ive", "ives", "eaux", "aux", "euse", "euses",
		"issement", "issements", "amment", "emment", "ment", "ments")
	switch strings.TrimSuffix(suffix, "s") {
	case "ance", "iqUe", "isme", "able", "iste", "eux":
		return w.cut(w.r2, suffix)
	case "atrice", "ateur", "ation":
		if w.cut(w.r2, suffix) {
			frenchIc(w)
			return true
		}
	case "logie":
		return w.replace(w.r2, suffix, "log")
	case "usion", "ution":
		return w.replace(w.r2, suffix, "u")
	case "ence":
		return w.replace(w.r2, suffix, "ent")
	case "ement":
		if w.cut(rv, suffix) {
			frenchBeforeEment(w, rv)
			return true
		}
	case "ité":
		if w.cut(w.r2, suffix) {
			_ = w.cut(w.r2, "abil") || w.replace(0, "abil", "abl") || w.cut(w.r2, "iv") || frenchIc(w)
			return true
		}
	case "if", "ive":
		if w.cut(w.r2, suffix) {
			_ = w.cut(w.r2, "at") && frenchIc(w)
			return true
		}
	case "eaux":
		return w.cut(0, "x")
	case "aux":
		return w.replace(w.r1, suffix, "al")
	case "euse":
		return w.cut(w.r2, suffix) || w.replace(w.r1, suffix, "eux")
	case "issement":
		return !w.before(suffix).endsWithOneOf(0, frenchVowels) && w.cut(w.r1, suffix)

	// These adverbs are made of participles, whose endings the steps for verbs remove.
	case "amment":
		w.replace(rv, suffix, "ant")
	case "emment":
		w.replace(rv, suffix, "ent")
	case "ment":
		if w.before(suffix).endsWithOneOf(rv, frenchVowels) {
			w.cut(0, suffix)
		}
	}
	return false
}

func frenchIc(w *word) bool { return w.cut(w.r2, "ic") || w.replace(0, "ic", "iqU") }

func frenchBeforeEment(w *word, rv int) {
	switch suffix := w.longest(0, "iv", "eus", "abl", "iqU", "ièr", "Ièr"); suffix {
	case "iv":
		_ = w.cut(w.r2, suffix) && w.cut(w.r2, "at")
	case "eus":
		_ = w.cut(w.r2, suffix) || w.replace(w.r1, suffix, "eux")
	case "abl", "iqU":
		w.cut(w.r2, suffix)
	case "ièr", "Ièr":
		w.replace(rv, suffix, "i")
	}
}

// frenchVerbSuffixInI is step 2a, and reports whether it removed a suffix.
func frenchVerbSuffixInI(w *word, rv int) bool {
	suffix := w.longest(rv, "îmes", "ît", "îtes", "i", "ie", "ies", "ir", "ira", "irai", "iraIent", "irais", "irait", "iras",
		"irent", "irez", "iriez", "irions", "irons", "iront", "is", "issaIent", "issais", "issait", "issant", "issante",
		"issantes", "issants", "isse", "issent", "isses", "issez", "issiez", "issions", "issons", "it")
	return !w.before(suffix).endsWithOneOf(rv, frenchVowels+"H") && w.cut(rv+1, suffix)
}

// frenchVerbSuffix is step 2b, and reports whether it removed a suffix.
func frenchVerbSuffix(w *word, rv int) bool {
	inE := w.longest(rv, "ions", "é", "ée", "ées", "és", "èrent", "er", "era", "erai", "eraIent", "erais", "erait", "eras",
		"erez", "eriez", "erions", "erons", "eront", "ez", "iez")
	inA := w.longest(rv, "âmes", "ât", "âtes", "a", "ai", "aIent", "ais", "ait", "ant", "ante", "antes", "ants", "as", "asse",
		"assent", "asses", "assiez", "assions")
	switch {
	case len(inA) > len(inE):
		w.cut(rv, inA)
		w.cut(rv, "e")
		return true
	case inE == "ions":
		return w.cut(w.r2, inE)
	default:
		return w.cut(rv, inE)
	}
}

// frenchResidualSuffix is step 4.
func frenchResidualSuffix(w *word, rv int) {
	if w.ends(0, "His") || !w.beforeLast().endsWithOneOf(0, "aiouès") {
		w.cut(1, "s")
	}
	switch suffix := w.longest(rv, "ion", "ier", "ière", "Ier", "Ière", "e"); suffix {
	case "ion":
		if w.before(suffix).endsWithOneOf(rv, "st") {
			w.cut(w.r2, suffix)
		}
	case "e":
		w.cutLast()
	default:
		w.replace(rv, suffix, "i")
	}
}

// frenchUnaccent is step 6: an é or è that only non-vowels follow, and at least one, becomes e.
func frenchUnaccent(w *word) {
	head := *w
	for len(head.text) > 0 && !head.endsWithOneOf(0, frenchVowels) {
		head.cutLast()
	}
	if tail := w.text[len(head.text):]; len(tail) > 0 && head.replace(0, head.longest(0, "é", "è"), "e") {
		w.text = append(head.text, tail...)
	}
}
