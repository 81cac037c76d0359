package topology_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
)

const maxMemory = 100 << 20

// A filled is a cluster with evenly filled slots, whose nodes report at once.
type filled struct {
	*topology.Status
	t                *testing.T
	keyspaceBytes    int64
	maxMemory        int64
	ownMemory        map[string]int64 // of the nodes that differ
	health           map[string]topology.Health
	shardBytes       []int64 // of each shard, where they differ
	evictablePercent int64
	byBytes          bool
	peakPercent      int64 // of the fullest node
}

// fill makes a cluster as found does, with its fullest node filled to a percentage.
func fill(t *testing.T, shards, replicas int, zones string, percent int64) *filled {
	c := found(shards, replicas, zones)
	for i := range c.Nodes {
		c.Nodes[i].Level = topology.Level
	}
	settle(t, c, up)
	f := &filled{Status: &topology.Status{Topology: c}, t: t, maxMemory: maxMemory, ownMemory: map[string]int64{}, health: map[string]topology.Health{}}
	f.keyspaceBytes = maxMemory / 100 * percent * slot.Count / int64(c.HostedMax())
	f.report()
	return f
}

func (f *filled) report() {
	f.Reports = map[string]topology.Report{}
	for _, n := range f.Topology.Nodes {
		limit, differs := f.ownMemory[n.ID]
		if !differs {
			limit = f.maxMemory
		}
		r := topology.Report{
			Epoch: f.Topology.Epoch, Room: slot.ShardsMax, Reachable: f.health[n.ID] == topology.Up, Lost: f.health[n.ID] == topology.Lost,
			MaxBytes: limit, Usage: topology.Usage{KeyspaceBytes: f.keyspaceBytes, LimitBytes: limit, EvictablePercent: f.evictablePercent, ByBytes: f.byBytes}, ShardBytes: f.shardBytes,
		}
		for number, g := range f.Topology.Groups {
			if g.Hosts(n.ID) {
				r.Replicas = append(r.Replicas, topology.Replica{Group: number, LeadingMillis: 1})
			}
		}
		f.Reports[n.ID] = r
	}
	f.peakPercent = max(f.peakPercent, f.keyspaceBytes*int64(f.Topology.HostedMax())/slot.Count*100/f.maxMemory)
}

// govern does what the leaders do until nothing is left.
func (f *filled) govern() {
	f.t.Helper()
	for c, steps := f.Topology, 0; steps < 1000; steps++ {
		f.report()
		if !c.Place(f.Conditions()) {
			if must(f.t, c.ContinueReshardUnder(f.Conditions())); c.Move == nil {
				return
			}
			c.HandOver()
			c.Move = nil
		}
		for number := range c.Groups {
			c.Groups[number].ForgetRetiring()
		}
	}
	f.t.Fatal("placement does not end")
}

// command makes an operator's change, unless it is refused.
func (f *filled) command(force bool, change func(*topology.Topology) error) error {
	f.report()
	after := f.Topology.Next()
	err := change(after)
	if err == nil {
		err = f.Vet(f.Topology, after, force)
	}
	if err == nil {
		f.Topology = after
	}
	return err
}

func (f *filled) join(id string, zone string) {
	f.Topology.Add(topology.Node{ID: id, Card: topology.Card{Zone: zone, Level: topology.Level}})
}

func TestLostNodeIsRepairedAsFarAsThereIsRoom(t *testing.T) {
	for percent, waiting := range map[int64]int{30: 0, 50: 0, 67: 1, 77: 4, 100: 4} {
		f := fill(t, 8, 3, "xxyyzz", percent)
		warned := strings.Contains(fmt.Sprint(f.Risks()), "could not be repaired")
		f.health["n5/1"] = topology.Lost
		f.govern()
		waits := f.Waits()
		if len(waits) != waiting || f.Topology.Load("n5/1") != waiting || f.peakPercent > max(percent, 90) || warned != (waiting > 0) {
			t.Errorf("from %d%% to %d%%, with a warning: %v; loads %v; %v", percent, f.peakPercent, warned, loads(f.Topology), waits)
		}
		if waiting == 0 {
			continue
		}
		if _, err := fmt.Sscanf(waits.Remedy(), "start node n5, add a node in zone z, or raise max_memory to %dmb", &f.maxMemory); err != nil {
			t.Fatal(waits.Remedy())
		}
		f.maxMemory <<= 20
		if f.govern(); f.Waits() != nil {
			t.Errorf("at %d%%, after %q: %v", percent, waits.Remedy(), f.Waits())
		}
	}
}

