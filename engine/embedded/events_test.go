package embedded_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

// The expected messages are those of Redis 8.8.
func TestFieldAndOverwriteEvents(t *testing.T) {
	c := newCache(t, "noeviction")
	listener := testkit.ConnectTo(t, "tcp", c.Addr)
	testkit.Must(t, listener, "PSUBSCRIBE", "__*")
	expect := func(cause string, want ...string) {
		t.Helper()
		c.must("PUBLISH", "__end", "")
		var got []string
		for {
			message, err := listener.Receive(time.Minute)
			if err != nil {
				t.Fatal(err)
			}
			channel := message.Elems[2].Text()
			if channel == "__end" {
				break
			}
			got = append(got, strings.Replace(channel[2:], "@0__", "", 1)+" "+message.Elems[3].Text())
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", cause, got, want)
		}
	}
	f := func(classes, command string, want ...string) {
		t.Helper()
		c.must("CONFIG", "SET", "notify-keyspace-events", classes)
		c.must(strings.Split(command, " ")...)
		expect(command, want...)
	}
	f("hKSTIV", "HSET h a 1 bb 2", "keyspace:h hset", "subkeyspace:h hset|1:a,2:bb", "subkeyevent:hset 1:h|1:a,2:bb",
		"subkeyspaceitem:h\na hset", "subkeyspaceitem:h\nbb hset", "subkeyspaceevent:hset|h 1:a,2:bb")
	f("hI", "HSET two\nlines a 1")
	f("S", "HSET h c 1")
	f("AS", "SADD s a")
	f("hS", "HINCRBY h c 1", "subkeyspace:h hincrby|1:c")
	f("hS", "HDEL h none c c", "subkeyspace:h hdel|1:c")
	f("hS", "HSETEX h PX 50 FIELDS 1 d 1", "subkeyspace:h hset|1:d", "subkeyspace:h hexpire|1:d")
	c.PassTime(time.Second)
	expect("expiry", "subkeyspace:h hexpired|1:d")
	f("hS", "HEXPIRE h 100 FIELDS 2 none a", "subkeyspace:h hexpire|1:a")
	f("hS", "HPERSIST h FIELDS 2 a bb", "subkeyspace:h hpersist|1:a")
	f("KAn", "HSETEX gone PXAT 1 FIELDS 1 a 1", "keyspace:gone new", "keyspace:gone hset", "keyspace:gone hdel", "keyspace:gone del")

	f("Koc", "SET k 1")
	f("Koc", "INCR k")
	f("KA", "SET k 1", "keyspace:k set")
	f("KAoc", "SET k 2", "keyspace:k overwritten", "keyspace:k set")
	f("KAoc", "SUNIONSTORE k s", "keyspace:k overwritten", "keyspace:k type_changed", "keyspace:k sunionstore")
	f("Kc", "ZUNIONSTORE k 1 s", "keyspace:k type_changed")
	f("Kc", "SORT s ALPHA STORE k", "keyspace:k type_changed")
	f("KAoc", "RENAME k h", "keyspace:k rename_from", "keyspace:h rename_to", "keyspace:h overwritten", "keyspace:h type_changed")
	f("Koc", "COPY h s REPLACE", "keyspace:s overwritten", "keyspace:s type_changed")
}
