package text

import "unicode/utf8"

// MatchWildcard reports whether a word fits a pattern, in which * stands for any characters, ? for one character, and a
// backslash takes the next byte as it is. It gives up on a long word that almost fits again and again, so its time is linear.
func MatchWildcard(pattern string, word []byte) (fits, isDecided bool) {
	p, w, star, resume := 0, 0, -1, 0
	for steps := 16*len(word) + len(pattern) + 1<<16; w < len(word); steps-- {
		if steps == 0 {
			return false, false
		}
		literal := p
		if p+1 < len(pattern) && pattern[p] == '\\' {
			literal++
		}
		switch more := p < len(pattern); {
		case more && pattern[p] == '*':
			p++
			star, resume = p, w
		case more && pattern[p] == '?':
			_, size := utf8.DecodeRune(word[w:])
			p, w = p+1, w+size
		case more && pattern[literal] == word[w]:
			p, w = literal+1, w+1
		case star >= 0:
			_, size := utf8.DecodeRune(word[resume:])
			resume += size
			p, w = star, resume
		default:
			return false, true
		}
	}
	for p < len(pattern) && pattern[p] == '*' {
		p++
	}
	return p == len(pattern), true
}

// FuzzyRunesMax is the length of the longest word that WithinEdits takes.
const FuzzyRunesMax = 100

// WithinEdits reports whether so many insertions, deletions and replacements of characters can turn one word into the other.
func WithinEdits(wanted []rune, word []byte, edits int) bool {
	if len(word) < len(wanted)-edits || len(word) > utf8.UTFMax*(len(wanted)+edits) {
		return false
	}
	if difference := utf8.RuneCount(word) - len(wanted); difference > edits || -difference > edits {
		return false
	}
	var space [FuzzyRunesMax + 1]uint8
	row := space[:len(wanted)+1]
	for i := range row {
		row[i] = uint8(i)
	}
	for len(word) > 0 {
		r, size := utf8.DecodeRune(word)
		word = word[size:]
		diagonal := row[0]
		row[0]++
		least := row[0]
		for i, other := range wanted {
			if other != r {
				diagonal++
			}
			diagonal, row[i+1] = row[i+1], min(diagonal, row[i]+1, row[i+1]+1)
			least = min(least, row[i+1])
		}
		if int(least) > edits {
			return false
		}
	}
	return int(row[len(wanted)]) <= edits
}
