package search_test

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

func numbered(prefix string, count int) string {
	var all strings.Builder
	for i := range count {
		fmt.Fprint(&all, " ", prefix, i)
	}
	return all.String()
}

func TestThousandsOfSynonyms(t *testing.T) {
	const groups = 5000
	c := serve(t, 3).Dial(t)
	do(t, c, "FT.CREATE ix SCHEMA t TEXT")
	fill(t, c, groups, func(i int) []string { return []string{"HSET", fmt.Sprint(i), "t", fmt.Sprint("boy", i)} })
	fill(t, c, groups, func(i int) []string {
		return []string{"FT.SYNUPDATE", "ix", fmt.Sprint(i), fmt.Sprint("boy", i), fmt.Sprint("child", i), fmt.Sprint("class", i%10)}
	})
	if one, many, words := count(t, c, "ix", "child77"), count(t, c, "ix", "class3"), len(do(t, c, "FT.SYNDUMP ix").Elems)/2; one != 1 || many != groups/10 || words != 2*groups+10 {
		t.Errorf("%d and %d documents, and %d words", one, many, words)
	}

	// The walk over the words takes several slices.
	if suggestions := do(t, c, "FT.SPELLCHECK ix @t:boy DISTANCE 3").Elems[0].Elems[2].Elems; len(suggestions) != 1000 {
		t.Errorf("%d suggestions", len(suggestions))
	}
}

func TestWordsAreBounded(t *testing.T) {
	c := serve(t, 2).Dial(t)
	do(t, c, "FT.CREATE ix SCHEMA t TEXT")
	do(t, c, "FT.SYNUPDATE ix g"+numbered("w", 4096))
	says(t, c, "FT.SYNUPDATE ix g w1", "OK")
	says(t, c, "FT.SYNUPDATE ix g more", "limited to 4096 words")
	says(t, c, `FT.SEARCH ix "w1 w2 w3 w4"`, "(integer) 0")
	says(t, c, `FT.SEARCH ix "w1 w2 w3 w4 w5"`, "more than 16384 synonyms")
	says(t, c, "FT.DICTADD d "+strings.Repeat("w", 257), "1 to 256 bytes")
	says(t, c, "FT.SPELLCHECK ix "+strings.Repeat("w", 300), "(empty array)")
	fill(t, c, 1000, func(i int) []string { return []string{"FT.DICTADD", fmt.Sprint(i), "word"} })
	says(t, c, "FT.DICTADD more word", "limited to 1000 dictionaries")

	// All words of a database count together.
	add := strings.Fields("FT.DICTADD name" + numbered(strings.Repeat("w", 250), 50_000))
	for i, want := range []string{"50000", "50000", "50000", "50000", "of a database are limited"} {
		if add[1] = fmt.Sprint(i); !strings.Contains(testkit.Ask(t, c, add...), want) {
			t.Errorf("dictionary %d does not get %s", i, want)
		}
	}
	do(t, c, "SELECT 1")
	testkit.Must(t, c, add...)
}

func TestWordsKeepToPermissions(t *testing.T) {
	c := serve(t, 1).Dial(t)
	for _, line := range []string{"FT.CREATE ix SCHEMA t TEXT", "FT.DICTADD d word", "ACL SETUSER ann on >pw +@all -@write +ft.synupdate ~ann:*", "AUTH ann pw"} {
		do(t, c, line)
	}
	for _, line := range []string{"FT.SYNUPDATE ix g a b", "FT.SYNDUMP ix", "FT.SPELLCHECK ix word", "FT.DICTADD d more", "FT.DICTDEL d word"} {
		says(t, c, line, "NOPERM")
	}
	says(t, c, "FT.DICTDUMP d", `1) "word"`)
}
