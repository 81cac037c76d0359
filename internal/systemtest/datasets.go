package systemtest

import (
	"net"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// DoLines runs commands that have to succeed, each written as words with spaces between them.
func DoLines(t testing.TB, c *testkit.Conn, lines ...string) {
	t.Helper()
	for _, line := range lines {
		testkit.Must(t, c, strings.Fields(line)...)
	}
}

// Follow makes the server of a connection a replica of the primary at an address.
func Follow(t testing.TB, c *testkit.Conn, primary string) {
	t.Helper()
	host, port, _ := net.SplitHostPort(primary)
	if reply := testkit.Ask(t, c, "REPLICAOF", host, port); reply != "OK" {
		t.Fatalf("REPLICAOF %s %s: %s", host, port, reply)
	}
}

// Info returns a field of INFO, which has to be there.
func Info(t testing.TB, c *testkit.Conn, field string) string {
	t.Helper()
	v, err := c.Do("INFO", "everything")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range strings.Split(v.Text(), "\r\n") {
		if value, ok := strings.CutPrefix(line, field+":"); ok {
			return value
		}
	}
	t.Fatalf("INFO has no %s", field)
	return ""
}

// Digest returns the DEBUG DIGEST of the whole dataset.
func Digest(t testing.TB, c *testkit.Conn) string {
	t.Helper()
	return testkit.Digest(t, c)
}

// WriteRound sets key:0 and the following keys to a value that tells which round of writes it was.
func WriteRound(t testing.TB, c *testkit.Conn, count int, round string) {
	t.Helper()
	testkit.Load(t, c, count, func(i int) []string { return []string{"SET", "key:" + strconv.Itoa(i), round} })
}

// WriteAllTypes gives a server 507 keys of all types, some with a TTL.
func WriteAllTypes(t testing.TB, c *testkit.Conn) {
	t.Helper()
	WriteRound(t, c, 500, "a")
	for _, line := range []string{
		"SET volatile x EX 1000", "RPUSH list a b c", "SADD set a b 1", "HSET hash f v g w", "HEXPIRE hash 1000 FIELDS 1 f",
		"ZADD zset 1 a 2.5 b", "XADD stream 1-1 f v", "XGROUP CREATE stream group 0", "SELECT 3", "SET elsewhere y", "SELECT 0",
	} {
		if v, err := c.Do(strings.Fields(line)...); err != nil || v.Err() != nil {
			t.Fatalf("%s: %v %v", line, v, err)
		}
	}
}

// FillDatabases gives a server large collections of all types in two databases, by commands that Redis 7.0 has.
func FillDatabases(t testing.TB, s *testkit.Server) {
	t.Helper()
	c := testkit.Connect(t, s)
	for _, db := range []string{"0", "7"} {
		testkit.Must(t, c, "SELECT", db)
		for i := range 700 {
			n := strconv.Itoa(i)
			testkit.Must(t, c, "SET", "text:"+n, "value \x00\xff\r\n"+n)
			testkit.Must(t, c, "RPUSH", "list:"+strconv.Itoa(i%3), n, "element "+n)
			testkit.Must(t, c, "SADD", "set:"+strconv.Itoa(i%3), n, "member "+n)
			testkit.Must(t, c, "SADD", "intset", n)
			testkit.Must(t, c, "ZADD", "zset:"+strconv.Itoa(i%3), strconv.Itoa(i)+".5", "member "+n)
			testkit.Must(t, c, "HSET", "hash:"+strconv.Itoa(i%3), "field "+n, n)
			testkit.Must(t, c, "XADD", "stream", "5-"+strconv.Itoa(i+1), "field", n)
		}
		testkit.Must(t, c, "XGROUP", "CREATE", "stream", "group", "0")
		testkit.Must(t, c, "PEXPIREAT", "hash:1", "4000000000000")
		testkit.Must(t, c, "SETEX", "gone soon", "1000", "x")
	}
}
