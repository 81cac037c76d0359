package topology

import (
	"maps"
	"math"
	"slices"
)

// Health is how a node is, for one who places replicas.
type Health uint8

const (
	// Up nodes take replicas.
	Up Health = iota
	// Down nodes keep theirs.
	Down
	// Lost nodes have been down for so long that theirs are made anew.
	Lost
)

const (
	// balancingMax is how many replicas move at a time for the sake of balance.
	balancingMax = 2
	// What it costs to have a replica on a node, beside 1 for each other that is there.
	costOfZone     = 1 << 10 // for each of its group in the same zone
	costOfUnwanted = 1 << 20
)

// Place takes the next steps towards replicas that are on wanted nodes, in different zones, and equally many
// everywhere, in that order. It also forgets nodes that have left, and lets Level and Site follow the cards. It says
// whether anything has changed.
func (t *Topology) Place(health func(id string) Health) (changed bool) {
	p := placement{t, health}
	for number := range t.Groups {
		changed = p.grow(number) || p.shrink(number) || p.swap(number) || changed
	}
	before, level := len(t.Nodes), Level
	t.Nodes = slices.DeleteFunc(t.Nodes, func(n Node) bool {
		return n.Leaving && !slices.ContainsFunc(t.Groups, func(g Group) bool { return g.Hosts(n.ID) })
	})
	for _, n := range t.Nodes {
		level = min(level, n.Level)
	}
	changed = changed || len(t.Nodes) < before || level > t.Level
	t.Level = max(t.Level, level)
	return t.followCards() || changed
}

// Load is of how many groups with keys a node is to have replicas.
func (t *Topology) Load(id string) (groups int) {
	for _, g := range t.Groups[:t.Meta()] {
		if slices.Contains(g.Replicas, id) {
			groups++
		}
	}
	return groups
}

type placement struct {
	*Topology
	health func(id string) Health
}

// size is how many replicas a group is to have. The meta group survives what the others do, and more where it can.
func (p placement) size(number int) int {
	switch staying := p.staying(); {
	case number != p.Meta():
		return p.Copies()
	case staying >= 5:
		return max(5, p.Copies())
	default:
		return max(min(staying, 3), p.Copies())
	}
}

// cost is that of a replica on a node, beside the others of its group but one.
func (p placement) cost(number int, n *Node, but string) (cost int) {
	replicas := p.Groups[number].Replicas
	if number != p.Meta() {
		if cost = p.Load(n.ID); slices.Contains(replicas, n.ID) {
			cost--
		}
	}
	for _, id := range replicas {
		if id != but && n.Zone != "" && p.Node(id).Zone == n.Zone {
			cost += costOfZone
		}
	}
	if n.Draining || p.health(n.ID) == Lost {
		cost += costOfUnwanted
	}
	return cost
}

// cheapest is where a new replica belongs that takes the place of another, or of none; "" if nowhere.
func (p placement) cheapest(number int, instead string) (id string, cost int) {
	cost = math.MaxInt32
	for i := range p.Nodes {
		n := &p.Nodes[(i+number)%len(p.Nodes)] // so that the same nodes are not always together
		if n.Draining || p.health(n.ID) != Up || slices.Contains(p.Groups[number].Replicas, n.ID) {
			continue
		}
		if c := p.cost(number, n, instead); c < cost {
			id, cost = n.ID, c
		}
	}
	return id, cost
}

func (p placement) grow(number int) bool {
	g := &p.Groups[number]
	if len(g.Replicas) >= p.size(number) {
		return false
	}
	id, _ := p.cheapest(number, "")
	if id != "" {
		g.add(id, p.Epoch)
	}
	return id != ""
}

func (p placement) shrink(number int) bool {
	g := &p.Groups[number]
	if len(g.Replicas) <= p.size(number) {
		return false
	}
	cost := func(id string) int { return p.cost(number, p.Node(id), id) + int(p.health(id))*costOfUnwanted }
	g.retire(slices.MaxFunc(g.Replicas, func(a, b string) int { return cost(a) - cost(b) }))
	return true
}

func (p placement) swap(number int) bool {
	g := &p.Groups[number]
	from, to, gain := "", "", 0
	for _, id := range g.Replicas {
		other, cost := p.cheapest(number, id)
		if saved := p.cost(number, p.Node(id), id) - cost; saved > gain {
			from, to, gain = id, other, saved
		}
	}
	if gain == 0 || gain < costOfUnwanted/2 && !p.mayBalance(g) {
		return false
	}
	g.retire(from)
	g.add(to, p.Epoch)
	return true
}

func (p placement) mayBalance(g *Group) bool {
	moving := 0
	for _, other := range p.Groups {
		moving += len(other.Retiring)
	}
	return moving < balancingMax && len(g.Retiring) == 0 && !slices.ContainsFunc(g.Replicas, func(id string) bool { return p.health(id) != Up })
}

func (g *Group) add(id string, epoch uint64) {
	if g.Added == nil {
		g.Added = map[string]uint64{}
	}
	if !g.Hosts(id) {
		g.Added[id] = epoch
	}
	g.Replicas, g.Retiring = append(g.Replicas, id), without(g.Retiring, id)
}

// ForgetRetiring says that these nodes are no members of the group any more.
func (g *Group) ForgetRetiring() {
	maps.DeleteFunc(g.Added, func(id string, _ uint64) bool { return slices.Contains(g.Retiring, id) })
	g.Retiring = nil
}

func (g *Group) retire(id string) {
	g.Replicas, g.Retiring = without(g.Replicas, id), append(g.Retiring, id)
	if g.Pinned == id {
		g.Pinned = ""
	}
}

func without(ids []string, id string) []string {
	return slices.DeleteFunc(ids, func(other string) bool { return other == id })
}
