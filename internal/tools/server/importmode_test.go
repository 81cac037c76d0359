package server_test

import (
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

func TestImportMode(t *testing.T) {
	t.Parallel()
	primary := open(t, testkit.ServerOptions{Shards: 2, Inline: true, Flags: map[string]string{"repl_diskless_sync_delay": "0"}}).Addresses()[0]
	source, other := dial(t, "tcp", primary), dial(t, "tcp", primary)
	expect(t, source, "(error) ERR Server is not in import mode", "CLIENT", "IMPORT-SOURCE", "ON")
	expect(t, source, "OK", "CLIENT", "IMPORT-SOURCE", "OFF")
	expect(t, source, "OK", "CONFIG", "SET", "import-mode", "yes")
	expect(t, source, "(error) ERR syntax error", "CLIENT", "IMPORT-SOURCE", "maybe")
	expect(t, source, "OK", "CLIENT", "IMPORT-SOURCE", "ON")
	testkit.AwaitReply(t, source, "flags=I ", "CLIENT", "INFO")

	// The tool lags behind its server: the TTLs have run out before the writes that follow them arrive.
	for _, key := range []string{"counter", "saved", "overwritten"} {
		expect(t, source, "OK", "SET", key, "1", "PXAT", "5000")
	}
	expect(t, source, "(integer) 2", "HSET", "hash", "a", "1", "b", "1")
	testkit.Must(t, source, "HPEXPIREAT", "hash", "5000", "FIELDS", "1", "a")
	replica := dial(t, "tcp", open(t, testkit.ServerOptions{Shards: 1, Inline: true}).Addresses()[0])
	testkit.Must(t, replica, append([]string{"REPLICAOF"}, strings.Split(primary, ":")...)...)
	testkit.AwaitReply(t, replica, "master_link_status:up", "INFO", "replication")

	expect(t, other, "(nil)", "GET", "counter")
	expect(t, other, "(nil)", "HGET", "hash", "a")
	expect(t, other, "(integer) 4", "DBSIZE")
	expect(t, source, "(integer) 2", "INCR", "counter")
	expect(t, source, "(integer) 0", "TTL", "counter")
	expect(t, source, "1) (integer) 0", "HTTL", "hash", "FIELDS", "1", "a")
	expect(t, source, "(integer) 2", "EXISTS", "counter", "saved")
	expect(t, source, "(integer) 1", "PERSIST", "saved")
	expect(t, source, "(integer) 2", "HINCRBY", "hash", "a", "1")
	testkit.Must(t, source, "HPERSIST", "hash", "FIELDS", "1", "a")
	expect(t, other, "(integer) 1", "INCR", "overwritten")

	expect(t, other, "OK", "CONFIG", "SET", "import-mode", "no")
	expect(t, source, "(nil)", "GET", "counter")
	for _, c := range []*testkit.Conn{other, replica} {
		testkit.AwaitReply(t, c, "1", "GET", "overwritten")
		testkit.AwaitReply(t, c, "(integer) 3", "DBSIZE")
		testkit.AwaitReply(t, c, "1", "GET", "saved")
		testkit.AwaitReply(t, c, "2", "HGET", "hash", "a")
	}
}

func TestImportModeRefusesWritesInsteadOfEvicting(t *testing.T) {
	t.Parallel()
	flags := map[string]string{"import_mode": "yes", "eviction_policy": "allkeys-lru"}
	c := dial(t, "tcp", open(t, testkit.ServerOptions{Shards: 2, Inline: true, Flags: flags}).Addresses()[0])
	testkit.Load(t, c, 100, func(i int) []string { return []string{"SET", strconv.Itoa(i), "value"} })
	expect(t, c, "OK", "CONFIG", "SET", "maxmemory", "1")
	testkit.AwaitReply(t, c, "OOM ", "SET", "0", "value")
	expect(t, c, "(integer) 100", "DBSIZE")
	expect(t, c, "OK", "CONFIG", "SET", "import-mode", "no")
	testkit.AwaitReply(t, c, "(integer) 0", "DBSIZE")
}