func TestFullCacheReplacesAnyNode(t *testing.T) {
	for _, zones := range []string{"---", "----", "-----", "xxyyzz", "xxxyyz"} {
		for _, shards := range []int{1, 3, 7, 8, 64} {
			for i := range zones {
				f := fill(t, shards, 3, zones, 100)
				old := f.Topology.Nodes[i]
				f.health[old.ID] = topology.Down
				f.join(topology.Name(old.ID)+"/2", old.Zone)
				if f.govern(); f.Topology.Node(old.ID) != nil || f.peakPercent > 100 {
					t.Errorf("%s, %d shards, node %d: %d%%; %v", zones, shards, i, f.peakPercent, f.Waits())
				}
			}
		}
	}
}

func TestWhoGetsNoReplica(t *testing.T) {
	for name, spoil := range map[string]func(id string, r *topology.Report){
		"": func(string, *topology.Report) {},
		"a node with less memory": func(id string, r *topology.Report) {
			if id == "new/1" {
				r.MaxBytes, r.Usage.LimitBytes = maxMemory/2, maxMemory/2
			}
		},
		"a node that has not learned its limit": func(id string, r *topology.Report) {
			if id == "new/1" {
				*r = topology.Report{Reachable: true}
			}
		},
		"a node whose overhead leaves no room": func(_ string, r *topology.Report) { r.Usage.OverheadBytes = maxMemory / 3 },
		"any node while shards load":           func(_ string, r *topology.Report) { r.Usage.KeyspaceBytes, r.Replicas = 0, nil },
		"any node by a report without Usage": func(_ string, r *topology.Report) {
			r.Usage, r.DataBytes = topology.Usage{}, maxMemory
		},
	} {
		f := fill(t, 8, 3, "---", 60)
		f.join("new/1", "")
		f.ownMemory["new/1"] = maxMemory - 1
		f.report()
		for id, r := range f.Reports {
			spoil(id, &r)
			f.Reports[id] = r
		}
		if load := f.Projected().Load("new/1"); (load > 0) != (name == "") {
			t.Errorf("%q gets %d replicas", name, load)
		}
	}
}

// Whatever happens, no node is overfilled, placement ends, a command that is accepted comes to its end, and what waits has a reason.
func TestRandomChangesStayWithinMemory(t *testing.T) {
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		percent := 20 + random.Int64N(81)
		f := fill(t, 1+random.IntN(12), 3, []string{"----", "-----", "xxyyzz", "xxyyzzz", "xxyz"}[random.IntN(5)], percent)
		for step := range 5 {
			n, waited := f.Topology.Nodes[random.IntN(len(f.Topology.Nodes))], len(f.Waits())
			commands := []func(*topology.Topology) error{
				func(c *topology.Topology) error { return c.Remove(c.Node(n.ID)) },
				func(c *topology.Topology) error { c.Node(n.ID).Draining = true; return nil },
				func(c *topology.Topology) error { return c.SetReplicationFactor(1 + random.IntN(5)) },
				func(c *topology.Topology) error { return c.Reshard(1+random.IntN(12), f.Reports) },
				func(c *topology.Topology) error { return c.BeginMove(slot.Range{Last: 999}, random.IntN(c.Meta())) },
			}
			kind := random.IntN(len(commands) + 2)
			switch kind {
			case len(commands):
				f.health = map[string]topology.Health{n.ID: topology.Lost}
			case len(commands) + 1:
				f.join(fmt.Sprintf("new%d/1", step), n.Zone)
			default:
				_ = f.command(false, commands[kind])
			}
			f.govern()
			free := f.Topology.Next()
			settle(t, free, f.Conditions().Health)
			stuck := f.Topology.Resharding != 0 || slices.ContainsFunc(f.Topology.Nodes, func(n topology.Node) bool {
				return (n.Draining || f.health[n.ID] == topology.Lost) && f.Topology.Load(n.ID) > free.Load(n.ID)
			})
			if waits := f.Waits(); f.peakPercent > max(percent, 90) || stuck && waits == nil || kind < len(commands) && len(f.health) == 0 && len(waits) > waited {
				t.Fatalf("seed %d, step %d of kind %d: from %d%% to %d%%; stuck: %v; %v", seed, step, kind, percent, f.peakPercent, stuck, waits)
			}
		}
	}
}

