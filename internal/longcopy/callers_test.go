package longcopy_test

import (
	"bytes"
	"testing"

	"hyperkv/internal/effect"
	"hyperkv/internal/longcopy"
	"hyperkv/internal/rdb"
	"hyperkv/resp"
	"hyperkv/shard/keyspace"
)

// One copy that does not yield is enough to cost a leader its leadership, so each step on the way of a value is counted.
func TestEachStepOfAValueYields(t *testing.T) {
	const chunks = 8
	value, key := bytes.Repeat([]byte("v"), chunks*longcopy.ChunkBytes), []byte("k")
	f := func(step string, least int, work func()) {
		t.Helper()
		if got := longcopy.CountYields(work); got < least {
			t.Errorf("%s yields %d times, want at least %d", step, got, least)
		}
	}
	var request []byte
	f("forwarding", chunks, func() { request = resp.AppendCommand(nil, []byte("SET"), key, value) })
	f("receiving", chunks/4-1, func() { // only the first quarter is copied twice
		for c := new(resp.Collector); !c.Complete(); {
			n, err := c.Take(request[:min(len(request), 64<<10)], nil)
			if err != nil {
				t.Fatal(err)
			}
			request = request[n:]
		}
	})
	db := keyspace.New()
	defer db.Close()
	f("storing", chunks, func() { db.PutBytes(1, key, value, 0, 0) })
	f("overwriting", chunks, func() { db.PutBytes(1, key, value, 0, 0) })
	f("padding", chunks-1, func() { db.Resize(1, db.Find(1, key), 2*len(value)) })
	f("the effect", chunks, func() { new(effect.Builder).Append(0, [][]byte{value}) })
	f("the parcel", chunks, func() { effect.Append(nil, 0, value, key) })
	f("the payload", chunks, func() { rdb.NewPlainWriter(rdb.Version).Text(value) })
	f("the payload of a collection", chunks, func() {
		w := rdb.NewPlainWriter(rdb.Version)
		for range len(value) / 8 {
			w.Double(1)
		}
	})
	var reply resp.Writer
	f("the reply", chunks, func() { reply.Bulk(value) })
	f("the next reply", 2*chunks, func() { reply.Bulk(value) })
}
