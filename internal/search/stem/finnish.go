package stem

// Digits and foreign letters are neither vowels nor consonants. The library takes them for consonants, and so
// shortens 2000 to 200.
const (
	finnishVowels     letters = "aeiouyäö"
	finnishConsonants letters = "bcdfghjklmnpqrstvwxz"
)

func stemFinnish(original string) string {
	var stack [stackBytes]byte
	w := word{text: append(stack[:0], original...)}
	w.markRegions(finnishVowels)
	finnishParticle(&w)
	finnishPossessive(&w)
	hadCase := finnishCase(&w)
	finnishComparative(&w)
	finnishPlural(&w, hadCase)
	finnishTidy(&w)
	return w.stemOf(original)
}

func endsInLongVowel(w *word, region int) bool {
	return w.endsAny(region, "aa", "ee", "ii", "oo", "uu", "ää", "öö")
}

// finnishParticle is step 1.
func finnishParticle(w *word) {
	suffix := w.longest(w.r1, "kin", "kaan", "kään", "ko", "kö", "han", "hän", "pa", "pä")
	if suffix == "" {
		w.cut(w.r2, "sti")
	} else if w.before(suffix).endsWithOneOf(0, finnishVowels+"nt") {
		w.cut(0, suffix)
	}
}

// finnishPossessive is step 2.
func finnishPossessive(w *word) {
	suffix := w.longest(w.r1, "si", "ni", "nsa", "nsä", "mme", "nne", "an", "än", "en")
	rest, applies := w.before(suffix), true
	switch suffix {
	case "si":
		applies = !rest.ends(0, "k")
	case "an":
		applies = rest.endsAny(0, "ta", "ssa", "lla", "na")
	case "än":
		applies = rest.endsAny(0, "tä", "ssä", "llä", "nä")
	case "en":
		applies = rest.endsAny(0, "lle", "ine")
	}
	if applies && w.cut(0, suffix) && suffix == "ni" {
		w.replace(0, "kse", "ksi")
	}
}

// finnishCase is step 3, and reports whether it removed an ending.
func finnishCase(w *word) bool {
	suffix := w.longest(w.r1, "han", "hen", "hin", "hon", "hän", "hön", "siin", "den", "tten", "seen", "n", "a", "ä",
		"tta", "ttä", "ta", "tä", "ssa", "ssä", "sta", "stä", "lla", "llä", "lta", "ltä", "lle", "na", "nä", "ksi", "ine")
	rest, applies := w.before(suffix), true
	switch suffix {
	case "han", "hen", "hin", "hon", "hän", "hön":
		applies = rest.ends(0, suffix[1:len(suffix)-1])
	case "siin", "den", "tten":
		if !rest.endsAny(w.r1, "ai", "ei", "ii", "oi", "ui", "äi", "öi") {
			suffix = "n"
		}
	case "seen":
		if !endsInLongVowel(rest, w.r1) {
			suffix = "n"
		}
	case "a", "ä":
		applies = rest.endsWithOneOf(0, finnishVowels) && rest.beforeLast().endsWithOneOf(0, finnishConsonants)
	case "tta", "ttä":
		applies = rest.ends(0, "e")
	}
	if !applies || !w.cut(0, suffix) {
		return false
	}
	if suffix == "n" && (endsInLongVowel(w, 0) || w.ends(0, "ie")) {
		w.cutLast()
	}
	return true
}

// finnishComparative is step 4.
func finnishComparative(w *word) {
	cutUnlessAfterPo(w, w.longest(w.r2, "mpi", "mpa", "mpä", "mmi", "mma", "mmä", "impi", "impa", "impä", "immi", "imma", "immä", "eja", "ejä"))
}

// cutUnlessAfterPo cuts a suffix, but none that begins with m and follows "po".
func cutUnlessAfterPo(w *word, suffix string) {
	if suffix != "" && (suffix[0] != 'm' || !w.before(suffix).ends(0, "po")) {
		w.cut(0, suffix)
	}
}

// finnishPlural is step 5.
func finnishPlural(w *word, hadCase bool) {
	if hadCase {
		w.cut(0, w.longest(w.r1, "i", "j"))
	} else if w.beforeLast().endsWithOneOf(w.r1, finnishVowels) && w.cut(w.r1, "t") {
		cutUnlessAfterPo(w, w.longest(w.r2, "mma", "imma"))
	}
}

// finnishTidy is step 6.
func finnishTidy(w *word) {
	if len(w.text) < w.r1 {
		return
	}
	if endsInLongVowel(w, w.r1) {
		w.cutLast()
	}
	if w.endsWithOneOf(w.r1, "aäei") && w.beforeLast().endsWithOneOf(w.r1, finnishConsonants) {
		w.cutLast()
	}
	if w.endsAny(w.r1, "oj", "uj") {
		w.cutLast()
	}
	if w.ends(w.r1, "jo") {
		w.cutLast()
	}
	// A double consonant becomes single if only vowels follow it.
	head := *w
	for head.endsWithOneOf(0, finnishVowels) {
		head.cutLast()
	}
	if n := len(head.text); n >= 2 && head.endsWithOneOf(0, finnishConsonants) && head.text[n-1] == head.text[n-2] {
		copy(w.text[n-1:], w.text[n:])
		w.text = w.text[:len(w.text)-1]
	}
}
