package keys_test

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/internal/commands/hashes"
	"hyperkv/engine/internal/commands/keys"
	"hyperkv/engine/internal/commands/lists"
	"hyperkv/engine/internal/commands/sets"
	"hyperkv/engine/internal/commands/streams"
	"hyperkv/engine/internal/commands/zsets"
	"hyperkv/internal/familykit"
	"hyperkv/internal/rdb"
	"hyperkv/internal/testkit"
)

// A payload that turns out to be wrong after thousands of members leaves the key as it is.
func TestRestoreRefusesLateErrors(t *testing.T) {
	h := familykit.NewHandlers(t, familykit.Options{}, keys.Family, hashes.Family, lists.Family, sets.Family, zsets.Family)
	c := h.Client(t)
	const n = 5000
	f := func(name string, write func(w *rdb.Writer, member func(i int) []byte)) {
		t.Helper()
		payload := func(last int) string {
			w := rdb.NewWriter(nil, rdb.Version)
			write(w, func(i int) []byte {
				if i == n-1 {
					i = last
				}
				return fmt.Appendf(nil, "member:%d", i)
			})
			return string(w.Payload())
		}
		c.Must("DEL", "k")
		c.Must("RPUSH", "k", "old")
		if v, err := c.Do("RESTORE", "k", "0", payload(17), "REPLACE"); err != nil || v.Text() != "ERR Bad data format" {
			t.Errorf("%s with a member twice: %v, %v", name, v, err)
		}
		if got := c.Must("LINDEX", "k", "0").Text(); got != "old" {
			t.Errorf("%s: the key has become %q", name, got)
		}
		c.Must("RESTORE", "k", "0", payload(n), "REPLACE")
	}
	f("a set", func(w *rdb.Writer, member func(i int) []byte) {
		w.Type(rdb.TypeSet)
		w.Length(n)
		for i := range n {
			w.Text(member(i))
		}
	})
	f("a hash", func(w *rdb.Writer, member func(i int) []byte) {
		w.Type(rdb.TypeHash)
		w.Length(n)
		for i := range n {
			w.Text(member(i))
			w.Text([]byte("value"))
		}
	})
	f("a sorted set", func(w *rdb.Writer, member func(i int) []byte) {
		w.Type(rdb.TypeZSet2)
		w.Length(n)
		for i := range n {
			w.Text(member(i))
			w.Double(float64(i))
		}
	})
}

// What DUMP says of a large value makes the same value again, which says the same.
func TestLargeValuesComeBack(t *testing.T) {
	testkit.SkipSerial(t)
	h := familykit.NewHandlers(t, familykit.Options{},
		[]engine.Family{keys.Family, hashes.Family, lists.Family, sets.Family, zsets.Family, streams.Family}...)
	c := h.Client(t)
	for _, n := range []int{3, 700, 20_000} {
		for i := range n {
			text, number := fmt.Sprintf("text:%d", i*7919), fmt.Sprint(i*7919-n*4000)
			c.Must("RPUSH", "texts", text)
			c.Must("RPUSH", "even", fmt.Sprintf("text:%08d", i))
			c.Must("LPUSH", "numbers", number)
			c.Must("RPUSH", "mixed", []string{text, number, strings.Repeat(text, i%300)}[i%3])
			c.Must("SADD", "set", text, number)
			c.Must("SADD", "integers", number)
			c.Must("HSET", "hash", text, number, number, text)
			c.Must("ZADD", "zset", fmt.Sprint(i%100), text)
			c.Must("XADD", "stream", fmt.Sprintf("%d-%d", 1+i/3, i%3), "field", text, "number", number)
		}
		for _, key := range []string{"texts", "even", "numbers", "mixed", "set", "integers", "hash", "zset", "stream"} {
			payload := c.Must("DUMP", key).Text()
			c.Must("RESTORE", "copy", "0", payload, "REPLACE")
			if again := c.Must("DUMP", "copy").Text(); again != payload {
				t.Errorf("%s of %d comes back as another value", key, n)
			}
			if was, is := c.Must("OBJECT", "ENCODING", key).Text(), c.Must("OBJECT", "ENCODING", "copy").Text(); was != is {
				t.Errorf("%s of %d comes back as %s, it was %s", key, n, is, was)
			}
			c.Must("DEL", key)
		}
	}
}
