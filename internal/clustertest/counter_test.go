package clustertest_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/clustertest"
	"hyperkv/internal/testkit"
)

// A counter is a key that a client at each node increments until the test ends. The test fails at a reply that no linearizable
// counter gives: one that has come before, that is not above one that was there before its request, or that exceeds the requests.
type counter struct {
	t       *testing.T
	key     string
	replies [nodes]atomic.Int64

	mu            sync.Mutex // guards the fields below
	sent, highest int64
	seen          map[int64]bool
}

func startCounter(t *testing.T, cluster *clustertest.Cluster, key string) *counter {
	n := &counter{t: t, key: key, seen: map[int64]bool{}}
	var clients sync.WaitGroup
	t.Cleanup(clients.Wait)
	for node := range nodes {
		clients.Go(func() {
			for ; t.Context().Err() == nil; time.Sleep(10 * time.Millisecond) {
				if conn, err := testkit.Dial("tcp", cluster.Address(node)); err == nil {
					for t.Context().Err() == nil && n.increment(conn) {
						n.replies[node].Add(1)
						time.Sleep(2 * time.Millisecond)
					}
					conn.Close()
				}
			}
		})
	}
	return n
}

func (n *counter) increment(conn *testkit.Conn) (answered bool) {
	n.mu.Lock()
	before := n.highest
	n.sent++
	n.mu.Unlock()
	v, err := conn.Do("INCR", n.key)
	if err != nil || v.Err() != nil {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if (n.seen[v.Int] || v.Int <= before || v.Int > n.sent) && !n.t.Failed() {
		n.t.Errorf("INCR %s answers %d (again: %v), after the reply %d and %d requests", n.key, v.Int, n.seen[v.Int], before, n.sent)
	}
	n.seen[v.Int], n.highest = true, max(n.highest, v.Int)
	return true
}

// advancesAt waits until the clients of some nodes have got further replies.
func (n *counter) advancesAt(nodes ...int) {
	n.t.Helper()
	for _, node := range nodes {
		want := n.replies[node].Load() + 10
		testkit.Eventually(n.t, fmt.Sprint("increments at node ", testkit.NodeName(node)), func() bool { return n.replies[node].Load() >= want })
	}
}
