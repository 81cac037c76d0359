package stem

import (
	"bufio"
	"compress/gzip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/blevesearch/snowballstem/english"

	"hyperkv/internal/testkit"
)

func TestStems(t *testing.T) {
	f := func(name string, pairs ...string) {
		t.Helper()
		for _, l := range Languages {
			if l.Name != name {
				continue
			}
			for _, pair := range pairs {
				if word, want, _ := strings.Cut(pair, " "); l.Stem(word) != want {
					t.Errorf("%s: %s has the stem %s, want %s", name, word, l.Stem(word), want)
				}
			}
			return
		}
		t.Errorf("no language %s", name)
	}
	f("russian", "чёрная черн", "черный черн", "ёжиться еж")
	// Only consonants are undoubled, or let the vowel after them go.
	f("danish", "0x0e00 0x0e00", "hal100er hal100", "bakker bak")
	f("finnish", "2000 2000", "garcía garcía", "coruñassa coruña", "eksotiikka eksotiik", "hankettaan hank")
	// A vowel with a diaeresis may begin a suffix, but not that of a verb.
	f("french", "égoïste égo", "aiguë aigu", "laïcité laïqu", "gaëlique gaël", "haïr haïr", "maïs maï", "fournissaient fourn")
	f("english", "running run", "hoping hope", "generously generous", "skies sky", "ties tie", "saying say", "dog's dog", "a\uFFFD0s a\uFFFD0")
	// Snowball leaves nothing of these.
	f("english", "''s ''s")
	f("turkish", "leri leri")
}

// dataDir is where Debian's package snowball-data has each language's words, and their stems on the same lines.
const dataDir = "/usr/share/snowball/data"

// dataLines opens a file of snowball-data, which may be compressed.
func dataLines(t *testing.T, language, name string) *bufio.Scanner {
	path := filepath.Join(dataDir, language, name)
	file, err := os.Open(path)
	if err != nil {
		if file, err = os.Open(path + ".gz"); err != nil {
			testkit.Lacking(t, "the package snowball-data: ", err)
		}
	}
	t.Cleanup(func() { file.Close() })
	if file.Name() == path {
		return bufio.NewScanner(file)
	}
	unzipped, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	return bufio.NewScanner(unzipped)
}

func TestAgreesWithSnowballData(t *testing.T) {
	// With -short, a sample of each vocabulary's beginning is enough. Arabic has nine million words.
	const sampledLinesMax, sampleStride, errorsMax = 50_000, 20, 10
	for _, l := range Languages {
		t.Run(l.Name, func(t *testing.T) {
			words, stems := dataLines(t, l.Name, "voc.txt"), dataLines(t, l.Name, "output.txt")
			line, errors := 0, 0
			for ; words.Scan() && stems.Scan() && errors < errorsMax; line++ {
				if testing.Short() && line == sampledLinesMax {
					break
				}
				if testing.Short() && line%sampleStride != 0 {
					continue
				}
				word, want := words.Text(), stems.Text()
				if want == "" {
					want = word
				}
				if got := l.Stem(word); got != want {
					t.Errorf("%s has the stem %s, want %s", word, got, want)
					errors++
				}
			}
			if line == 0 || words.Err() != nil || stems.Err() != nil {
				t.Errorf("read %d lines: %v, %v", line, words.Err(), stems.Err())
			}
		})
	}
}

func FuzzEveryWordHasAStem(f *testing.F) {
	for _, word := range []string{"", "s", "'s'", "running\xff\xc3", "\x80\x80ies", "aë\xc3", "ёё\xd1", strings.Repeat("ïya", stackBytes)} {
		f.Add(word)
	}
	f.Fuzz(func(t *testing.T, word string) {
		for _, l := range Languages {
			if stem := l.Stem(word); (stem == "") != (word == "") {
				t.Errorf("%s: %q has the stem %q", l.Name, word, stem)
			}
		}
	})
}

func FuzzEnglishAgreesWithTheLibrary(f *testing.F) {
	for _, word := range []string{"'yearly's", "éies", "éying", "aéed", "communicational", "sensibilities", "agreedly", "innings", "analogies"} {
		f.Add(word)
	}
	f.Fuzz(func(t *testing.T, word string) {
		// The library takes U+FFFD, which ToLower makes of invalid UTF-8, for neither a vowel nor a non-vowel.
		word = strings.ReplaceAll(strings.ToLower(word), "\uFFFD", "é")
		if got, want := stemEnglish(word), library(english.Stem).stem(word); got != want {
			t.Errorf("%q has the stem %q, want %q", word, got, want)
		}
	})
}

var englishWords = strings.Fields("running searches generously nationalization connection databases keyboard stayed")

func TestEnglishDoesNotAllocateForAPrefix(t *testing.T) {
	for _, word := range englishWords {
		if allocations := testing.AllocsPerRun(10, func() { stemEnglish(word) }); allocations > 0 {
			t.Errorf("%s costs %v allocations", word, allocations)
		}
	}
}

func BenchmarkEnglish(b *testing.B) {
	for name, stem := range map[string]func(string) string{"own": stemEnglish, "library": library(english.Stem).stem} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				stem(englishWords[i%len(englishWords)])
			}
		})
	}
}
