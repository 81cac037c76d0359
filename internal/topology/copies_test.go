package topology

import (
	"errors"
	"testing"
)

func clusterOf(ids ...string) *Topology {
	var nodes []Node
	for _, id := range ids {
		nodes = append(nodes, Node{ID: id, Card: Card{Host: Name(id), Port: 1, ClusterPort: 2, Level: Level}})
	}
	return Found("id", Rules{Shards: 2, Replicas: 3, Databases: 1, ElectionMillis: 300}, nodes)
}

func TestClusterThatIsShortOfNodes(t *testing.T) {
	c, up := clusterOf("a/1"), func(string) Health { return Up }
	if got, want := c.Shortage()+": "+c.ShortageRemedy(), "each key has 1 copy of 3 (replication_factor): start 2 more nodes with --join a:2"; got != want {
		t.Errorf("got %q", got)
	}
	if next := c.Next(); next.Remove(&next.Nodes[0]) == nil {
		t.Error("the only node can be removed")
	}
	c.Add(Node{ID: "b/1", Card: Card{Level: Level}})
	if got := c.Shortage(); got != "some keys have 1 copy of 3 (replication_factor)" {
		t.Errorf("before the copies are placed: %q", got)
	}
	if c.Next().Pin(c.Node("b/1"), nil) == nil {
		t.Error("a node without replicas is to lead")
	}
	if c.Place(Conditions{Health: up}); len(c.Groups[0].Replicas) != 2 || c.Copies() != 2 {
		t.Errorf("%+v", c)
	}
	if err := c.Remove(c.Node("b/1")); err != nil {
		t.Fatal(err)
	}
	c.Place(Conditions{Health: up})
	for _, g := range c.Groups {
		if len(g.Replicas) != 1 || g.Replicas[0] != "a/1" {
			t.Errorf("%+v", g)
		}
	}
	if full := clusterOf("a/1", "b/1", "c/1"); full.Shortage() != "" || full.Remove(full.Node("c/1")) == nil {
		t.Error("a cluster with all its copies is short of some, or gives one up")
	}
}

func TestRemovalSparesTheHealthyNamesake(t *testing.T) {
	c := clusterOf("a/1", "b/1", "c/old")
	c.Add(Node{ID: "c/new", Card: c.Node("c/old").Card})
	f := func(name string, oldIsUp, newIsUp bool, want string) {
		t.Helper()
		s := Status{Topology: c, Reports: map[string]Report{"c/old": {Reachable: oldIsUp}, "c/new": {Reachable: newIsUp}}}
		if n, err := s.FindToRemove(name); want == "" && !errors.Is(err, ErrAmbiguous) || want != "" && (err != nil || n.ID != want) {
			t.Errorf("%s: %+v, %v; want %q", name, n, err, want)
		}
	}
	f("c", false, true, "c/old")
	f("c:1", false, true, "c/old")
	f("c", true, false, "c/new")
	f("c", true, true, "c/old")
	f("c", false, false, "")
	f("c/new", false, true, "c/new")
	f("a", false, true, "a/1")
}
