package group_test

import (
	"context"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"hyperkv/cluster/group"
	"hyperkv/cluster/peer"
	"hyperkv/persist/disk"
	"hyperkv/persist/raftlog"
)

// startReal starts three nodes with sockets and files, and returns what stops each. options are those of a node's
// replicas, but for the log and the founders.
func startReal(t testing.TB, options func(node int) []group.Options) (stops []func()) {
	ids, addresses := []string{"a", "b", "c"}, map[string]string{}
	var listeners []net.Listener
	for _, id := range ids {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		listeners, addresses[id] = append(listeners, ln), ln.Addr().String()
	}
	for i, id := range ids {
		store, err := raftlog.Open(raftlog.Options{Disk: disk.OS{}, Dir: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(store.Abandon)
		var node *group.Node
		network := peer.New(peer.Options{
			ID: id, Cluster: "test", Password: "secret",
			Dial: func(ctx context.Context, id string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, "tcp", addresses[id])
			},
			Handle: func(ctx context.Context, from string, p []byte) ([]byte, error) { return node.Handle(ctx, from, p) },
		})
		t.Cleanup(network.Close)
		node, stops = group.NewNode(group.NodeOptions{ID: id, Network: network}), append(stops, network.Close)
		network.Serve(listeners[i])
		for _, o := range options(i) {
			o.Log, o.Founders = store.Log(o.Group), ids
			r, err := node.Start(o)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(r.Close)
		}
	}
	return stops
}

func TestFailoverWithSocketsAndFiles(t *testing.T) {
	lists := []*list{{}, {}, {}}
	stops := startReal(t, func(node int) []group.Options { return []group.Options{{State: lists[node], SnapshotBytes: 1000}} })
	write := func(word string) (leader int, words []string) {
		for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
			for node, l := range lists {
				if r := l.write(word); r.leadership != nil && r.within(2*time.Second) == group.Kept {
					return node, r.words
				}
			}
		}
		t.Fatalf("nobody takes %.10q", word)
		return 0, nil
	}
	for _, word := range numbered("w", 20) {
		write(word)
	}
	leader, before := write(strings.Repeat("x", 600<<10))
	stops[leader]()
	if next, after := write("last"); next == leader || len(after) <= len(before) || !slices.Equal(after[:len(before)], before) {
		t.Errorf("node %d had %d words, and node %d has %d", leader, len(before), next, len(after))
	}
}
