package replication

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// A replica has the indexes of its primary and no others. A Redis without search gets all keys.
func TestIndexesGoToReplicas(t *testing.T) {
	t.Parallel()
	primary, replica, redis := startNode(t, "hyperkv3"), startNode(t, "hyperkv2"), startNode(t, "redis")
	indexes := func(n *node) string {
		all := testkit.Ask(t, n.c, "FT._LIST") + testkit.Ask(t, n.c, "FT.DICTDUMP", "early") + testkit.Ask(t, n.c, "FT.SEARCH", "early", "term", "NOCONTENT")
		for _, name := range []string{"early", "late", "alias", "own"} {
			all += "\n" + testkit.Ask(t, n.c, "FT.SEARCH", name, "word", "NOCONTENT")
		}
		return all
	}
	steps := 0
	step := func(want string, lines ...string) {
		t.Helper()
		systemtest.DoLines(t, primary.c, lines...)
		steps++
		primary.do(t, "SET", "step", fmt.Sprint(steps))
		for _, n := range []*node{replica, redis} {
			testkit.Eventually(t, "the step has arrived", func() bool { return n.do(t, "GET", "step") == fmt.Sprint(steps) })
			testkit.Expect(t, n.c, testkit.Ask(t, primary.c, "DBSIZE"), "DBSIZE")
		}
		if got, has := indexes(replica), indexes(primary); got != has || !strings.Contains(has, want) {
			t.Fatalf("after %q the replica has\n%s\nand the primary, where %s is wanted,\n%s", lines, got, want, has)
		}
	}
	systemtest.DoLines(t, primary.c, "HSET a:1 t word", "HSET b:1 t word", "FT.CREATE early PREFIX 1 a: SCHEMA t TEXT", "FT.ALIASADD alias early")
	systemtest.DoLines(t, replica.c, "FT.CREATE own SCHEMA t TEXT", "FT.CREATE early PREFIX 1 b: SCHEMA t TEXT")
	systemtest.DoLines(t, primary.c, "FT.SYNUPDATE early g term unit", "FT.DICTADD early first gone")
	systemtest.DoLines(t, replica.c, "FT.DICTADD early own")
	replica.follow(t, primary.Addr)
	redis.follow(t, primary.Addr)
	step("a:1")
	step(`"second"1) (integer) 1`, "FT.SYNUPDATE alias g word", "FT.DICTADD early second", "FT.DICTDEL early gone")
	step("b:2", "MULTI", "HSET b:2 t word", "FT.CREATE late PREFIX 1 b: SCHEMA t TEXT", "EXEC")
	step("No such index late", "FT.DROPINDEX late DD")
	step("a:2", "EVAL redis.call('FLUSHALL') 0", "HSET a:2 t word")
	step("No such index early", "MULTI", "FLUSHDB", "FT.CREATE late SCHEMA t TEXT", "HSET c t word", "EXEC")
	step("No such index late", "FLUSHALL")
}
