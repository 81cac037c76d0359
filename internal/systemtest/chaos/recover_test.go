//go:build linux

package chaos

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

// recoverAt has a node begin a recovery without some others, which are no members from then on.
func (c *cluster) recoverAt(survivor *node, lost ...*node) {
	c.t.Helper()
	c.members = c.others(lost...)
	words := []string{"CLUSTER", "RECOVER", "FORCE", "LOST"}
	for _, n := range lost {
		words = append(words, n.name)
	}
	c.await("the recovery to begin", func() bool { return c.supervise() && c.tell(survivor, words...) == nil })
}

// Once the first nodes are lost, each commit needs all others. So the recovery may lose nothing, though slots are moving, and
// a survivor is killed at some step of it.
func TestRecoveryKilledAtAnyStep(t *testing.T) {
	t.Parallel()
	seed := seedOf(t)
	t.Log("seed", seed)
	size := 3 + 2*int(seed%2)
	r := startRun(t, setup{nodes: size, replicas: size, fsync: "everysec"}, seed)
	nodes := slices.Clone(r.members)
	r.rand.Shuffle(size, func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	survivors, lost := nodes[:size/2], nodes[size/2:]
	r.killAll(lost[1:]...)
	r.awaitWrites()
	_ = r.tell(lost[0], "CLUSTER", "MOVE", "0-4095", "1")
	time.Sleep(time.Duration(r.rand.IntN(200)) * time.Millisecond)
	r.killAll(lost[0])
	r.recoverAt(survivors[0], lost...)
	time.Sleep(time.Duration(r.rand.IntN(900)) * time.Millisecond)
	r.killAll(pick(r.rand, survivors...))
	r.restore()
	for _, n := range lost {
		n.wipe()
		r.members = append(r.members, n)
	}
	r.finish()
}

// The survivor is upgraded after the loss. The lost nodes return as a majority, and raise their epoch before they meet it.
func TestReleasedMajorityReturnsAndStops(t *testing.T) {
	t.Parallel()
	c := startCluster(t, releasedSetup(t))
	survivor, lost := c.hosts[0], c.hosts[1:3]
	set := func(n *node, value string) {
		c.await("a write", func() bool { return c.tell(n, "SET", "key", value) == nil })
	}
	c.killAll(lost[0])
	set(survivor, "before")
	c.killAll(c.members...)
	survivor.use(serverPath(t))
	c.recoverAt(survivor, lost...)
	c.await("the key", func() bool { value, _ := survivor.ask("GET", "key"); return strings.Contains(value, "before") })
	set(survivor, "recovered")

	c.killAll(survivor)
	for _, n := range lost {
		n.start()
		n.mayEnd = true
	}
	set(lost[0], "diverged")
	c.await("a new epoch", func() bool { return c.tell(lost[0], "CLUSTER", "TRANSFER", lost[1].name) == nil })
	survivor.start()
	for _, n := range lost {
		c.await(n.name+" to stop", n.server.ended)
		segments, _ := os.ReadDir(filepath.Join(n.dataDir(), "cluster", "raft"))
		if !strings.Contains(n.log(), "this node was removed") || len(segments) == 0 {
			t.Errorf("node %v has %d files in its Raft log, and has logged:\n%s", n, len(segments), n.log())
		}
		n.start()
		n.mayEnd = true
		c.await(n.name+" to refuse to start again", n.server.ended)
	}
	c.settle()
	if value := testkit.Ask(t, survivor.dial(), "GET", "key"); !strings.Contains(value, "recovered") {
		t.Errorf("the key is %s", value)
	}
}