func TestChangeMustFitIntoMemory(t *testing.T) {
	check := func(f *filled, refusal string, change func(*topology.Topology) error) {
		t.Helper()
		if err := f.command(false, change); (err == nil) != (refusal == "") || !strings.Contains(fmt.Sprint(err), refusal) {
			t.Errorf("at %d%%: %v", f.peakPercent, err)
		}
		must(t, f.command(true, change))
		if f.govern(); f.Waits() != nil || f.Topology.Resharding != 0 || f.ForceIsOver() != (f.Topology.ForcedSlots > 0) {
			t.Errorf("after the forced change: %v", f.Waits())
		}
	}
	const full = "over 90% of the max_memory of node"
	triple := func(c *topology.Topology) error { return c.SetReplicationFactor(3) }
	check(fill(t, 6, 1, "---", 29), "", triple)
	check(fill(t, 6, 1, "---", 31), full, triple)
	unlimited := fill(t, 6, 1, "---", 31)
	unlimited.ownMemory = map[string]int64{"n0/1": 0, "n1/1": 0, "n2/1": 0}
	check(unlimited, "", triple)
	check(fill(t, 6, 1, "---", 31), full, func(c *topology.Topology) error { return c.Reshard(1, nil) })
	check(fill(t, 6, 1, "---", 100), "", func(c *topology.Topology) error { return c.Reshard(3, nil) })
	move := func(c *topology.Topology) error { return c.BeginMove(slot.Range{Last: 1999}, 1) }
	check(fill(t, 3, 1, "---", 70), full, move)
	check(fill(t, 3, 3, "---", 100), "", move)
	remove := func(c *topology.Topology) error { return c.Remove(&c.Nodes[0]) }
	check(fill(t, 8, 3, "xxyyzz", 44), "", remove)
	check(fill(t, 8, 3, "xxyyzz", 50), "another zone would hold a majority", remove)
	check(fill(t, 8, 3, "xxyyzz", 77), full, remove)
}

func TestAdvisedMemorySufficesAndLowersNoLimit(t *testing.T) {
	small := fill(t, 8, 3, "---", 60)
	small.join("new/1", "")
	small.ownMemory["new/1"] = maxMemory / 4
	for f, change := range map[*filled]func(*topology.Topology) error{
		fill(t, 4, 3, "----", 85): func(c *topology.Topology) error { return c.Reshard(1, nil) },
		small:                     func(c *topology.Topology) error { return c.Remove(&c.Nodes[0]) },
	} {
		_, advice, _ := strings.Cut(fmt.Sprint(f.command(false, change)), "raise max_memory to ")
		if _, err := fmt.Sscanf(advice, "%dmb", &f.maxMemory); err != nil || f.maxMemory<<20 < maxMemory {
			t.Fatal(advice)
		}
		f.maxMemory, f.ownMemory = f.maxMemory<<20, nil
		must(t, f.command(false, change))
	}
}

// A leader that has just lost its followers would still log the change, and commit it when they return.
func TestNothingIsProposedWithoutAMajority(t *testing.T) {
	f := fill(t, 2, 3, "---", 10)
	f.health = map[string]topology.Health{"n1/1": topology.Down, "n2/1": topology.Down}
	if err := f.command(false, func(c *topology.Topology) error { c.Nodes[1].Draining = true; return nil }); err == nil {
		t.Error("the change passes")
	}
}

// The leader of the meta group may choose the replicas that stay before it knows that one of them has died.
func TestRetiringReplicaStaysForOneThatIsDown(t *testing.T) {
	for _, copies := range []int{1, 2} {
		f := fill(t, 8, 3, "---", 10)
		must(t, f.Topology.SetReplicationFactor(copies))
		for f.Topology.Place(topology.Conditions{Health: up}) {
		}
		f.health["n2/1"] = topology.Down
		if f.govern(); f.Topology.Load("n2/1") != 0 {
			t.Errorf("with %d copies, the nodes have %v", copies, loads(f.Topology))
		}
	}
}

