package keyspace

import (
	"strconv"
	"testing"
)

func TestAnEmptiedDatabaseKeepsOnlySmallTables(t *testing.T) {
	var d DB
	defer d.Close()
	fillAndEmpty := func(keys int) (index, deadlines int64) {
		for i := range keys {
			key := []byte(strconv.Itoa(i))
			d.PutBytes(Hash(key), key, []byte("owner"), 1<<40, 0)
		}
		for i := range keys {
			key := []byte(strconv.Itoa(i))
			d.Delete(Hash(key), d.Find(Hash(key), key))
		}
		if d.Bytes() != 0 {
			t.Errorf("%d bytes count after %d keys", d.Bytes(), keys)
		}
		return d.index.arena.FreeBytes(), d.deadlines.arena.FreeBytes()
	}
	for range 3 {
		if index, deadlines := fillAndEmpty(1); index == 0 || deadlines == 0 {
			t.Errorf("one key leaves %d bytes of the index and %d of the deadlines", index, deadlines)
		}
	}
	if index, deadlines := fillAndEmpty(20_000); max(index, deadlines) > 8<<10 {
		t.Errorf("many keys leave %d bytes of the index and %d of the deadlines", index, deadlines)
	}
}
