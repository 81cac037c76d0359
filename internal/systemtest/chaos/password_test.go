//go:build linux

package chaos

import (
	"cmp"
	"math/rand/v2"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// The steps are those of "Changing the password" in docs/cluster-runbook.md. The first restarts also upgrade the nodes, so nodes with two
// passwords serve beside the release, which knows one.
func TestOldPasswordIsRefusedAfterRotation(t *testing.T) {
	t.Parallel()
	s := releasedSetup(t)
	s.flags = []string{"--cluster-password", "old"}
	r := startRun(t, s, cmp.Or(*firstSeed, rand.Uint64N(1e9)))
	roll := func(n *node, flags ...string) {
		n.words = append(n.words, flags...) // later flags win
		r.roll(n, serverPath(t), topology.Level)
		r.awaitWrites()
	}
	for i, n := range r.members {
		roll(n, "--cluster-password", "new", "--cluster-password-previous", "old")
		if i == 0 {
			if got := testkit.Ask(t, n.dial(), "CONFIG", "UNSET", "timeout"); !strings.Contains(got, "feature level 3 is required") {
				t.Errorf("CONFIG UNSET beside older nodes: %s", got)
			}
		}
	}
	for _, n := range r.members {
		roll(n, "--cluster-password-previous=")
	}
	r.expectLevel(topology.FirstLevel)
	r.finish()

	stranger := r.hosts[len(r.hosts)-1]
	stranger.start()
	r.await("the old password to be refused", func() bool { return strings.Contains(stranger.log(), "different passwords") })
}
