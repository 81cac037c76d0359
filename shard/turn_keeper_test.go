package shard

import (
	"sync/atomic"
	"testing"

	"hyperkv/internal/testkit"
)

// Each job posts the next, as two clients or two peers do between them, so the mailbox is never empty.
func TestKeeperWithAnEndlessMailboxStillExpiresAndReviews(t *testing.T) {
	for name, post := range map[string]func(*Shard, *Node, Job){"long jobs": (*Shard).PostLong, "short jobs": (*Shard).Post} {
		t.Run(name, func(t *testing.T) {
			s := newTester(t, 1, true, Hooks{})
			var hasEnded atomic.Bool
			defer hasEnded.Store(true)
			job, hasWritten := new(longJob), false
			job.run = func(sh *Shard) {
				if !hasWritten {
					s.execute(sh.Call(), 0, func(c *Call) error {
						c.DB.Set([]byte("stays"), make([]byte, 1<<20), 0)
						c.DB.Set([]byte("expires"), []byte("v"), start+1)
						return c.Reply.OK()
					})
					s.clock.Set(start + 1000)
					hasWritten = true
				}
				if !hasEnded.Load() {
					post(sh, &job.Node, job)
				}
			}
			s.Shards[0].PostLong(&job.Node, job)
			testkit.Eventually(t, "the accounts", func() bool { return s.Balances().Sum() >= 1<<20 })
			testkit.Eventually(t, "expiry", func() bool { return s.stats().Expired == 1 })
		})
	}
}
