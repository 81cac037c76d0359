package rdb

import (
	"slices"
	"testing"

	"hyperkv/internal/search/lexicon"
)

var someIndex = Index{Database: 3, Name: "\xff\x00", Args: []string{"PREFIX", "1", "", "SCHEMA", "12", "TEXT"}, Aliases: []string{"a"}}

func TestIndexStandsBesideKeys(t *testing.T) {
	w := NewPlainWriter(Version)
	w.Index(someIndex)
	w.NativeIndex(someIndex)
	var read []Index
	b := Body{Reader: NewBytesReader(w.Take(nil)), Index: func(x Index) error { read = append(read, x); return nil }}
	if k, err := b.Next(); k != nil || err != nil || !slices.EqualFunc(read, []Index{someIndex, someIndex}, Index.Equal) {
		t.Errorf("%v, %v, %#v", k, err, read)
	}
	record := someIndex.Record()
	for length := range len(record) {
		if _, err := ParseIndex(record[:length]); err == nil {
			t.Errorf("%d of %d bytes pass for a record", length, len(record))
		}
	}
}

func withWords(x Index) Index {
	x.Words, _ = x.Words.With([]lexicon.Pair{{Key: []byte("g"), Value: []byte("sea")}, {Key: []byte("h")}})
	return x
}

func TestOnlyWordsChangeTheFormOfAnIndex(t *testing.T) {
	w := NewPlainWriter(Version)
	w.NativeIndex(someIndex)
	if got := string(w.Take(nil)); got != "\xd2\x02\xff\x00\x03\x06\x06PREFIX\xc0\x01\x00\x06SCHEMA\xc0\x0c\x04TEXT\x01\x01a" {
		t.Errorf("without words: %q", got)
	}
	index, dictionary := withWords(someIndex), withWords(Index{Name: "d"})
	w.NativeIndex(index)
	w.Index(index)
	w.NativeIndex(dictionary)
	var read []Index
	b := Body{Reader: NewBytesReader(w.Take(nil)), Index: func(x Index) error { read = append(read, x); return nil }}
	if k, err := b.Next(); k != nil || err != nil || !slices.EqualFunc(read, []Index{index, index, dictionary}, Index.Equal) || index.Equal(someIndex) {
		t.Errorf("%v, %v, %#v", k, err, read)
	}
}

func FuzzParseIndex(f *testing.F) {
	f.Add(withWords(someIndex).Record())
	f.Add(someIndex.Record())
	f.Fuzz(func(t *testing.T, record []byte) {
		x, err := ParseIndex(record)
		if err != nil {
			return
		}
		if again, err := ParseIndex(x.Record()); err != nil || !again.Equal(x) {
			t.Errorf("%#v comes back as %#v, %v", x, again, err)
		}
	})
}
