package clustertest_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/slot"
	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// Transfers follow each other faster than the timeout runs, so a timeout that began anew with each would never end.
func TestBlockedPopKeepsItsDeadline(t *testing.T) {
	tell(t, "", func(s story) {
		const timeout = 2 * time.Second
		operator := s.client(c)
		operator.Transfer(a, 3)
		var waiting sync.WaitGroup
		var answered atomic.Int64
		for node := range 3 {
			x, began := s.client(node), time.Now()
			x.Post(fmt.Sprint("BLPOP a ", timeout.Seconds()))
			waiting.Go(func() {
				if got, took := x.Next(), time.Since(began); got != "(nil)" || took < timeout-10*time.Millisecond {
					s.Errorf("%s after %v at node %d", got, took, node)
				}
				answered.Add(1)
			})
		}
		defer waiting.Wait()
		for i := 1; answered.Load() < 3; i++ {
			operator.Transfer(i%3, 3)
		}
	})
}

func TestXreadDollarMissesNothing(t *testing.T) {
	tell(t, "", func(s story) {
		s.lead(a, "")
		x := s.client(b)
		x.Expect("XADD a 1 f old", "1-0")
		direct, forwarded, aware, tracking := s.client(a), s.client(c), s.client(a), s.client(a)
		aware.Expect("ASKING", "OK")
		tracking.Expect("CLIENT TRACKING ON", "OK")
		for _, reader := range []client{direct, forwarded, aware, tracking} {
			reader.Post("XREAD BLOCK 0 STREAMS a $")
		}
		s.client(a).AwaitBlocked(4)

		// The pause keeps the readers at the old leader until the new leader has an entry.
		s.client(a).Expect("CLIENT PAUSE 1500", "OK")
		x.Transfer(b, 3)
		x.Expect("XADD a 2 f new", "2-0")
		for _, reader := range []client{direct, forwarded, aware} {
			reader.Hears("[[a [[2-0 [f new]]]]]")
		}
		tracking.Hears("UNBLOCKED…")
		aware.Expect("XLEN a", "MOVED …")
	})
}

func TestBlockedCommandGoesOn(t *testing.T) {
	tell(t, "", func(s story) {
		s.lead(a, "")
		x := s.client(a)

		// While the node leads, waiters keep their order, also if their slot moves. Each command counts once.
		x.Expect("CONFIG RESETSTAT", "OK")
		var queue []client
		for i := range 6 {
			queue = append(queue, s.client(i%3))
			queue[i].Post("BLPOP a 0")
			s.client(a).AwaitBlocked(i + 1)
		}
		x.Move("16000", 0)
		x.Move("15495", 1)
		s.client(a).AwaitBlocked(len(queue))
		x.Expect("RPUSH a 0 1 2 3 4 5", "6")
		for i, waiter := range queue {
			waiter.Hears(fmt.Sprintf("[a %d]", i))
		}
		x.Awaits("INFO commandstats", "…cmdstat_blpop:calls=6,…")
		x.Expect("INFO errorstats", `# Errorstats\r\n`)

		// What the client has sent behind the command stays behind, and a skipped reply stays skipped.
		piped, silent, unblocked, failed, gone := s.client(a), s.client(a), s.client(a), s.client(c), s.client(a)
		ids := []string{unblocked.Ask("CLIENT ID"), failed.Ask("CLIENT ID")}
		piped.Post("BLMOVE {b}from {b}to LEFT LEFT 0;LLEN {b}to")
		silent.Post("CLIENT REPLY SKIP;BLPOP {b}skip 0;PING")
		for _, waiter := range []client{unblocked, failed, gone} {
			waiter.Post("BZPOPMIN {b}z 0")
		}
		s.client(a).AwaitBlocked(5)
		x.Transfer(b, 0)
		s.client(b).AwaitBlocked(5)
		x.Expect("RPUSH {b}from job;RPUSH {b}skip job", "1; 1")
		piped.Hears("job")
		piped.Hears("1")
		silent.Hears("PONG")

		x.Expect("CLIENT LIST ID "+ids[0]+";CLIENT UNBLOCK "+ids[0], "… flags=b …; 1")
		unblocked.Hears("(nil)")
		x.Expect("CLIENT LIST ID "+ids[0]+";CLIENT UNBLOCK "+ids[0], "… flags=N …; 0")
		s.client(c).Expect("CLIENT UNBLOCK "+ids[1]+" ERROR", "1")
		failed.Hears("UNBLOCKED client unblocked via CLIENT UNBLOCK")
		gone.Close()
		s.client(b).AwaitBlocked(0)
		failed.Expect("ZADD {b}z 1 m;ZCARD {b}z", "1; 1")
	})
}

// A workQueue is consumers that block on lists, and what they were given. Safe for concurrent use.
type workQueue struct {
	story
	keys      []string
	consuming sync.WaitGroup
	finishing atomic.Bool // each consumer has a lastJob to come

	mu       sync.Mutex // guards what follows
	pushed   int
	received []int
}

const lastJob = "last"

