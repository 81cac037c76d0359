package embedded_test

import (
	"slices"
	"strings"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// A few bytes of request cannot make a reply that is longer than there is memory, by naming
// the same data again and again.
func TestRepliesThatRepeat(t *testing.T) {
	testkit.SkipSerial(t)
	kv, err := embedded.Open(map[string]string{"worker_threads": "2"})
	if err != nil {
		t.Fatal(err)
	}
	defer kv.Close()
	if most := kv.Engine().Shards.RepeatedBytesMax; most != 256<<20 {
		t.Errorf("the bound is %d", most)
	}
	kv.Engine().Shards.RepeatedBytesMax = 8 << 20 // which is quicker
	c, err := kv.Client()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	do := func(args ...string) resp.Value {
		t.Helper()
		v, err := c.Do(args...)
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	large := strings.Repeat("x", 256<<10)
	for _, args := range [][]string{
		{"SET", "s", large}, {"HSET", "h", "f", large}, {"ZADD", "z", "1", large}, {"SADD", "m", large},
		{"RPUSH", "l", "s", "s", "s"}, {"XADD", "x", "1-1", "f", large}, {"XGROUP", "CREATE", "x", "g", "0"},
		{"XREADGROUP", "GROUP", "g", "me", "STREAMS", "x", ">"},
	} {
		if v := do(args...); v.Err() != nil {
			t.Fatal(args[:2], v.Err())
		}
	}

	const repeated, unlucky = "ERR the reply would be too long: the same data is in it again and again", "ERR value is out of range"
	f := func(want string, before []string, again []string, after ...string) {
		t.Helper()
		for _, times := range []int{3, 60} {
			v := do(slices.Concat(before, slices.Repeat(again, times), after)...)
			if err := v.Err(); times == 3 && err != nil || times == 60 && (err == nil || err.Error() != want) {
				t.Errorf("%q and %d times %q: %v", before, times, again, err)
			}
		}
	}
	words := strings.Fields
	f(repeated, words("MGET"), words("s"))
	f(repeated, words("HMGET h"), words("f"))
	f(repeated, words("SORT l BY nosort"), words("GET *"))
	f(repeated, words("SORT l BY nosort"), words("GET *"), "STORE", "to")

	// SORT has stored nothing but the three times three that fit.
	if n := do("LLEN", "to").Int; n != 9 {
		t.Errorf("%d elements were stored", n)
	}
	do("DEL", "to")

	for _, args := range [][]string{{"ZRANDMEMBER", "z", "-60"}, {"SRANDMEMBER", "m", "-60"}, {"HRANDFIELD", "h", "-60", "WITHVALUES"},
		{"ZRANDMEMBER", "z", "-9000000000"}} {
		if v := do(args...); v.Err() == nil || v.Err().Error() != unlucky {
			t.Errorf("%q: %v", args, v.Err())
		}
	}
	if v := do("XREAD", "STREAMS", "x", "0"); v.Err() != nil {
		t.Error(v.Err())
	}
	streams := slices.Concat(words("XREAD STREAMS"), slices.Repeat(words("x"), 60), slices.Repeat(words("0"), 60))
	if v := do(streams...); v.Err() == nil || v.Err().Error() != repeated {
		t.Errorf("XREAD: %v", v.Err())
	}

	// What changes something leaves out what it has said already.
	most := 8<<20/len(large) + 1
	streams = slices.Concat(words("XREADGROUP GROUP g me STREAMS"), slices.Repeat(words("x"), 60), slices.Repeat(words("0"), 60))
	if v := do(streams...); v.Err() != nil || len(v.Elems) > 2*most {
		t.Errorf("XREADGROUP: %d streams, %v", len(v.Elems), v.Err())
	}
	if v := do(slices.Concat(words("XCLAIM x g me 0"), slices.Repeat(words("1-1"), 60))...); v.Err() != nil || len(v.Elems) > most {
		t.Errorf("XCLAIM: %d entries, %v", len(v.Elems), v.Err())
	}

	// In a transaction each reply is short, and all of them are one.
	do("MULTI")
	for range 60 {
		do("GET", "s")
	}
	do("INCR", "n")
	v := do("EXEC")
	if first, last := v.Elems[0], v.Elems[59]; len(first.Str) != len(large) || last.Err() == nil || last.Err().Error() != repeated {
		t.Errorf("EXEC: %d bytes first, and at last %v", len(first.Str), last.Err())
	}
	if v.Elems[60].Int != 1 {
		t.Errorf("EXEC left out a change: %s", v.Elems[60])
	}

	docs := slices.Concat(words("COMMAND DOCS"), slices.Repeat(words("set"), 10_000))
	if v := do(docs...); v.Err() == nil || v.Err().Error() != repeated {
		t.Errorf("COMMAND DOCS: %v", v.Err())
	}
}
