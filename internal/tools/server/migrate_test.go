package server_test

import (
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

// Keys go to a Redis and come back, and from one HyperKV to another, with all that is known of
// them.
func TestMigrate(t *testing.T) {
	words := strings.Fields
	here := open(t, testkit.ServerOptions{Shards: 3, Inline: true})
	there := open(t, testkit.ServerOptions{Shards: 2, Inline: true, Flags: map[string]string{"auth_password": "secret"}})
	a, b := dial(t, "tcp", here.Addresses()[0]), dial(t, "tcp", there.Addresses()[0])
	_, portA, _ := net.SplitHostPort(here.Addresses()[0])
	_, portB, _ := net.SplitHostPort(there.Addresses()[0])
	expect(t, b, "OK", "AUTH", "secret")

	make := func(c *testkit.Conn) {
		t.Helper()
		for _, line := range []string{
			"SET s text PX 1000000", "SET n 42", "RPUSH l 1 2 3", "SADD m a b", "ZADD z 1.5 a", "HSET h f v g w",
			"XADD x 1-1 a b", "XGROUP CREATE x g 0", "XREADGROUP GROUP g me STREAMS x >",
		} {
			if v, err := c.Do(words(line)...); err != nil || v.Err() != nil {
				t.Fatal(line, v, err)
			}
		}
	}
	check := func(c *testkit.Conn) {
		t.Helper()
		expect(t, c, `"text"`, "GET", "s")
		expect(t, c, `"42"`, "GET", "n")
		expect(t, c, "(integer) 3", "LLEN", "l")
		expect(t, c, "(integer) 1", "SISMEMBER", "m", "b")
		expect(t, c, `"1.5"`, "ZSCORE", "z", "a")
		expect(t, c, `"w"`, "HGET", "h", "g")
		if got := ask(t, c, "XPENDING", "x", "g"); !strings.HasPrefix(got, "1) (integer) 1") {
			t.Errorf("pending: %s", got)
		}
		if v, err := c.Do("PTTL", "s"); err != nil || v.Int < 1 || v.Int > 1_000_000 {
			t.Errorf("time to live: %s, %v", v, err)
		}
		expect(t, c, "(integer) -1", "PTTL", "n")
	}
	const all = " KEYS s n l m z h x"

	make(a)
	// Only a HyperKV knows of members that expire.
	expect(t, a, "(integer) 1", "SADD", "m", "c")
	ask(t, a, words("SPEXPIRE m 1000000 MEMBERS 1 a")...)
	ask(t, a, words("HPEXPIRE h 1000000 FIELDS 1 f")...)
	expect(t, a, "(error) ERR Target instance replied with error: NOAUTH Authentication required.",
		strings.Split("MIGRATE 127.0.0.1 "+portB+"  0 60000"+all, " ")...)
	expect(t, a, "(integer) 7", "DBSIZE")
	expect(t, a, "OK", strings.Split("MIGRATE 127.0.0.1 "+portB+"  0 60000 AUTH secret"+all, " ")...)
	expect(t, a, "(integer) 0", "DBSIZE")
	if got := ask(t, a, "INFO", "stats"); !strings.Contains(got, "migrate_cached_sockets:1") {
		t.Error("the connection was not kept")
	}
	check(b)
	for _, line := range []string{"SPTTL m MEMBERS 1 a", "HPTTL h FIELDS 1 f"} {
		v, err := b.Do(words(line)...)
		if err == nil && len(v.Elems) == 1 {
			v = v.Elems[0]
		}
		if err != nil || v.Int < 1 || v.Int > 1_000_000 {
			t.Errorf("%s: %s, %v", line, v, err)
		}
	}
	expect(t, b, "OK", "FLUSHALL")

	r := testkit.StartRedis(t)
	if r == nil {
		t.Skip("redis-server is not installed")
	}
	c := dial(t, r.Network, r.Addr)
	_, portR, _ := net.SplitHostPort(r.Addr)
	make(a)
	expect(t, a, "OK", strings.Split("MIGRATE 127.0.0.1 "+portR+"  2 60000"+all, " ")...)
	expect(t, a, "(integer) 0", "DBSIZE")
	expect(t, c, "OK", "SELECT", "2")
	check(c)
	expect(t, c, "OK", strings.Split("MIGRATE 127.0.0.1 "+portA+"  0 60000"+all, " ")...)
	expect(t, c, "(integer) 0", "DBSIZE")
	check(a)

	// What the other server does not understand stays here.
	expect(t, a, "OK", "FLUSHALL")
	expect(t, a, "(integer) 1", "HSET", "h", "f", "v")
	ask(t, a, words("HPEXPIRE h 1000000 FIELDS 1 f")...)
	if got := ask(t, a, "MIGRATE", "127.0.0.1", portR, "h", "0", "60000"); !strings.HasPrefix(got, "(error) ERR Target instance replied") {
		t.Skipf("this Redis knows fields that expire: %s", got)
	}
	expect(t, a, `"v"`, "HGET", "h", "f")
}

// A server that ends does not wait for one that is silent, and keeps the key.
func TestMigrateEndsWithServer(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	s := open(t, testkit.ServerOptions{Shards: 2, Inline: true})
	a, b := dial(t, "tcp", s.Addresses()[0]), dial(t, "tcp", s.Addresses()[0])
	expect(t, a, "OK", "SET", "k", "1")
	expect(t, a, "(error) IOERR error or timeout writing to target instance", "MIGRATE", "127.0.0.1", strconv.Itoa(testkit.FreePort(t)), "k", "0", "10000")
	_, port, _ := net.SplitHostPort(silent.Addr().String())
	if err := a.Send("MIGRATE", "127.0.0.1", port, "k", "0", "3600000"); err != nil {
		t.Fatal(err)
	}
	if _, err := silent.Accept(); err != nil {
		t.Fatal(err)
	}
	expect(t, b, `"1"`, "GET", "k")
	s.ClosePeers()
	v, err := a.Receive(time.Minute)
	if err != nil || v.Err() == nil || !strings.HasPrefix(v.Err().Error(), "IOERR ") {
		t.Errorf("%s, %v", v, err)
	}
	expect(t, b, `"1"`, "GET", "k")
}
