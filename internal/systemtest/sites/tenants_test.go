package sites

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// The tenant's keys keep to its limit, but each one that is deleted or evicted leaves a tombstone for the other site. A cache
// leaves one only for a key that it has sent, so there a third site takes the changes.
func TestTombstonesOfATenantEvictNoNeighbour(t *testing.T) {
	for policy, deletes := range map[string]bool{"allkeys-lru": false, "noeviction": true} {
		t.Run(policy, func(t *testing.T) {
			sites := 3
			if deletes {
				sites = 2
			}
			all := startSites(t, sites, "--max-memory", "64mb", "--eviction-policy", policy, "--database-limits", "db=1 maxmemory=1mb", "--peer-max-lag", "0")
			a := all[0]
			a.fill("neighbour", 1000)
			for _, third := range all[2:] {
				third.do("CRDT.PAUSE 2")
			}
			a.do("CRDT.PAUSE 2", "SELECT 1")
			reply := "OK"
			for i := 0; i < 100_000 && reply == "OK"; i++ {
				key := fmt.Sprint(i, strings.Repeat("k", 4000))
				if reply = testkit.Ask(t, a, "SET", key, "v"); deletes {
					testkit.Must(t, a, "DEL", key)
				}
			}
			if !strings.Contains(reply, "CRDT metadata waits") {
				t.Fatalf("the tenant's last write: %s", reply)
			}
			a.do("SELECT 0", "SET more v")
			testkit.Expect(t, a, "(integer) 1001", "DBSIZE")
			for _, third := range all[2:] {
				third.do("CRDT.RESUME 2")
			}
			a.do("CRDT.RESUME 2", "SELECT 1")
			a.await("OK", "SET", "k", "v")
		})
	}
}
