package topology_test

import (
	"strings"
	"testing"

	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
)

// followed is the topology once it has taken all steps, with moves that end at once.
func followed(t *testing.T, c *topology.Topology, sites ...int) *topology.Topology {
	t.Helper()
	for i, id := range sites {
		c.Nodes[i].Site = id
	}
	for c = c.Next(); c.Place(topology.Conditions{Health: up}); c = c.Next() {
		if c.Move != nil {
			c.HandOver()
			c.Move = nil
		}
	}
	if _, err := topology.Decode(c.Encode()); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestSiteFollowsTheCardsOnceTheyAgree(t *testing.T) {
	c := found(7, 3, "---")
	if err := c.BeginMove(slot.Range{First: 5, Last: 6}, 3); err != nil {
		t.Fatal(err)
	}
	var since uint64
	for _, step := range []struct{ a, b, c, want int }{{4, 4, 0, 0}, {4, 4, 5, 0}, {4, 4, 4, 4}, {0, 0, 4, 4}, {5, 5, 5, 4}, {0, 0, 0, 0}, {5, 5, 5, 5}} {
		if c.Move != nil {
			c.HandOver()
			c.Move = nil
		}
		was := c.Site.ID
		if c = followed(t, c, step.a, step.b, step.c); c.Site.ID != step.want || (c.Site.Since > since) != (was != step.want) {
			t.Fatalf("%v: %+v, and before since %d", step, c.Site, since)
		}
		since = c.Site.Since
	}
	for run := range c.Table().Runs() {
		if run != run.WholePartitions() {
			t.Errorf("a shard of a site has slots %v", run)
		}
	}
}

func TestSiteIsFoundedWithWholePartitions(t *testing.T) {
	n := nodeIn(0, '-')
	n.Site = 3
	c := topology.Found("id", topology.Rules{Shards: 7, Replicas: 1, CrossSlot: true, Databases: 1, ElectionMillis: 1}, []topology.Node{n})
	if c = followed(t, c); c.Site.ID != 3 || c.AdmitsSite(3) != nil || c.AdmitsSite(0) != nil || c.AdmitsSite(4) == nil {
		t.Errorf("%+v", c)
	}
	n.Site = 0
	c = topology.Found("id", c.Rules, []topology.Node{n})
	if err := c.AdmitsSite(3); err == nil || !strings.Contains(err.Error(), "power of two") || followed(t, c, 3).Site.ID != 0 {
		t.Errorf("slots that cannot move divide partitions: %v", err)
	}
}
