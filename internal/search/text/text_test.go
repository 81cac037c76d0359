package text

import (
	"slices"
	"strconv"
	"strings"
	"testing"
)

func words(text string, areTokens bool) (all []string) {
	for s := Scan([]byte(text)); ; {
		w, exists := s.Next()
		if !exists {
			return all
		}
		if word := AppendWord(nil, []byte(text[w.Begin:w.End])); len(word) > 0 && (w.Kind == Token) == areTokens {
			all = append(all, string(word))
		}
	}
}

func TestWords(t *testing.T) {
	for input, want := range map[string]string{
		"Hello, wide-World!": "hello wide world", "a_b\nc\x00d": "a_b c d", `a\-b c\\d e\`: `a-b c\d e`, "ÄRGER ΟΔΟΣ οδος": "ärger οδοσ οδοσ", "caf\xe9": "caf\xe9", " .": "",
		"\ufeff“refund”—today\u00a0¿Dónde?": "refund today dónde", "l’hôtel a\\—b": "l hôtel a b", "مرحبا، عالم": "مرحبا عالم",
		"CAFE\u0301 café": "café café", "hy\u00adphen zero\u200bwidth": "hyphen zero width", "ﬁne ＡＢＣ１": "fine abc1", "€50 good😀❤\ufe0f": "€ 50 good 😀 ❤",
		"東京都、大阪": "東京 京都 都 大阪 阪", "iPhone手机x": "iphone 手机 机 x", "一二三四五六七八九": "一二 二三 三四 四五 五六 六七 七八 八九 九",
		"\u1112\u1161\u11ab\u1100\u1173\u11af": "한글 글", "ｶﾞｽ カ\u3099ス": "ガス ス ガス ス", "हिन्दी": "हिन्दी",
	} {
		if got := strings.Join(words(input, false), " "); got != want {
			t.Errorf("%q: %q, want %q", input, got, want)
		}
	}
}

func TestTokens(t *testing.T) {
	for input, want := range map[string]string{
		"plain café, 大阪 — x": "", "the Customer’s “order”,now": "customer’s “order”", `a\-b—c d`: "a-b—c", "一二三四五六七八九、十.x": "一二三四五六七八九、十",
	} {
		if got := strings.Join(words(input, true), " "); got != want {
			t.Errorf("%q: %q, want %q", input, got, want)
		}
	}
}

func TestStopWords(t *testing.T) {
	var listed []string
	for n := 0; n < 300; n += 3 {
		listed = append(listed, strings.Repeat("\x00", n%9)+strconv.Itoa(n))
	}
	stop := NewStopWords(listed)
	for n := range 300 * 9 {
		word := strings.Repeat("\x00", n/300) + strconv.Itoa(n%300)
		if stop.Has([]byte(word)) != slices.Contains(listed, word) {
			t.Errorf("%q is taken wrongly", word)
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

func TestHighlightMarksUnspacedCharactersOnce(t *testing.T) {
	for wanted, want := range map[string]string{"東京 京都": "[東京都]庁と[京都] x", "京*": "東[京]都庁と[京]都 x", "x": "東京都庁と京都 [x]"} {
		h := Highlighter{Open: "[", Close: "]", Wanted: func(word []byte, kind Kind) bool {
			return kind != Token && slices.ContainsFunc(strings.Fields(wanted), func(pattern string) bool {
				fits, _ := MatchWildcard(pattern, word)
				return fits
			})
		}}
		if got, _ := h.Apply("東京都庁と京都 x", 100); got != want {
			t.Errorf("%s: %s, want %s", wanted, got, want)
		}
	}
}

func FuzzScanner(f *testing.F) {
	f.Add("a\\-b 東京都\u3099\xe6\x9d €\u0301\\")
	f.Fuzz(func(t *testing.T, text string) {
		if n := len(words(text, false)); n > len(text) {
			t.Errorf("%d words in %d bytes", n, len(text))
		}
		h := Highlighter{Wanted: func(word []byte, _ Kind) bool { return len(word)%2 == 0 }}
		if got, _ := h.Apply(text, len(text)); got != text {
			t.Errorf("empty marks make %q of %q", got, text)
		}
	})
}
