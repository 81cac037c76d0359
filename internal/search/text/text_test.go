package text

import (
	"strings"
	"testing"
)

func TestWords(t *testing.T) {
	for input, want := range map[string]string{
		"Hello, wide-World!": "hello wide world", "a_b\nc\x00d": "a_b c d", `a\-b c\\d e\`: `a-b c\d e`, "ÄRGER ΟΔΟΣ οδος": "ärger οδοσ οδοσ", "caf\xe9": "caf\xe9", " .": "",
	} {
		if got := strings.Join(Words(input), " "); got != want {
			t.Errorf("%q: %q, want %q", input, got, want)
		}
	}
}

func TestStems(t *testing.T) {
	for _, row := range [][3]string{{"English", "running", "run"}, {"german", "kinder", "kind"}, {"russian", "книги", "книг"}, {"english", "was", "was"}} {
		if l, known := LanguageNamed(row[0]); !known || l.Stem(row[1]) != row[2] {
			t.Errorf("%s has the stem %s in %s", row[1], l.Stem(row[1]), row[0])
		}
	}
}

func TestPatterns(t *testing.T) {
	for row, want := range map[[2]string]bool{
		{"a*c", "abbc"}: true, {"a*c", "abcd"}: false, {"?b", "äb"}: true, {"??b", "äb"}: false, {`a\*`, "a*"}: true, {`a\*`, "ab"}: false, {"*a*a", "baba"}: true, {"*", ""}: true,
	} {
		if fits, isDecided := MatchWildcard(row[0], []byte(row[1])); fits != want || !isDecided {
			t.Errorf("%s against %s", row[1], row[0])
		}
	}
	for word, edits := range map[string]int{"größe": 0, "grüße": 1, "röße": 1, "größen": 1, "gröeß": 2, "grosse": 3} {
		if wanted := []rune("größe"); !WithinEdits(wanted, []byte(word), edits) || edits > 0 && WithinEdits(wanted, []byte(word), edits-1) {
			t.Errorf("%s is not %d edits away", word, edits)
		}
	}
}

func FuzzStem(f *testing.F) {
	f.Add("running\xff\xc3")
	f.Fuzz(func(t *testing.T, word string) {
		for l := range Language(len(languages)) {
			if word != "" && l.Stem(word) == "" {
				t.Errorf("%q has no stem in %s", word, l)
			}
		}
	})
}
