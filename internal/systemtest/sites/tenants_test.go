package sites

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// The tenant's keys keep to its limit, but each one that is deleted or evicted leaves a tombstone for the other site.
func TestTombstonesOfATenantEvictNoNeighbour(t *testing.T) {
	for policy, deletes := range map[string]bool{"allkeys-lru": false, "noeviction": true} {
		t.Run(policy, func(t *testing.T) {
			all := startSites(t, 2, "--max-memory", "64mb", "--eviction-policy", policy, "--database-limits", "db=1 maxmemory=1mb")
			a := all[0]
			a.fill("neighbour", 1000)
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
			a.do("CRDT.RESUME 2", "SELECT 1")
			a.await("OK", "SET", "k", "v")
		})
	}
}
