package keyspace

import (
	"fmt"
	"testing"
)

// However many keys come, all are found, and the index ends about as large as one that has grown.
func TestPresize(t *testing.T) {
	const expected = 30_000
	for _, keys := range []int{0, 1, 500, expected / 3, expected, 2 * expected} {
		grown, presized := New(), New()
		presized.Presize(expected)
		presized.checkAlways()
		segments := presized.index.segments
		for i := range keys {
			key := fmt.Append(nil, "key:", i)
			grown.PutInt(Hash(key), key, int64(i), 0, 0)
			presized.PutInt(Hash(key), key, int64(i), 0, 0)
		}
		if is := presized.index.segments; keys == expected && is > segments*11/10 {
			t.Errorf("%d segments have become %d for the keys that were expected", segments, is)
		}
		presized.Trim()
		presized.checkAlways()
		for i := range keys {
			if key := fmt.Append(nil, "key:", i); !presized.Find(Hash(key), key).Exists() {
				t.Fatalf("%s of %d keys is lost", key, keys)
			}
		}
		if is, usual := presized.index.segments, grown.index.segments; is > 2*usual {
			t.Errorf("%d keys have %d segments, and %d without Presize", keys, is, usual)
		}
		grown.Close()
		presized.Close()
	}
}
