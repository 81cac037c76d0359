package streams_test

import (
	"fmt"
	"net"
	"testing"

	"hyperkv/engine/internal/commands/streams"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
	"hyperkv/shard"
)

// Each run of XREAD or XREADGROUP is a keyspace hit, so hits count the commands that a change has run again.
func TestChangeRunsOnlyReadersThatItServes(t *testing.T) {
	for _, many := range []int64{2, 20, 200} {
		t.Run(fmt.Sprint(many), func(t *testing.T) {
			s := familykit.Serve(t, map[string]string{"worker_threads": "2"}, streams.Family)
			c := s.Dial(t)
			testkit.Must(t, c, "XADD", "s", "1-1", "n", "1")
			testkit.Must(t, c, "XGROUP", "CREATE", "s", "one", "$")
			testkit.Must(t, c, "XGROUP", "CREATE", "s", "two", "$")
			for i := range many {
				for _, command := range []string{
					fmt.Sprintf("XREADGROUP GROUP one c%d BLOCK 0 STREAMS s >", i),
					fmt.Sprintf("XREADGROUP GROUP two c%d BLOCK 0 STREAMS s >", i),
					"XREAD BLOCK 0 STREAMS s 3-0",
				} {
					conn, err := net.Dial("tcp", s.Addr)
					if err != nil {
						t.Fatal(err)
					}
					t.Cleanup(func() { conn.Close() })
					fmt.Fprint(conn, command, "\r\n")
				}
			}
			hits := func(blocked int64) uint64 {
				testkit.Eventually(t, fmt.Sprint(blocked, " clients are blocked"), func() bool { return s.BlockedCount() == blocked })
				var sum shard.Stats
				for _, sh := range s.Shards.Shards {
					sh.Do(sh.Publish)
					sh.Stats(&sum)
				}
				return sum.Hits
			}
			before := hits(3 * many)
			testkit.Must(t, c, "XADD", "s", "2-1", "n", "2")
			// Of each group one consumer is served and one finds nothing; so does one XREAD.
			if ran := hits(3*many-2) - before; ran != 5 {
				t.Errorf("XADD has run %d commands", ran)
			}
			testkit.Must(t, c, "XADD", "s", "3-1", "n", "3")
			hits(2*many - 4)
			testkit.Must(t, c, "XGROUP", "DESTROY", "s", "one")
			hits(many - 2)
		})
	}
}
