package group_test

import (
	"strings"
	"testing"
	"time"
)

// Whichever follower gives up on the leader first, the one with the longer log wins as soon as both have.
func TestFailoverWithUnequalLogsTakesOneElection(t *testing.T) {
	for range 30 {
		simulateThree(t, setup{}, func(w *world, a, b, c *machine) {
			words := numbered("w", 20)
			w.countAppends(c)
			w.write(a, words...)
			w.isolate(a)
			began := time.Now()
			w.check(c.status().Last < b.status().Last, "the logs are equal")
			w.check(w.leader(b, c) == b, "the shorter log has won")
			took := time.Since(began)
			w.check(took >= timeout && took <= timeout*5/2+25*latency, "the failover has taken %v of simulated time", took)
			w.agree("first "+strings.Join(words, " "), b, c)
		})
	}
}
