package cluster

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// One hash tag has 60 % of max_memory, and its next leader a quarter of the slots.
func TestChangeOfLeadersCostsARoomyClusterNothing(t *testing.T) {
	const limit, pages, pageBytes = 20 << 20, 96, 130_000
	tell(t, 3, fmt.Sprint("--max-memory ", limit), func(s story) {
		s.lead(a, "")
		write := func(node int, tag string, i int) string {
			conn := s.Dial(t, node)
			defer conn.Close()
			return testkit.Ask(t, conn, "SETRANGE", fmt.Sprint(tag, i), fmt.Sprint(pageBytes), "x")
		}
		for i := range pages {
			write(a, "{b}", i) // in shard 0
		}
		s.lead(b, "0")
		conn := s.Dial(t, b)
		for _, policy := range []string{"allkeys-lru", "volatile-lru", "noeviction"} {
			testkit.Must(t, conn, "CONFIG", "SET", "maxmemory-policy", policy)
			testkit.Expect(t, conn, "OK", "SET", "{b}small", "1")
			for i := range pages {
				testkit.Expect(t, conn, "(integer) 1", "EXISTS", fmt.Sprint("{b}", i))
			}
		}

		// The other leader has less than its share left.
		all := pages
		for ; !strings.Contains(write(a, "{a}", all), "OOM"); all++ {
			if all*pageBytes > limit*21/20 {
				t.Fatalf("%d pages are accepted", all)
			}
		}
		if all*pageBytes < limit*8/10 {
			t.Errorf("only %d pages are accepted", all)
		}
	})
}
