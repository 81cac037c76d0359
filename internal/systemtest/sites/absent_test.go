package sites

import (
	"fmt"
	"testing"

	"hyperkv/internal/testkit"
)

// Site 2 is the smaller part of two sites, which no length of silence lets collect without the other.
func TestTombstonesForAnAbsentSiteLeaveRoomForWrites(t *testing.T) {
	for present := range 2 {
		t.Run(fmt.Sprint("site ", present+1), func(t *testing.T) {
			const limit = 8 << 20
			all := startSites(t, 2, "--max-memory", fmt.Sprint(limit))
			s, absent := all[present], all[1-present]
			s.do("SET stays v", "SET goes v")
			agree(all...)
			absent.kill()
			s.do("DEL goes")
			for round := 0; s.fact("crdt", "crdt_ledger_bytes") < limit*5/8 && round < 200; round++ {
				testkit.Load(t, s.Conn, 2000, func(i int) []string {
					return append([]string{[]string{"SET", "DEL"}[i%2], fmt.Sprintf("job:%d:%032d", round, i/2)}, "v")
				})
			}
			testkit.Eventually(t, "the collection", func() bool { return s.fact("crdt", "crdt_ledger_bytes") < limit/8 })
			absent.start()
			agree(all...)
			testkit.Expect(t, absent, `1) "stays"`, "KEYS", "*")
		})
	}
}
