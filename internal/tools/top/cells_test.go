package top

import (
	"slices"
	"testing"
)

func TestCharactersStayWhole(t *testing.T) {
	const family = "👨\u200d👩\u200d👧"
	f := func(text string, width int, want ...string) {
		t.Helper()
		if got := wrap(text, width); !slices.Equal(got, want) {
			t.Errorf("%q in %d cells: %q, want %q", text, width, got, want)
		}
	}
	f("", 2, "")
	f("e\u0301日本", 3, "e\u0301日", "本")
	f("a"+family+"⌚", 3, "a"+family, "⌚")
	f(family+"a", 1, family, "a")
}
