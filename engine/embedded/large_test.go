package embedded_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/engine/embedded"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// The memory of a large command is used for the next one: whoever keeps an argument has its own.
func TestLargeArgumentsAreKept(t *testing.T) {
	server := familykit.Serve(t, map[string]string{"worker_threads": "2", "slowlog_log_slower_than": "0"}, embedded.Families()...)
	c, other := server.Dial(t), server.Dial(t)
	long := func(letter string) string { return strings.Repeat(letter, 1_200_000) }
	do := func(c testkit.Client, args ...string) resp.Value {
		t.Helper()
		reply, err := c.Do(args...)
		if err != nil || reply.Err() != nil {
			t.Fatalf("%s: %.100q, %v", args[0], reply.Text(), err)
		}
		return reply
	}
	overwrite := func() { do(c, "ECHO", long("!")) }
	f := func(read string, want string, store ...string) {
		t.Helper()
		do(c, store...)
		overwrite()
		reply := do(c, strings.Fields(read)...)
		for len(reply.Elems) > 0 {
			reply = reply.Elems[len(reply.Elems)-1]
		}
		if have := reply.Text(); have != want {
			t.Errorf("%s keeps %.20q of %d bytes, want %.20q of %d", store[0], have, len(have), want, len(want))
		}
	}
	f("GET string", long("a"), "SET", "string", long("a"))
	f("GET string", long("a")+long("b"), "APPEND", "string", long("b"))
	f("LRANGE list 0 -1", long("c"), "RPUSH", "list", "first", long("c"))
	f("HGETALL hash", long("d"), "HSET", "hash", "field", long("d"))
	f("HKEYS names", long("e"), "HSET", "names", long("e"), "value")
	f("SMEMBERS set", long("f"), "SADD", "set", long("f"))
	f("ZRANGE zset 0 -1", long("g"), "ZADD", "zset", "1", long("g"))
	f("XRANGE stream - +", long("h"), "XADD", "stream", "*", "field", long("h"))
	f("KEYS i*", long("i"), "SET", long("i"), "value")
	f("CLIENT GETNAME", long("j"), "CLIENT", "SETNAME", long("j"))

	do(c, "SLOWLOG", "RESET")
	do(c, "SET", "string", long("k"))
	overwrite()
	for _, entry := range do(c, "SLOWLOG", "GET", "-1").Elems {
		args := entry.Elems[3].Elems
		if args[0].Text() == "SET" && args[2].Text() != long("k")[:128]+"... (1199872 more bytes)" {
			t.Errorf("the slow log has %.200q", args[2].Text())
		}
	}

	do(c, "MULTI")
	do(c, "SET", "string", long("l"))
	do(c, "SET", "another", long("!"))
	do(c, "EXEC")
	if have := do(c, "GET", "string").Text(); have != long("l") {
		t.Errorf("MULTI keeps %.20q", have)
	}

	do(c, "WATCH", long("m"))
	overwrite()
	do(other, "SET", long("m"), "changed")
	do(c, "MULTI")
	if reply := do(c, "EXEC"); !reply.Null {
		t.Errorf("EXEC after a change of a watched key: %.100q", reply.Text())
	}

	c.Send("BLPOP", long("n"), "0")
	for !strings.Contains(do(other, "INFO", "clients").Text(), "blocked_clients:1") {
		time.Sleep(time.Millisecond)
	}
	do(other, "RPUSH", long("n"), "element")
	if reply, err := c.Receive(testkit.Patience); err != nil || len(reply.Elems) != 2 || reply.Elems[0].Text() != long("n") {
		t.Errorf("BLPOP answers %.100q, %v", reply.Text(), err)
	}
}

// HSET brings its fields near in groups, also while the hash grows under it.
func TestManyFieldsAtOnce(t *testing.T) {
	testkit.SkipSerial(t)
	c := familykit.Serve(t, nil, embedded.Families()...).Dial(t)
	f := func(want string, args ...string) {
		t.Helper()
		if reply, err := c.Do(args...); err != nil || reply.Text() != want {
			t.Errorf("%s: %.100q, %v, want %q", args[0], reply.Text(), err, want)
		}
	}
	pairs := func(from, to int, value string) []string {
		args := []string{"HSET", "hash"}
		for i := from; i < to; i++ {
			args = append(args, "field "+strconv.Itoa(i), value+strconv.Itoa(i))
		}
		return args
	}
	f("5000", pairs(0, 5000, "a")...)
	f("2000", pairs(2000, 7000, "a longer value ")...)
	f("7000", "HLEN", "hash")
	for i := range 7000 {
		want := "a" + strconv.Itoa(i)
		if i >= 2000 {
			want = "a longer value " + strconv.Itoa(i)
		}
		f(want, "HGET", "hash", "field "+strconv.Itoa(i))
	}
}
