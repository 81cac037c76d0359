package console_test

import (
	"testing"

	"hyperkv/internal/testkit"
)

func TestSuggestionsAreShownBestFirst(t *testing.T) {
	t.Parallel()
	_, c, v := loggedIn(t)
	testkit.Must(t, c, "FT.SUGADD", "words", "apple", "1")
	testkit.Must(t, c, "FT.SUGADD", "words", "Berry", "2", "PAYLOAD", "red")
	key, shown := v.key("words", ""), ""
	for _, row := range key.Rows {
		shown += string(row[0].Data) + "=" + string(row[1].Data) + " "
	}
	equal(t, "the page", shown, "Berry=red apple= ")
	equal(t, "the length", key.Length, 2)

	testkit.Must(t, c, "FT.SUGADD", "words", "apple", "0.5", "INCR")
	equal(t, "the version has changed", v.key("words", "").Version != key.Version, true)
}
