//go:build linux

package chaos

import (
	"strings"
	"testing"

	"hyperkv/internal/topology"
)

// The steps are those of "Changing the password" in docs/cluster-runbook.md. The first restarts also upgrade the nodes, so nodes with two
// passwords serve beside nodes of the last release that have one.
func TestOldPasswordIsRefusedAfterRotation(t *testing.T) {
	t.Parallel()
	s := releasedSetup(t)
	s.flags = []string{"--cluster-password", "old"}
	r := startRun(t, s, seedOf(t))
	roll := func(n *node, flags ...string) {
		n.words = append(n.words, flags...) // later flags win
		r.roll(n, serverPath(t), topology.Level)
		r.awaitWrites()
	}
	for _, n := range r.members {
		roll(n, "--cluster-password", "new", "--cluster-password-previous", "old")
	}
	for _, n := range r.members {
		roll(n, "--cluster-password-previous=")
	}
	r.expectLevel(topology.LevelFloor)
	r.finish()

	stranger := r.hosts[len(r.hosts)-1]
	stranger.start()
	r.await("the old password to be refused", func() bool { return strings.Contains(stranger.log(), "different passwords") })
}
