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

func allUp(string) Health { return Up }

const (
	// balancingMax is how many replicas move at a time for the sake of balance.
	balancingMax = 2
	// What it costs to have a replica on a node, beside the node's load: see balance.
	costOfZone     = 1 << 16 // for each of its group in the same zone
	costOfUnwanted = 1 << 24
)

// Place takes the next steps towards replicas that are on wanted nodes, in different zones, and for equally many
// slots everywhere, in that order. It also forgets nodes that have left, and lets Site follow the cards. It says
// whether anything has changed.
func (t *Topology) Place(health func(id string) Health) (changed bool) {
	return t.PlacePaced(health, nil)
}

// PlacePaced is Place that adds no replica to a group with keys while balancingMax others are being filled. filling reports
// whether a node's replica of a group has yet to catch up. With nil, all missing replicas are added at once.
func (t *Topology) PlacePaced(health func(id string) Health, filling func(id string, group int) bool) (changed bool) {
	if t.RecoveryPending() {
		return false
	}
	p := placement{Topology: t, health: health, filling: filling, weights: t.balance()}
	for number := range t.Groups {
		changed = p.grow(number) || p.shrink(number) || p.swap(number) || changed
	}
	before := len(t.Nodes)
	t.Nodes = slices.DeleteFunc(t.Nodes, func(n Node) bool {
		return n.Leaving && !slices.ContainsFunc(t.Groups, func(g Group) bool { return g.Hosts(n.ID) })
	})
	changed = changed || len(t.Nodes) < before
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
	health  func(id string) Health
	filling func(id string, group int) bool // see PlacePaced
	weights balance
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
		cost = p.weights.load(number, func(group int) bool { return slices.Contains(p.Groups[group].Replicas, n.ID) })
		if slices.Contains(replicas, n.ID) {
			cost -= p.weights.relief(number)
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
	if len(g.Replicas) >= p.size(number) || number != p.Meta() && !p.mayGrow() {
		return false
	}
	id, _ := p.cheapest(number, "")
	if id != "" {
		g.add(id, p.Epoch)
	}
	return id != ""
}

// mayGrow reports whether fewer than balancingMax added replicas are being filled. Nodes that are not up fill none.
func (p placement) mayGrow() bool {
	if p.filling == nil {
		return true
	}
	count := 0
	for number, g := range p.Groups[:p.Meta()] {
		for _, id := range g.Replicas {
			if g.Added[id] != 0 && p.health(id) == Up && p.filling(id, number) {
				count++
			}
		}
	}
	return count < balancingMax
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
	if gain == 0 || gain < costOfUnwanted/2 && (p.moves(number) || !p.mayBalance(g)) {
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
