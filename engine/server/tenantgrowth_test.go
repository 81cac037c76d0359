package server_test

import (
	"strconv"
	"strings"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
)

func TestNewNamesKeepToTheQuota(t *testing.T) {
	name := "#" + strings.Repeat(kilobyte, 20)
	for _, line := range []string{
		"XREADGROUP GROUP g " + name + " STREAMS x >", "XCLAIM x g " + name + " 0 1-0", "XAUTOCLAIM x g " + name + " 0 0",
		"RENAME k# " + name, "RENAMENX k# " + name, "SMOVE s " + name + " #",
	} {
		_, _, shop := serveTenant(t)
		shop.expect("XGROUP CREATE x g 0 MKSTREAM", "OK")
		shop.untilOOM(100, "SET k# v")
		shop.untilOOM(100, "SADD s #")
		if n := shop.untilOOM(100, line); n < 10 || n > 56 {
			t.Errorf("%.12s has stored %d names of 20 kB", line, n)
		}
	}
}

func TestPendingEntriesKeepToTheQuota(t *testing.T) {
	var ids strings.Builder
	for i := range 2000 {
		ids.WriteString(" 1-" + strconv.Itoa(i))
	}
	for _, line := range []string{
		"XREADGROUP GROUP g# c STREAMS x >", "XCLAIM x g# c 0" + ids.String() + " FORCE JUSTID", "XNACK x g# FAIL IDS 2000" + ids.String() + " FORCE",
	} {
		s, _, shop := serveTenant(t)
		testkit.Must(t, shop, "EVAL", "for i = 0, 1999 do redis.call('xadd', 'x', '1-'..i, 'f', 'v') end", "0")
		shop.untilOOM(100, "XGROUP CREATE x g# 0")
		shop.untilOOM(100, "XGROUP CREATECONSUMER x g# c")
		if n := shop.untilOOM(100, line); n == 0 || n == 100 || s.Tenants()[0].MemoryBytes > 2<<20 {
			t.Errorf("%.10s has filled %d groups: %+v", line, n, s.Tenants()[0])
		}
	}
}

func TestDeadlinesOfMembersKeepToTheQuota(t *testing.T) {
	var members, pairs string
	for i := range 120 {
		members, pairs = members+" "+strconv.Itoa(i), pairs+" "+strconv.Itoa(i)+" 1"
	}
	for line, add := range map[string]string{
		"SEXPIRE k# 9999 MEMBERS 120": "SADD k#" + members, "SPEXPIREAT k# 9999999999999 MEMBERS 120": "SADD k#" + members,
		"HEXPIRE k# 9999 FIELDS 120": "HSET k#" + pairs, "HGETEX k# EX 9999 FIELDS 120": "HSET k#" + pairs,
	} {
		s, _, shop := serveTenant(t)
		keys := shop.untilOOM(10000, add)
		if n := shop.untilOOM(keys, line+members); n == 0 || n == keys || s.Tenants()[0].MemoryBytes > 1600<<10 {
			t.Errorf("%s has changed %d of %d keys: %+v", line, n, keys, s.Tenants()[0])
		}
		if shop.untilOOM(1, line+members) == 0 || shop.untilOOM(keys, "EXPIRE k# 9999") != keys {
			t.Errorf("%s: a TTL is refused that takes no more room, or is a key's", line)
		}
	}
}

// A reply of all entries would cost the tenant its connection, and leave them pending.
func TestReadOfAWholeStreamComesInParts(t *testing.T) {
	const entries = 120_000
	_, _, shop := serveTenant(t)
	for from := 0; from < entries; from += 5000 { // under the race detector, one script could outlast the client's patience
		testkit.Must(t, shop, "EVAL", "for i = ARGV[1] + 1, ARGV[1] + 5000 do redis.call('xadd', 'x', '1-'..i, string.rep('f', 50), 1) end", "0", strconv.Itoa(from))
	}
	shop.expect("XGROUP CREATE x g 0", "OK")
	read := func(words string) int {
		v := testkit.Must(t, shop, strings.Fields("XREADGROUP GROUP g c "+words)...)
		if v.Null {
			return 0
		}
		return len(v.Elems[0].Elems[1].Elems)
	}
	first := read("STREAMS x >")
	if pending := testkit.Must(t, shop, "XPENDING", "x", "g").Elems[0].Int; first == 0 || first > entries/2 || pending != int64(first) {
		t.Fatalf("%d entries were delivered, and %d are pending", first, pending)
	}
	all := first + read("STREAMS x >")
	for _, again := range []string{"STREAMS x 0", "NOACK CLAIM 0 STREAMS x >"} {
		if n := read(again); n == 0 || n >= all {
			t.Errorf("%s has delivered %d of %d entries", again, n, all)
		}
	}
	for n := 1; n > 0; all += n {
		n = read("NOACK STREAMS x >")
	}
	if all != entries {
		t.Errorf("%d entries were delivered", all)
	}
}

func TestAFullTenantDrainsItsStream(t *testing.T) {
	_, _, shop := serveTenant(t)
	shop.expect("XGROUP CREATE x g 0 MKSTREAM", "OK")
	shop.untilOOM(2000, "XADD x 1-# f "+kilobyte)
	shop.expect("XREADGROUP GROUP g newcomer COUNT 1 STREAMS x >", "1-0")
	shop.expect("XACK x g 1-0", "1")
	shop.expect("RENAME x longer", "OK")
}

func TestWritesGoOnWhileAnInheritedExcessIsEvicted(t *testing.T) {
	for _, cause := range [][]string{{"CONFIG", "SET", "database-limits", "db=1,2 maxmemory=256kb"}, {"SWAPDB", "1", "2"}} {
		s := familykit.Serve(t, map[string]string{
			"worker_threads": "2", "eviction_policy": "allkeys-lru", "enable_debug_command": "yes", "database_limits": "db=2 maxmemory=256kb",
		}, embedded.Families()...)
		c := dial(t, s, "SELECT 1", "DEBUG POPULATE 50000", "MULTI") // nothing is evicted inside the transaction
		testkit.Must(t, c, cause...)
		for _, line := range []string{"SET k v", "SELECT 2", "SET k v"} {
			c.expect(line, "QUEUED")
		}
		if got := c.ask("EXEC"); strings.Contains(got, "OOM") {
			t.Errorf("after %s: %s", cause[0], got)
		}
		testkit.Eventually(t, "the excess is evicted", func() bool { return s.Tenants()[0].MemoryBytes <= 256<<10 })
	}
}
