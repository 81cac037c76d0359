package server_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// inEveryMode runs a test on a new server in each mode of startInMode.
func inEveryMode(t *testing.T, test func(m *modeServer, mode string)) {
	t.Parallel()
	testkit.Slow(t)
	for _, mode := range []string{"cluster", "site", "backend", "replica"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			addr, writerAddr := startInMode(t, mode)
			test(&modeServer{t: t, addr: addr, client: dial(t, "tcp", addr), writer: dial(t, "tcp", writerAddr), isReplica: addr != writerAddr}, mode)
		})
	}
}

// The listener has all channels, so it would also hear of a site's CRDT metadata, which is stored in hashes.
func TestFieldEventsInEveryMode(t *testing.T) {
	inEveryMode(t, func(m *modeServer, mode string) {
		listener := m.dial()
		testkit.Must(m.t, listener, "PSUBSCRIBE", "*")
		f := func(classes, command string, want ...string) {
			m.t.Helper()
			m.set("notify-keyspace-events", classes)
			m.write(command)
			var got []string
			for range want {
				v, err := listener.Receive(testkit.Patience)
				if err != nil {
					m.t.Fatalf("%s: %v after %q", command, err, got)
				}
				got = append(got, strings.Replace(v.Elems[2].Text()[2:], "@0__", "", 1)+" "+v.Elems[3].Text())
			}
			if !slices.Equal(got, want) {
				m.t.Fatalf("%s: %q, want %q", command, got, want)
			}
		}
		f("hSTIV", "HSET h a 1 bb 2", "subkeyspace:h hset|1:a,2:bb", "subkeyevent:hset 1:h|1:a,2:bb",
			"subkeyspaceitem:h\na hset", "subkeyspaceitem:h\nbb hset", "subkeyspaceevent:hset|h 1:a,2:bb")
		f("hS", "HSETEX h FIELDS 1 c 1 EX 1000", "subkeyspace:h hset|1:c", "subkeyspace:h hexpire|1:c")
		f("hS", "HGETEX h FIELDS 2 a c PERSIST", "subkeyspace:h hpersist|1:c")
		f("hS", "HGETDEL h FIELDS 2 none c", "subkeyspace:h hdel|1:c")
		if !m.isReplica { // a replica gets an HDEL for an expired field
			f("hS", "HPEXPIRE h 20 FIELDS 1 a", "subkeyspace:h hexpire|1:a", "subkeyspace:h hexpired|1:a")
		}
		f("Koc", "SET h v", "keyspace:h overwritten", "keyspace:h type_changed")
	})
}

// LRM evicts keys that are only read, and keeps keys that are changed. With a backend, no key is lost.
func TestLRMInEveryMode(t *testing.T) {
	inEveryMode(t, func(m *modeServer, mode string) {
		const keys, rounds, coldPerRound = 20, 30, 100
		value := strings.Repeat("v", 1000)
		each := func(c *testkit.Conn, n int, command, prefix string, args ...string) {
			testkit.Load(m.t, c, n, func(i int) []string { return append([]string{command, prefix + strconv.Itoa(i)}, args...) })
		}
		left := func(prefix string) (n int64) {
			for i := range keys {
				n += testkit.Must(m.t, m.client, "EXISTS", prefix+strconv.Itoa(i)).Int
			}
			return n
		}
		m.set("maxmemory-policy", "allkeys-lrm")
		if m.isReplica {
			m.set("replica-ignore-maxmemory", "no")
		}
		used, _ := strconv.Atoi(infoField(m.t, m.client, "used_memory"))
		m.set("maxmemory", strconv.Itoa(used+1<<20))
		each(m.writer, keys, "SET", "read", value)
		each(m.writer, keys, "HSET", "changed", "first", value)
		for round := range rounds {
			each(m.client, keys, "GET", "read")
			each(m.writer, keys, "HINCRBY", "changed", "n", "1")
			each(m.writer, coldPerRound, "SET", fmt.Sprint("cold", round, ":"), value)
			m.write()
		}
		for i := range keys {
			expect(m.t, m.client, strconv.Quote(strconv.Itoa(rounds)), "HGET", "changed"+strconv.Itoa(i), "n")
		}
		if mode != "backend" {
			testkit.Eventually(m.t, "most keys that were only read to be evicted", func() bool { return left("read") < keys/2 })
			return
		}
		testkit.Eventually(m.t, "values on disk", func() bool { return infoField(m.t, m.client, "storage_values_on_disk") != "0" })
		expect(m.t, m.client, strconv.Quote(value), "GET", "cold0:0")
		if n, evicted := left("read"), infoField(m.t, m.client, "evicted_keys"); n != keys || evicted != "0" {
			m.t.Errorf("%d keys that were read are left, and %s keys were evicted", n, evicted)
		}
	})
}
