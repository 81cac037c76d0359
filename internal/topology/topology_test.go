package topology_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/topology"
)

// found makes a cluster with a node for each letter, which is its zone; a dash is none.
func found(shards, replicas int, zones string) *topology.Topology {
	var nodes []topology.Node
	for i, zone := range zones {
		nodes = append(nodes, nodeIn(i, zone))
	}
	return topology.Found("id", topology.Rules{Shards: shards, Replicas: replicas, Databases: 16, ElectionMillis: 300}, nodes)
}

func nodeIn(i int, zone rune) topology.Node {
	return topology.Node{ID: fmt.Sprintf("n%d/1", i), Card: topology.Card{Zone: strings.Trim(string(zone), "-"), Level: 1}}
}

func up(string) topology.Health { return topology.Up }

// settle places replicas as leaders would follow, and says how many of groups with keys have moved.
func settle(t *testing.T, c *topology.Topology, health func(string) topology.Health) (moved int) {
	t.Helper()
	for c.Epoch++; c.Place(topology.Conditions{Health: health}); c.Epoch++ {
		if _, err := topology.Decode(c.Encode()); err != nil || moved > 1000 {
			t.Fatalf("after %d moves: %v", moved, err)
		}
		for number := range c.Groups {
			if number != c.Meta() {
				moved += len(c.Groups[number].Retiring)
			}
			c.Groups[number].ForgetRetiring()
		}
	}
	return moved
}

func loads(c *topology.Topology) (all []int) {
	for _, n := range c.Nodes {
		all = append(all, c.Load(n.ID))
	}
	return all
}

func TestPlacement(t *testing.T) {
	c := found(8, 3, "---")
	f := func(health func(string) topology.Health, wantMoved int, wantLoads ...int) {
		t.Helper()
		if moved := settle(t, c, health); moved != wantMoved || !slices.Equal(loads(c), wantLoads) {
			t.Errorf("%d moved, and the nodes have %v", moved, loads(c))
		}
	}
	first := func(h topology.Health) func(string) topology.Health {
		return func(id string) topology.Health { return map[string]topology.Health{"n0/1": h}[id] }
	}
	f(first(topology.Lost), 0, 8, 8, 8)
	c.Add(nodeIn(3, '-'))
	f(first(topology.Down), 0, 8, 8, 8, 0) // nothing is moved for balance while a replica is missing
	f(up, 6, 6, 6, 6, 6)
	f(first(topology.Lost), 6, 0, 8, 8, 8)
	f(up, 6, 6, 6, 6, 6)
	if err := c.Remove(&c.Nodes[1]); err != nil {
		t.Fatal(err)
	}
	f(up, 6, 8, 8, 8)
	for number, g := range c.Groups[:c.Meta()] {
		if g.Added["n0/1"] == 0 {
			t.Errorf("group %d takes a new replica for the one of its founder", number)
		}
	}
	if c.Remove(&c.Nodes[1]) == nil {
		t.Error("too few nodes are left")
	}
}

func TestReplicasSpreadOverZones(t *testing.T) {
	for seed := range uint64(60) {
		chance := rand.New(rand.NewPCG(seed, 0))
		c, zones := found(1+chance.IntN(16), 3, "xxx"), map[string]bool{"x": true}
		for i := 3; i < 8; i++ {
			c.Add(nodeIn(i, rune("wxyz"[chance.IntN(4)])))
			zones[c.Nodes[i].Zone] = true
			settle(t, c, up)
			for number, g := range c.Groups {
				used := map[string]bool{}
				for _, id := range g.Replicas {
					used[c.Node(id).Zone] = true
				}
				if len(used) != min(len(zones), len(g.Replicas)) {
					t.Fatalf("seed %d: group %d is in %v of %v", seed, number, used, zones)
				}
			}
		}
		if voters := len(c.Groups[c.Meta()].Replicas); voters != 5 {
			t.Errorf("the meta group has %d", voters)
		}
	}
}

