package topology

import "testing"

func TestLevelRisesOnlyWhenAsked(t *testing.T) {
	var nodes []Node
	for _, id := range []string{"a/1", "b/1", "c/1"} {
		nodes = append(nodes, Node{ID: id, Card: Card{Level: SecondLevel}})
	}
	c := Found("id", Rules{Shards: 1, Replicas: 3}, nodes)
	if c.Place(Conditions{Health: func(string) Health { return Up }}); c.Level != FirstLevel {
		t.Fatalf("placement has raised the level to %d", c.Level)
	}
	f := func(err error, older string) {
		t.Helper()
		if want := "feature level 2 is required, and the cluster is at level 1: upgrade " + older + " first"; err == nil || err.Error() != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}

	// Node a was rolled back and node b upgraded, and their cards lag. Node c is down, so its card counts.
	c.Nodes[1].Level, c.Nodes[2].Level = FirstLevel, FirstLevel
	s := Status{Topology: c, Reports: map[string]Report{
		"a/1": {Reachable: true, Level: FirstLevel}, "b/1": {Reachable: true, Level: SecondLevel}, "c/1": {Level: SecondLevel},
	}}
	f(s.CheckLevel(SecondLevel), "nodes a, c")
	f(c.RaiseLevel(SecondLevel), "nodes b, c")
	c.Nodes[1].Level = SecondLevel
	f(c.RaiseLevel(SecondLevel), "node c")

	c.Nodes[2].Level = SecondLevel
	for _, level := range []int{SecondLevel, FirstLevel} {
		if err := c.RaiseLevel(level); err != nil || c.Level != SecondLevel {
			t.Errorf("raised to %d: at %d, %v", level, c.Level, err)
		}
	}
}
