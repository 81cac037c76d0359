package clustertest_test

import (
	"strings"
	"testing"

	"hyperkv/internal/clustertest"
	"hyperkv/internal/testkit"
)

// With 4 shards, these keys are in shards 0 to 3. So are those that have them for tags.
const k0, k1, k2, k3 = "b", "c", "d", "a"

// A story is a cluster with its test.
type story struct {
	testing.TB
	*clustertest.Cluster
}

type client = testkit.Inline

// tell runs a story of the second tier on three nodes with four shards. The flags are pairs, such as "--cluster-proxy all".
func tell(t *testing.T, flags string, test func(s story)) {
	testkit.Slow(t)
	t.Parallel()
	settings := map[string]string{"cluster_shards": "4"}
	for words := strings.Fields(flags); len(words) > 0; words = words[2:] {
		settings[strings.ReplaceAll(words[0][2:], "-", "_")] = words[1]
	}
	test(story{t, clustertest.Start(t, nodes, settings)})
}

func (s story) client(node int) client { return client{TB: s.TB, Conn: s.Dial(node)} }

// lead has a node lead some groups, or all.
func (s story) lead(node int, groups string) {
	s.Helper()
	s.client(node).Expect("CLUSTER TRANSFER "+testkit.NodeName(node)+" "+groups, "OK")
	s.Settle()
}

func (s story) logs(node int, text string) {
	s.Helper()
	testkit.Eventually(s, "the log to say "+text, func() bool { return strings.Contains(s.ServerLog(node), text) })
}

// agree waits until some nodes have the same data.
func (s story) agree(first int, others ...int) {
	s.Helper()
	for _, other := range others {
		s.client(first).AwaitSameData(s.client(other))
	}
}
