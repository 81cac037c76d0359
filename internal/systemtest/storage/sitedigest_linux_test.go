package storage

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// A digest covers the members of a collection that has few, however long they are.
func TestDigestReadsLongMembersInParts(t *testing.T) {
	needLMDB(t)
	const members, memberBytes = 200, 256 << 10
	for _, row := range []struct{ name, create, add, touch string }{
		{"list", "", "RPUSH k @", "LINDEX k 0"},
		{"hash", "", "HSET k # @", "HGET k 7"},
		{"set", "", "SADD k @", "SISMEMBER k x"},
		{"sorted set", "", "ZADD k # @", "ZSCORE k x"},
		{"stream", "XGROUP CREATE k g $ MKSTREAM", "XADD k * f @", "XLEN k"},
		{"document", "JSON.SET k $ []", `JSON.ARRAPPEND k $ "@"`, "JSON.ARRLEN k $"},
	} {
		t.Run(row.name, func(t *testing.T) {
			dir := quickDir(t)
			start := func(limit string) process {
				return launch(t, "lmdb", dir, "--site-id", "1", "--site-port", strconv.Itoa(testkit.FreePort(t)), "--max-memory", limit)
			}
			s := start("1gb")
			if row.create != "" {
				s.do(row.create)
			}
			testkit.Load(t, s.Conn, members, func(i int) []string {
				return strings.Fields(strings.NewReplacer("#", strconv.Itoa(i), "@", strings.Repeat(fmt.Sprintf("%07dx", i), memberBytes/8)).Replace(row.add))
			})
			inMemory := s.ask("CRDT.DIGEST")
			s.flushCheckpoint()
			s.Kill()
			s = start("128mb")
			for _, before := range []string{"PING", row.touch} { // as a stub, and then without its leaves
				s.do(before)
				loads, idle, peak := s.fact("storage_loads_total"), anonymousBytes(s.Process), watchProcess(t, s.Process)
				s.expect("CRDT.DIGEST", inMemory)
				s.do("MULTI", "CRDT.DIGEST")
				if got := s.ask("EXEC"); !strings.Contains(got, inMemory) {
					t.Errorf("after %s, the digest in a transaction is %s, want %s", before, got, inMemory)
				}
				if grown := peak() - idle; grown > members*memberBytes/2 || s.fact("storage_loads_total") != loads {
					t.Errorf("after %s, the digests took %d bytes, and loaded %d values", before, grown, s.fact("storage_loads_total")-loads)
				}
			}
		})
	}
}
