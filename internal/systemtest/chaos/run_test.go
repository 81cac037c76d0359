//go:build linux

package chaos

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const writers = 8

// A run is a cluster whose clients work until its verdict. Owned by the test's goroutine.
type run struct {
	*cluster
	rand      *rand.Rand
	tally     *tally
	histories *histories
	bank      *bank
	queue     workQueue

	clients  int
	stopping atomic.Bool
	working  sync.WaitGroup
}

// startRun returns when there is something to lose in each shard.
func startRun(t *testing.T, s setup, seed uint64) *run {
	counts := &tally{done: map[string]int{}, written: map[string]time.Time{}}
	r := &run{cluster: startCluster(t, s), rand: rand.New(rand.NewPCG(seed, 1)), tally: counts}
	r.histories, r.bank = &histories{tally: counts}, newBank(s.crossSlot, counts)
	t.Cleanup(r.stopClients)
	for i := range writers {
		c := r.newClient()
		if i%2 == 0 {
			c.greeting, c.leaders = []string{"CLUSTER", "SLOTS"}, map[int]string{}
		}
		if i < writers/2 { // these hear what a node has to say after a fault, while the others go on elsewhere
			c.patience = 8 * time.Second
		}
		r.employ(c, *pace, r.act)
	}
	// A deposed leader keeps writers waiting. Only one who stays there and just reads would hear of its old values.
	for _, n := range r.hosts {
		c := r.newClient()
		c.address, c.alternatives, c.greeting = n.address(), nil, []string{"CLUSTER", "SLOTS"}
		r.employ(c, 2**pace, func(c *client) { r.histories.pipeline(c, 3, true) })
	}
	r.employ(r.newClient(), 8**pace, writeBallast)
	if s.crossSlot {
		r.employ(r.newClient(), 8**pace, writeWideBatch)
	}
	r.startQueue()
	r.awaitWrites()
	return r
}

func (r *run) newClient() *client {
	c := &client{id: r.clients, rand: rand.New(rand.NewPCG(r.rand.Uint64(), 0)), patience: 700 * time.Millisecond}
	r.clients++
	for _, n := range r.hosts {
		c.alternatives = append(c.alternatives, n.address())
	}
	c.tryElsewhere()
	return c
}

func (r *run) employ(c *client, meanPause time.Duration, act func(*client)) {
	r.working.Go(func() {
		defer c.hangUp()
		for ; !r.stopping.Load(); time.Sleep(rand.N(2 * meanPause)) {
			act(c)
		}
	})
}

func (r *run) stopClients() {
	r.stopping.Store(true)
	r.working.Wait()
}

func (r *run) act(c *client) {
	switch c.rand.IntN(10) {
	case 0, 1:
		if err := r.bank.act(c); err != nil && !r.stopping.Swap(true) {
			r.t.Error(err)
		}
	case 2:
		r.histories.watchAndSet(c)
	case 3, 4, 5:
		r.histories.pipeline(c, 2+c.rand.IntN(pipelineMax-1), false)
	default:
		r.histories.pipeline(c, 1, false)
	}
}

// writeBallast makes the log long and leaves the state small: snapshots fall due, segments are dropped, and some
// batches are cut into pieces. What is left expires, by clocks that jump, and the nodes compare that among themselves.
func writeBallast(c *client) {
	key := pick(c.rand, tags[:]...) + "ballast"
	c.exec([]string{"SET", key, strings.Repeat("x", pick(c.rand, 8, 8, 8, 30, 30, 300)<<10)}, []string{"SET", key, "x", "PX", "1000"})
}

// awaitWrites waits until a write that is sent from now on has been acknowledged for each tag.
func (r *run) awaitWrites() {
	r.t.Helper()
	now := time.Now()
	r.await("writes", func() bool { return r.tally.allWrittenSince(now) })
}

// restore ends all faults, and waits until all members run and the cluster takes writes.
func (r *run) restore() {
	r.t.Helper()
	r.heal()
	now := time.Now()
	r.await("writes after the faults", func() bool { return r.supervise() && r.tally.allWrittenSince(now) })
}

// finish fails the test unless the run has passed.
func (r *run) finish() {
	r.t.Helper()
	must(r.t, r.verdict())
	r.t.Logf("%+v: %v", r.setup, r.tally)
}

// verdict ends the run, and says what is wrong with what its clients have seen.
func (r *run) verdict() error {
	r.t.Helper()
	r.restore()
	r.await("each kind of operation to succeed", func() bool { return r.supervise() && r.tally.allVerbsDone() })
	r.stopClients()
	r.settle()
	reads := [][]string{{"LRANGE", journalKey, "0", "-1"}, r.bank.readAccounts()}
	for _, h := range r.histories.all {
		reads = append(reads, (&operation{verb: h.verbs[0]}).words(h.key))
	}
	reads = append(reads, []string{"LRANGE", queueKey, "0", "-1"})
	c := r.newClient()
	defer c.hangUp()
	c.patience = 10 * time.Second
	var last []result
	r.await("all replicas to have what the leaders have", func() bool {
		r.supervise()
		last = c.send(reads...)
		return !slices.ContainsFunc(last, func(r result) bool { return r.err != nil }) && r.replicasAgree(reads, last)
	})
	wrong := errors.Join(r.bank.check(last[0].text, last[1].text), r.queue.check(last[len(last)-1].text))
	for i, h := range r.histories.all {
		r.histories.end(h, c.newOperation(h.verbs[0]), last[2+i])
		wrong = errors.Join(wrong, h.check(r.dir))
	}
	return wrong
}

// replicasAgree says that as many members answer each read from a copy of their own as are to have one, and as wanted.
func (r *run) replicasAgree(reads [][]string, want []result) bool {
	copies := make([]int, len(reads))
	for _, n := range r.members {
		c := client{address: n.address(), patience: 10 * time.Second, greeting: []string{"READONLY"}}
		results := c.send(reads...)
		c.hangUp()
		for i, got := range results {
			if got.outcome != done {
				continue
			}
			if copies[i]++; got.text != want[i].text {
				r.events.Printf("%v is %.80q at %v, and %.80q at the leader", reads[i], got.text, n, want[i].text)
				return false
			}
		}
	}
	s := r.members[0].status() // a fault may have changed the replication factor
	return s != nil && s.Topology != nil && slices.Min(copies) >= min(s.Topology.Rules.Replicas, len(r.members))
}
