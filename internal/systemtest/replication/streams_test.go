package replication

import (
	"regexp"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

var consumerTimes = regexp.MustCompile(`(?s)(seen|active)-time.*?\d{13}`)

// Idempotent IDs and released entries of Redis 8.8 arrive by its snapshot and its stream, and outlast a promotion and
// a crash. A Redis 7.0 replica of the promoted server gets all entries.
func TestIdempotentStreamsAmongServers(t *testing.T) {
	t.Parallel()
	primary := startRedis8Primary(t)
	systemtest.DoLines(t, primary.c, "XADD s 9000000000000-0 n 0", "XADD s IDMPAUTO till * n 1", "XGROUP CREATE s g 0",
		"XREADGROUP GROUP g ann STREAMS s >", "XNACK s g FATAL IDS 1 9000000000000-1")
	r := startWatchedReplica(t, primary)
	systemtest.DoLines(t, primary.c, "XADD s IDMP till a * n 2", "XADD s IDMP till a * n 2", "XADD s IDMPAUTO kiosk * n 3",
		"XNACK s g SILENT IDS 1 9000000000000-0", "XREADGROUP GROUP g bob COUNT 1 CLAIM 60000 STREAMS s >", "SET done 1")
	await := func(n *node, key string) {
		t.Helper()
		testkit.Eventually(t, n.Addr+" has the key "+key, func() bool { return strings.Contains(n.do(t, "EXISTS", key), "1") })
	}
	state := func(n *node) string {
		t.Helper()
		v, err := n.c.Do("XINFO", "STREAM", "s", "FULL")
		if err != nil || !strings.Contains(v.String(), "nacked-count") {
			t.Fatal(v, err)
		}
		return consumerTimes.ReplaceAllString(v.String(), "")
	}
	if await(r.node, "done"); state(r.node) != state(primary) {
		t.Fatalf("the replica has\n%s\nand its primary\n%s", state(r.node), state(primary))
	}

	r.replies(t, "OK", "REPLICAOF NO ONE")
	old := startNode(t, "redis")
	old.follow(t, r.Addr)
	await(old, "done")
	r.replies(t, "9000000000000-1", "XADD s IDMPAUTO till * n 1")
	r.replies(t, "9000000000000-4", "XADD s IDMP till b * n 4")
	payload := r.do(t, "DUMP", "s")
	for _, n := range []*node{r.node, primary} {
		if got := n.do(t, "RESTORE", "copy", "0", payload); got != "OK" {
			t.Fatalf("RESTORE on %s: %s", n.Addr, got)
		}
		n.replies(t, "9000000000000-4", "XADD copy IDMP till b * n 4")
	}
	systemtest.DoLines(t, r.c, "SAVE", "XADD s IDMP till c * n 5", "XNACK s g FAIL IDS 1 9000000000000-1", "SET again 1")
	await(old, "again")
	old.replies(t, "6", "XLEN s")
	old.replies(t, "5", "XLEN copy")

	before := state(r.node)
	r.flags = r.flags[:len(r.flags)-2] // without the primary
	if r.restart(t, syscall.SIGKILL); state(r.node) != before {
		t.Errorf("after a crash\n%s\nand before\n%s", state(r.node), before)
	}
	r.replies(t, "9000000000000-5", "XADD s IDMP till c * n 5")
}