func TestRisks(t *testing.T) {
	check := func(f *filled, want string) {
		t.Helper()
		f.report()
		if got := fmt.Sprint(f.Risks()); !strings.Contains(got, want) {
			t.Error(got)
		}
	}
	check(fill(t, 8, 3, "xyz", 100), "[]")
	check(fill(t, 8, 3, "xxx", 10), "[]")
	check(fill(t, 8, 3, "xxy", 10), "the loss of zone x would leave 8 shard groups without a majority")
	check(fill(t, 8, 3, "----", 80), "the loss of any node could not be repaired")
	check(fill(t, 8, 3, strings.Repeat("-", 30), 10), "reshard to 10 shards")
	small := fill(t, 8, 3, "---", 60)
	small.join("new/1", "")
	small.ownMemory["new/1"] = maxMemory / 2
	check(small, "node new holds no data, because its max_memory is too low")
}

// Each node has one full shard and two empty ones, so by slots all nodes are 60% full.
func TestUnevenShardsMoveByTheirSize(t *testing.T) {
	for pick := range 3 {
		f := fill(t, 6, 1, "--", 60)
		f.shardBytes = make([]int64, 6)
		full := map[int]bool{}
		for _, n := range f.Topology.Nodes {
			var held []int
			for number := range 6 {
				if f.Topology.Groups[number].Hosts(n.ID) {
					held = append(held, number)
				}
			}
			f.shardBytes[held[pick]], full[held[pick]] = maxMemory*6/10, true
		}
		apart := func(when string) {
			t.Helper()
			f.govern()
			holders := map[string]bool{}
			for number := range full {
				holders[f.Topology.Groups[number].Replicas[0]] = true
			}
			if len(holders) != len(full) {
				t.Errorf("%s, one node has both full shards: %s", when, f.Topology.Encode())
			}
		}
		f.join("new/1", "")
		apart("after a join")
		for _, n := range f.Topology.Nodes {
			_ = f.command(false, func(c *topology.Topology) error { c.Node(n.ID).Draining = true; return nil }) // which may be refused
			apart("after a drain of " + n.ID)
			f.Topology.Node(n.ID).Draining = false
		}
	}
}

// The shards that a new node would get by their slots hold all the data, and each is small beside the node's memory.
func TestSmallShardsDoNotAddUpBeyondTheLimit(t *testing.T) {
	even := fill(t, 64, 1, "--", 40)
	even.join("new/1", "")
	even.govern()

	f := fill(t, 64, 1, "--", 84)
	f.shardBytes = make([]int64, 64)
	for number := range f.shardBytes {
		if even.Topology.Groups[number].Hosts("new/1") {
			f.shardBytes[number] = maxMemory * 8 / 100
		}
	}
	f.join("new/1", "")
	f.govern()
	var held int64
	for number, bytes := range f.shardBytes {
		if f.Topology.Groups[number].Hosts("new/1") {
			held += bytes
		}
	}
	if held == 0 || held > maxMemory {
		t.Errorf("the new node is %d%% full", held*100/maxMemory)
	}
}

func TestCacheEvictsForAnOperatorsCommand(t *testing.T) {
	remove := func(c *topology.Topology) error { return c.Remove(c.Node("n3/1")) }
	for name, change := range map[string]func(*topology.Topology) error{
		"drain":       func(c *topology.Topology) error { c.Node("n3/1").Draining = true; return nil },
		"remove":      remove,
		"more copies": func(c *topology.Topology) error { c.Rules.Replicas = 2; return nil },
		"move":        func(c *topology.Topology) error { return c.BeginMove(slot.Range{Last: 4000}, 1) },
	} {
		for evictable, fits := range map[int64]bool{0: false, 10: false, 70: true, 100: true} {
			f := fill(t, 4, 1, "xxxx", 100)
			f.evictablePercent = evictable
			err := f.command(false, change)
			if f.govern(); (err == nil) != fits || f.Waits() != nil || (f.peakPercent > 150) != fits {
				t.Errorf("%s with %d%% to evict: %v; up to %d%%; %v", name, evictable, err, f.peakPercent, f.Waits())
			}
		}
	}

	// The loss of a node evicts nothing, and nor does a command that moves nothing. The node's removal does.
	f := fill(t, 4, 3, "xxxx", 100)
	f.evictablePercent, f.health["n3/1"] = 100, topology.Lost
	must(t, f.command(false, func(*topology.Topology) error { return nil }))
	if f.govern(); f.Waits() == nil {
		t.Error("the copies of a lost node have moved")
	}
	must(t, f.command(false, remove))
	if f.govern(); f.Waits() != nil || f.Topology.Load("n3/1") > 0 {
		t.Errorf("after the removal: %v", f.Waits())
	}
}