func TestLeadsAreBalanced(t *testing.T) {
	s := topology.Status{Topology: found(8, 3, "---"), Leaders: slices.Repeat([]string{"n0/1"}, 9), Reports: map[string]topology.Report{}}
	ready := topology.Report{Reachable: true}
	for number := range s.Leaders {
		ready.Replicas = append(ready.Replicas, topology.Replica{Group: number})
	}
	f := func(second topology.Report, want ...int) {
		t.Helper()
		s.Reports = map[string]topology.Report{"n0/1": ready, "n1/1": second, "n2/1": ready}
		for _, transfer := range s.Transfers() {
			s.Leaders[transfer.Group] = transfer.To
		}
		if got := []int{len(s.Led("n0/1")), len(s.Led("n1/1")), len(s.Led("n2/1"))}; !slices.Equal(got, want) || len(s.Transfers()) > 0 {
			t.Errorf("%v, and then %v", got, s.Transfers())
		}
	}
	f(topology.Report{Reachable: true}, 4, 0, 4)
	f(ready, 3, 3, 2)
	_ = s.Topology.Pin(&s.Topology.Nodes[1], nil)
	f(ready, 0, 8, 0)
	f(topology.Report{Reachable: true, Stopping: true, Replicas: ready.Replicas}, 4, 0, 4)
}

const levelOne = `{"id":"id","epoch":2,"level":1,"rules":{"shards":2,"replication_factor":1,"cross_slot":false,"databases":16,"election_timeout_ms":300},` +
	`"nodes":[{"id":"a/1","host":"h","port":1,"cluster_port":2,"version":"v","level":1}],` +
	`"groups":[{"replicas":["a/1"],"founders":["a/1"]},{"replicas":["a/1"],"founders":["a/1"]},{"replicas":["a/1"],"founders":["b/1"],"added":{"a/1":2}}],` +
	`"slots":[[{"first":0,"last":9}],[{"first":10,"last":16383}]],"move":{"slots":{"first":1,"last":2},"from":0,"to":1},"shared":{"empty":"","gone":null}}`

func TestFormat(t *testing.T) {
	c, err := topology.Decode([]byte(strings.Replace(levelOne, "{", `{"later":1,`, 1)))
	if err != nil || string(c.Encode()) != levelOne {
		t.Fatalf("%v: %+v", err, c)
	}
	next := c.Next()
	if next.HandOver(); fmt.Sprint(next.Slots) != "[[0 3-9] [1-2 10-16383]]" || string(c.Encode()) != levelOne {
		t.Errorf("%v after %v", next.Slots, c.Slots)
	}
	for good, bad := range map[string]string{
		`"level":1`: `"level":99`, `"shards":2`: `"shards":3`, `"last":9`: `"last":10`, `"to":1`: `"to":2`, `["a/1"]`: `["b/1"]`, `16383`: `99999`, `}}`: ``,
	} {
		if _, err := topology.Decode([]byte(strings.Replace(levelOne, good, bad, 1))); err == nil {
			t.Errorf("%s is taken", bad)
		}
	}
}

func TestMoveIsCalledOffWhenItsReceiverGoesDown(t *testing.T) {
	for reason, begin := range map[string]func(*topology.Topology){
		"a drain":   func(c *topology.Topology) { c.Nodes[0].Draining = true },
		"a removal": func(c *topology.Topology) { c.Nodes[0].Draining, c.Nodes[0].Leaving = true, true },
		"a join":    func(c *topology.Topology) { c.Add(nodeIn(9, '-')) },
	} {
		for _, filled := range []bool{false, true} {
			c := found(8, 3, "-----")
			settle(t, c, up)
			begin(c)
			c.Epoch++
			c.Place(topology.Conditions{Health: up})
			number := slices.IndexFunc(c.Groups, func(g topology.Group) bool { return len(g.Retiring) > 0 })
			receiver := c.Groups[number].Replicas[2]
			c.Epoch++
			c.Place(topology.Conditions{Health: func(id string) topology.Health { return map[string]topology.Health{receiver: topology.Down}[id] },
				Filling: func(id string, _ int) bool { return id == receiver && !filled }})
			if g := c.Groups[number]; slices.Contains(g.Replicas, receiver) != filled || len(g.Replicas) != 3 {
				t.Errorf("%s, filled: %v: %+v", reason, filled, g)
			}
		}
	}
}
