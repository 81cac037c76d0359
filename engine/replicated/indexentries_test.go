package replicated

import (
	"fmt"
	"testing"

	"hyperkv/internal/rdb"
	"hyperkv/internal/search/lexicon"
)

func TestAGroupOfSynonymsChangesOneEntry(t *testing.T) {
	x, before, after := rdb.Index{Name: "a#1", Args: []string{"SCHEMA", "t", "TEXT"}}, entries{}, entries{}
	if before.putIndex(x); len(before) != 1 || string(before["index/0:a%231"]) != string(x.Record()) {
		t.Errorf("without words: %q", before)
	}
	add := func(group int) {
		name := fmt.Append(nil, group)
		x.Words, _ = x.Words.With([]lexicon.Pair{{Key: name, Value: []byte("one")}, {Key: name, Value: []byte("two")}})
	}
	for group := range 5000 {
		add(group)
	}
	old := x
	before.putIndex(x)
	add(5000)
	after.putIndex(x)
	changes := before.changesTo(after)
	for _, page := range changes {
		if len(changes) != 1 || len(page) > 1000 {
			t.Errorf("%d entries change, one to %d bytes", len(changes), len(page))
		}
	}
	if got, err := changes.byIndex()[indexKey(x)].appliedTo(old); err != nil || !got.Equal(x) {
		t.Errorf("the change gives another definition: %v", err)
	}

	dictionary := rdb.Index{Name: x.Name, Words: old.Words}
	after.putIndex(dictionary)
	if s, err := after.keyless(); err != nil || len(s.Indexes) != 2 || !s.Indexes[0].Equal(x) || !s.Indexes[1].Equal(dictionary) {
		t.Errorf("the entries give %v, %v", s.Indexes, err)
	}
}