// consume starts a consumer, which ends with lastJob. Any reply but a job fails the test, as a closed connection does
// unless the consumer's node may stop. A consumer that follows MOVED goes to the node that is named.
func (q *workQueue) consume(node int, key string, followsMoved, mayStop bool) {
	conns := map[string]client{}
	for i := range nodes {
		if i == node || followsMoved {
			conns[q.Address(i)] = q.client(i)
		}
		if followsMoved {
			conns[q.Address(i)].Expect("ASKING", "OK")
		}
	}
	x := conns[q.Address(node)]
	q.consuming.Go(func() {
		for {
			_ = x.Send("BLPOP", key, "0") // the reply tells
			reply := q.awaitJob(x)
			words := strings.Fields(strings.Trim(reply, "[]"))
			job, err := strconv.Atoi(words[len(words)-1])
			switch {
			case words[0] == key && err == nil:
				q.mu.Lock()
				q.received = append(q.received, job)
				q.mu.Unlock()
			case words[0] == "MOVED" && followsMoved:
				x = conns[words[2]]
			case words[0] == key && words[1] == lastJob, reply == "(closed)" && mayStop:
				return
			default:
				q.Errorf("a consumer of %s at node %d: %s", key, node, reply)
				return
			}
		}
	})
}

// awaitJob returns a consumer's next reply. A consumer is owed none before finish: there may be fewer jobs than consumers.
func (q *workQueue) awaitJob(x client) string {
	for {
		owed := q.finishing.Load()
		if reply := x.Next(); reply != "(silence)" || owed {
			return reply
		}
	}
}

// produce pushes jobs through a node until stop is called.
func (q *workQueue) produce(node int) (stop func()) {
	x := q.client(node)
	var stopped atomic.Bool
	var running sync.WaitGroup
	running.Go(func() {
		for ; !stopped.Load(); time.Sleep(time.Millisecond) {
			q.mu.Lock()
			job := q.pushed
			q.pushed++
			q.mu.Unlock()
			if v, err := x.Do("RPUSH", q.keys[job%len(q.keys)], strconv.Itoa(job)); err != nil || v.Err() != nil {
				q.Errorf("job %d: %v, %v", job, v, err)
				return
			}
		}
	})
	stop = func() { stopped.Store(true); running.Wait() }
	q.Cleanup(stop)
	return stop
}

// finish ends the consumers, of which a key has at most so many, and checks that each job was received once.
func (q *workQueue) finish(node, consumers int) {
	q.Helper()
	x := q.client(node)
	for _, key := range q.keys {
		testkit.Must(q, x, append([]string{"RPUSH", key}, slices.Repeat([]string{lastJob}, consumers)...)...)
	}
	q.finishing.Store(true)
	q.consuming.Wait()
	slices.Sort(q.received)
	count := len(q.received)
	if distinct := len(slices.Compact(q.received)); count != q.pushed || distinct != q.pushed {
		q.Errorf("of %d jobs, %d were lost and %d doubled", q.pushed, q.pushed-distinct, count-distinct)
	}
	q.Logf("%d jobs", q.pushed)
}

// Each of 20 rounds transfers all five groups, and moves the slot of a list. A round moves all consumers at once, which can keep a
// process that lacks CPU busy for seconds. A leader that is lost for that rightly closes connections, so the election timeout is long.
func TestBlockedClientsAcrossTransfersAndMoves(t *testing.T) {
	tell(t, "--cluster-shards 5 --cluster-election-timeout 5000", func(s story) {
		const lists = 20
		consumers, moves := testkit.Size(1000, 100), testkit.Size(20, 3)
		q := &workQueue{story: s}
		for i := range lists {
			q.keys = append(q.keys, fmt.Sprint("queue", i))
		}
		for i := range consumers {
			q.consume(i%3, q.keys[i%lists], i%7 == 0, false)
		}
		stop := q.produce(b)
		x := s.client(a)
		status := s.Status(a)
		table, leaders := status.Topology.Table(), make([]int, status.Topology.Meta())
		for group := range leaders {
			leaders[group] = int(status.Leaders[group][0] - 'a')
		}
		for _, key := range q.keys[:moves] {
			for group := range leaders {
				leaders[group] = (leaders[group] + 1 + rand.N(2)) % 3
				x.Expect(fmt.Sprint("CLUSTER TRANSFER ", testkit.NodeName(leaders[group]), " ", group), "OK")
			}
			x.AwaitStatus("five transfers", func(st *topology.Status) bool {
				return slices.EqualFunc(st.Leaders[:len(leaders)], leaders, func(id string, node int) bool { return topology.Name(id) == testkit.NodeName(node) })
			})
			at := slot.Of([]byte(key))
			x.Move(strconv.Itoa(at), (int(table[at])+1+rand.N(len(leaders)-1))%len(leaders))
		}
		stop()
		q.finish(a, consumers/lists)
	})
}

// The leader may be serving a forwarded command at the moment at which the client's node stops.
func TestStoppingNodeLosesNoPoppedElement(t *testing.T) {
	tell(t, "", func(s story) {
		s.lead(a, "0 1")
		s.lead(b, "2 3")
		q := &workQueue{story: s, keys: []string{k0, k1, k2, k3}}
		const each = 10
		for i := range each * len(q.keys) {
			q.consume(a, q.keys[i%len(q.keys)], false, true)
		}
		for _, key := range q.keys {
			q.consume(c, key, false, false)
		}
		stops := []func(){q.produce(b), q.produce(b), q.produce(c), q.produce(c)}
		s.Stop(a)
		for _, stop := range stops {
			stop()
		}
		q.finish(b, 1)
	})
}
