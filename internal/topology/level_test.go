package topology

import (
	"errors"
	"testing"
)

func TestLevelRisesOnlyWhenAsked(t *testing.T) {
	var nodes []Node
	for _, id := range []string{"a/1", "b/1", "c/1"} {
		nodes = append(nodes, Node{ID: id, Card: Card{Level: Level}})
	}
	c := Found("id", Rules{Shards: 1, Replicas: 3}, nodes)
	if c.Place(Conditions{Health: func(string) Health { return Up }}); c.Level != LevelFloor {
		t.Fatalf("placement has raised the level to %d", c.Level)
	}
	f := func(err error, older string) {
		t.Helper()
		if want := "feature level 7 is required, and the cluster is at level 6: upgrade " + older + " first"; err == nil || err.Error() != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}

	// Node a was rolled back and node b upgraded, and their cards lag. Node c is down, so its card counts.
	c.Nodes[1].Level, c.Nodes[2].Level = LevelFloor, LevelFloor
	s := Status{Topology: c, Reports: map[string]Report{
		"a/1": {Reachable: true, Level: LevelFloor}, "b/1": {Reachable: true, Level: Level}, "c/1": {Level: Level},
	}}
	f(s.CheckLevel(Level), "nodes a, c")
	f(c.RaiseLevel(Level), "nodes b, c")
	c.Nodes[1].Level = Level
	f(c.RaiseLevel(Level), "node c")

	c.Nodes[2].Level = Level
	for _, level := range []int{Level, LevelFloor} {
		if err := c.RaiseLevel(level); err != nil || c.Level != Level {
			t.Errorf("raised to %d: at %d, %v", level, c.Level, err)
		}
	}
}

func TestHoldDoesNotKeepAStoredClusterFromTheFloor(t *testing.T) {
	c := Found("id", Rules{Shards: 1, Replicas: 1}, []Node{{ID: "a/1", Card: Card{Level: Level}}})
	c.Level = LevelFirst
	c.HoldLevel(true)
	if err := c.RaiseLevel(LevelFloor); err != nil || !c.LevelHeld() {
		t.Errorf("to the floor: %v, held: %v", err, c.LevelHeld())
	}
	if err := c.RaiseLevel(Level); !errors.Is(err, ErrLevelHeld) || c.Level != LevelFloor {
		t.Errorf("above the floor: %v, at level %d", err, c.Level)
	}
}
