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
