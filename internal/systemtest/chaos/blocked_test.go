//go:build linux

package chaos

import (
	"fmt"
	"strings"
	"sync"
	"time"
)

// A workQueue is a list from which clients take jobs with BLPOP, so that blocked commands meet the faults of a run. Safe for
// concurrent use.
type workQueue struct {
	mu     sync.Mutex
	pushed map[string]outcome // by job
	popped []string
	// unknownPops counts the BLPOPs without a reply. Each may have taken a job.
	unknownPops int
}

var queueKey = tags[0] + "queue"

// startQueue employs a producer and two consumers, of which one follows MOVED.
func (r *run) startQueue() {
	defer func(clients int) { r.clients = clients }(r.clients) // these clients are in no history, and need no IDs of their own
	q := &r.queue
	q.pushed = map[string]outcome{}
	r.employ(r.newClient(), 4**pace, q.push)
	plain, aware := r.newClient(), r.newClient()
	aware.greeting, aware.leaders = []string{"CLUSTER", "SLOTS"}, map[int]string{}
	for _, c := range []*client{plain, aware} {
		c.patience = 2 * time.Second
		r.employ(c, *pace, q.pop)
	}
}

func (q *workQueue) push(c *client) {
	job := c.unique()
	r := c.send([]string{"RPUSH", queueKey, job})[0]
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pushed[job] = r.outcome
}

func (q *workQueue) pop(c *client) {
	c.route(queueKey)
	r := c.send([]string{"BLPOP", queueKey, "0.5"})[0]
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case r.outcome == unknown:
		q.unknownPops++
	case r.outcome == done && r.text != null:
		q.popped = append(q.popped, strings.TrimPrefix(r.text, queueKey+" "))
	}
}

// check is given the jobs that are left in the list, after the clients have stopped.
func (q *workQueue) check(left string) error {
	seen := map[string]bool{}
	for _, job := range append(strings.Fields(left), q.popped...) {
		if outcome, sent := q.pushed[job]; !sent || outcome == refused || seen[job] {
			return fmt.Errorf("job %q of the queue is doubled, or was never pushed", job)
		}
		seen[job] = true
	}
	lost := 0
	for job, outcome := range q.pushed {
		if outcome == done && !seen[job] {
			lost++
		}
	}
	if lost > q.unknownPops {
		return fmt.Errorf("%d jobs of the queue are gone, and only %d BLPOPs had no reply", lost, q.unknownPops)
	}
	return nil
}
