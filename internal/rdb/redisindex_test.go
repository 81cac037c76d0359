package rdb

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// redisRecord writes an auxiliary record of Redis' search module, and a key behind it.
func redisRecord(version int, items ...any) []byte {
	return moduleRecord(redisIndexModule, version, append([]any{redisBeforeKeys}, items...)...)
}

func moduleRecord(module string, version int, items ...any) []byte {
	w := NewPlainWriter(Version)
	id, _ := (&ModuleType{Name: module}).id()
	w.Byte(opModuleAux)
	w.Length(id | uint64(version))
	m := ModuleWriter{w}
	for _, item := range items {
		switch item := item.(type) {
		case int:
			m.Signed(int64(item))
		case float64:
			m.Double(item)
		case string:
			m.Text([]byte(item))
		}
	}
	m.End()
	w.Byte(byte(TypeString))
	w.Text([]byte("key"))
	return w.Take(nil)
}

// readRedisRecord returns a line for each index and each note, and fails unless the key follows.
func readRedisRecord(t *testing.T, record []byte) string {
	t.Helper()
	var lines []string
	b := Body{Reader: NewBytesReader(record), PassedOver: func(what string) { lines = append(lines, what) }, Index: func(x Index) error {
		lines = append(lines, strings.Join(slices.Concat([]string{x.Name}, x.Args, x.Aliases), " "))
		for _, group := range x.Words.Groups() {
			lines = append(lines, fmt.Sprintf("%q", group))
		}
		return nil
	}}
	if k, err := b.Next(); err != nil || k == nil || string(k.Name) != "key" {
		t.Fatalf("behind the record: %v, %v", k, err)
	}
	return strings.Join(lines, "\n")
}

const redisUsualFlags = 0x73

var newestRedisIndex = []any{
	1, "books\x00", redisUsualFlags&^redisHasHighlights | redisHasStopWords | redisHasSynonyms, 3,
	"title\x00", 1, "$.title\x00", redisText, 0x23, 0, 0, 2.5,
	"tags\x00", 0, redisTag, 0x200, -1, 1, "\x00",
	"v\x00", 0, redisVector, 0, -1, 6, redisTiered, redisHNSW, 0, 3, 3, 2, 0, 32, 100, 20, 0.5, 1,
	"JSON\x00", 1, "book:\x00", 1, "@a\x00", 0, 0, 0, 1.0, 9, 0,
	1, "the", 1, "sea\x00", 1, "1\x00", 0, 1, "shelf\x00",
}

func TestRedisIndexes(t *testing.T) {
	f := func(want string, version int, items ...any) {
		t.Helper()
		if got := readRedisRecord(t, redisRecord(version, items...)); got != want {
			t.Errorf("version %d:\n%s\nwant\n%s", version, got, want)
		}
	}
	f("books ON JSON PREFIX 1 book: FILTER @a LANGUAGE german STOPWORDS 1 the NOHL SCHEMA "+
		"$.title AS title TEXT WEIGHT 2.5 NOSTEM SORTABLE UNF tags AS tags TAG CASESENSITIVE INDEXMISSING "+
		"v AS v VECTOR HNSW 14 TYPE FLOAT16 DIM 3 DISTANCE_METRIC COSINE M 32 EF_CONSTRUCTION 100 EF_RUNTIME 20 EPSILON 0.5 shelf\n"+`["1" "sea"]`, 27, newestRedisIndex...)
	f("old ON HASH SCHEMA n AS n NUMERIC", 17, 1, "old\x00", redisUsualFlags, 1, "n\x00", redisNumeric, 0, -1, "HASH\x00", 0, 0, 0, 0, 0, 1.0, 0, 0, 0)
	f("flat ON HASH TEMPORARY 5 SCHEMA v AS v VECTOR FLAT 6 TYPE FLOAT64 DIM 2 DISTANCE_METRIC IP", 24, 1, "flat\x00", redisUsualFlags|redisIsTemporary, 1,
		"v\x00", 0, redisVector, 0, -1, 16, redisFlat, 1, 2, 1, 0, 1024, 1024, "HASH\x00", 0, 0, 0, 0, 0, 1.0, 0, 0, 5000, 0)
	f("the definitions of search indexes, whose format has the unknown version 28", 28, newestRedisIndex...)

	// A record that ends early, or has another item anywhere, costs its indexes and no key.
	for at := 2; at < len(newestRedisIndex); at++ {
		const lost = `the search index "books" and the 0 behind it, since its definition cannot be read`
		f(lost, 27, newestRedisIndex[:at]...)
		changed := slices.Clone(newestRedisIndex)
		if _, isText := changed[at].(string); isText {
			changed[at] = 0
		} else {
			changed[at] = "text"
		}
		f(lost, 27, changed...)
	}
}

var redisDictionaries = []any{2, 2, "empty\x00", 0, "slang\x00", 1, "Toque\x00", 1.0}

func TestRedisDictionaries(t *testing.T) {
	f := func(want string, items ...any) {
		t.Helper()
		if got := readRedisRecord(t, moduleRecord(redisDictionaryModule, 1, items...)); got != want {
			t.Errorf("%v:\n%s\nwant\n%s", items, got, want)
		}
	}
	f("", redisBeforeKeys)
	f("slang\n"+`["Toque" ""]`, redisDictionaries...)
	for at := range redisDictionaries {
		f("dictionaries for spelling that cannot be read", redisDictionaries[:at]...)
	}
}

func FuzzRedisIndexes(f *testing.F) {
	f.Add(moduleRecord(redisDictionaryModule, 1, redisDictionaries...))
	f.Add(redisRecord(27, newestRedisIndex...))
	f.Fuzz(func(t *testing.T, record []byte) {
		reading, skipping := Body{Reader: NewBytesReader(record), Index: func(Index) error { return nil }}, Body{Reader: NewBytesReader(record)}
		_, err := reading.Next()
		if _, other := skipping.Next(); (err == nil) != (other == nil) || err == nil && reading.Offset() != skipping.Offset() {
			t.Errorf("reading ends at %d with %v, and skipping at %d with %v", reading.Offset(), err, skipping.Offset(), other)
		}
	})
}
