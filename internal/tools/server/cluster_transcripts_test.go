package server_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// What the families promise holds in a cluster, at the leader and at a node that hands it on, and leaves all
// replicas alike. The scripts have marks where it does not; see testkit.Trait.
func TestClusterTranscripts(t *testing.T) {
	t.Parallel()
	// Playing is mostly waiting, so all play at once, however few processors there are.
	var playing sync.WaitGroup
	play := func(name string, node int, traits ...testkit.Trait) {
		t.Run(name, func(t *testing.T) {
			tagged := slices.Contains(traits, testkit.OneSlot)
			c := startLedCluster(t, 3, "--cluster-allow-cross-slot="+strconv.FormatBool(!tagged))
			for _, family := range testkit.TranscriptFolders(t, "../../../engine") {
				target := c.Nodes[node].Target(filepath.Base(filepath.Dir(family)))
				if tagged {
					target = inOneSlot(t, target)
				} else if node != 0 {
					target = follower{target, c}
				}
				testkit.RunTranscripts(t, filepath.Join(family, "*.txt"), testkit.Variant{
					Target: target, Traits: traits, After: func(t *testing.T) { awaitEqualDigests(t, c) },
				})
			}
		})
	}
	playing.Go(func() { play("leader", 0, testkit.Clustered) })
	playing.Go(func() { play("follower", 1, testkit.Clustered, testkit.Follower) })
	playing.Go(func() { play("one slot", 0, testkit.Clustered, testkit.OneSlot) })
	playing.Wait()
}

// A follower is a target whose clients set the switches of DEBUG at the leader too: each node has its own.
type follower struct {
	testkit.Target
	cluster *testkit.Cluster
}

func (f follower) Dial(t testing.TB) testkit.Client {
	return followerClient{f.Target.Dial(t), t, f.cluster}
}

type followerClient struct {
	testkit.Client
	t       testing.TB
	cluster *testkit.Cluster
}

func (c followerClient) Send(args ...string) error {
	if len(args) > 1 && args[0] == "DEBUG" && strings.HasPrefix(args[1], "SET-") {
		testkit.Ask(c.t, c.cluster.Dial(c.t, 0), args...)
	}
	return c.Client.Send(args...)
}

// startLedCluster starts nodes of which the first leads everything, also over a stall of the machine.
func startLedCluster(t *testing.T, nodes int, flags ...string) *testkit.Cluster {
	t.Helper()
	c := testkit.StartCluster(t, nodes, append(flags, "--cluster-election-timeout", "2000")...)
	conn := c.Dial(t, 0)
	defer conn.Close()
	testkit.Must(t, conn, "CLUSTER", "TRANSFER", testkit.NodeName(0))
	c.Await(t, "the first node to lead", func(s *topology.Status) bool {
		first, err := s.Topology.Find(testkit.NodeName(0))
		return err == nil && s.Settled() && len(s.Led(first.ID)) == s.Topology.Meta()
	})
	return c
}

// clusterPatience bounds the wait for what a cluster is sure to reach.
const clusterPatience = 30 * time.Second

// awaitEqualDigests waits until all nodes have the same data.
func awaitEqualDigests(t *testing.T, c *testkit.Cluster) {
	t.Helper()
	var digests []string
	testkit.Eventually(t, testkit.Last(func() string { return fmt.Sprintf("equal digests, not %q", digests) }), func() bool {
		digests = nil
		for i := range c.Nodes {
			conn := c.Dial(t, i)
			digests = append(digests, testkit.Digest(t, conn))
			conn.Close()
		}
		if slices.Min(digests) == slices.Max(digests) && len(digests[0]) == 40 {
			return true
		}
		// Followers hear of a commit with the next entry, and without one much later.
		conn := c.Dial(t, 0)
		defer conn.Close()
		testkit.Must(t, conn, "EVAL", "redis.call('set', KEYS[1], '') redis.call('del', KEYS[1])", "1", slotTag+"next entry")
		return false
	})
}
