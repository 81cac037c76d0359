package group_test

import (
	"testing"
	"time"

	"hyperkv/cluster/group"
)

func TestFollowersApplyAnAnnouncedCommitBeforeTheNextHeartbeat(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, c *machine) {
		w.follow(func(_, to *machine, _ group.Request) (f fate) {
			if to == c { // which is not in the majority, and lacks the entry when that is committed
				f.delay = 3 * latency
			}
			return f
		})
		for _, word := range numbered("w", 20) {
			w.write(a, word)
			began, index := time.Now(), a.status().Committed
			a.replica().AnnounceCommit()
			w.must(b.replica().AwaitApplied(w.t.Context(), index))
			w.must(c.replica().AwaitApplied(w.t.Context(), index))
			w.check(time.Since(began) <= 15*latency, "the followers have applied %s after %v of simulated time", word, time.Since(began))
		}
	})
}
