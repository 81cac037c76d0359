package topology

import (
	"cmp"
	"iter"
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

// Conditions are what placement knows of the nodes, beside the topology.
type Conditions struct {
	Health func(id string) Health
	// Filling reports whether a node's replica of a group has yet to catch up. No replica is added to a group with keys while
	// balancingMax others are being filled. With nil, all missing replicas are added at once.
	Filling  func(id string, group int) bool
	capacity capacity
}

// Conditions are those of the reports, without Filling.
func (s *Status) Conditions() Conditions {
	return Conditions{capacity: s.capacity(), Health: func(id string) Health {
		if s.Reports[id].Lost {
			return Lost
		}
		return s.Health(id)
	}}
}

// Place takes the next steps towards replicas that are on wanted nodes, in different zones, and for equally many
// slots everywhere, in that order, as far as nodes have room: see capacity.go. It also forgets nodes that have left, and
// lets Site follow the cards. It says whether anything has changed.
func (t *Topology) Place(c Conditions) (changed bool) {
	if t.RecoveryPending() {
		return false
	}
	p := t.placement(c)
	var sound []int
	for number := range t.Groups { // first, so that balancing takes no room from a repair
		if !p.callOff(number) && !p.takeBack(number) && !p.grow(number) && !p.shrink(number) && !p.repair(number) {
			sound = append(sound, number)
		}
	}
	changed = len(sound) < len(t.Groups)
	for _, number := range sound {
		changed = p.rebalance(number) || changed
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
	Conditions
	weights balance
	room    *room // as it was before the first step
}

func (t *Topology) placement(c Conditions) placement {
	return placement{Topology: t, Conditions: c, weights: t.balance(), room: new(c.capacity.under(t))}
}

func (p placement) wanted(id string) bool { return !p.Node(id).Draining && p.Health(id) != Lost }

func majorityUp(ids []string, health func(id string) Health) bool {
	up := 0
	for _, id := range ids {
		if health(id) == Up {
			up++
		}
	}
	return 2*up > len(ids)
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
	if n.Draining || p.Health(n.ID) == Lost {
		cost += costOfUnwanted
	}
	return cost
}

// candidates are the nodes that could take a replica of a group, if they have room.
func (p placement) candidates(number int) iter.Seq[*Node] {
	return func(yield func(*Node) bool) {
		for i := range p.Nodes {
			n := &p.Nodes[(i+number)%len(p.Nodes)] // so that the same nodes are not always together
			if !n.Draining && p.Health(n.ID) == Up && !slices.Contains(p.Groups[number].Replicas, n.ID) && !yield(n) {
				return
			}
		}
	}
}

// cheapest is where a new replica belongs that takes the place of another, or of none; "" if nowhere. The replica may fill a
// percentage of the node's memory.
func (p placement) cheapest(number int, instead string, percent int) (id string, cost int) {
	cost = math.MaxInt32
	for n := range p.candidates(number) {
		c := p.cost(number, n, instead)
		if c < cost && (number == p.Meta() || p.Groups[number].Hosts(n.ID) || p.room.takesReplica(p.Topology, n.ID, number, percent)) {
			id, cost = n.ID, c
		}
	}
	return id, cost
}

// callOff ends a move whose receiver has gone down before it was filled. The move would wait for that node, with the giver kept meanwhile.
func (p placement) callOff(number int) bool {
	g := &p.Groups[number]
	giver := slices.IndexFunc(g.Retiring, func(id string) bool { return p.Health(id) == Up })
	if giver < 0 || p.Filling == nil {
		return false
	}
	receiver := slices.MaxFunc(g.Replicas, func(a, b string) int { return cmp.Compare(g.Added[a], g.Added[b]) })
	if g.Added[receiver] == 0 || p.Health(receiver) == Up || !p.Filling(receiver, number) {
		return false
	}
	g.add(g.Retiring[giver], p.Epoch)
	g.retire(receiver)
	return true
}

// takeBack keeps a retiring replica in the place of one that is down, if the group would otherwise be left without a majority.
func (p placement) takeBack(number int) bool {
	g := &p.Groups[number]
	back := slices.IndexFunc(g.Retiring, func(id string) bool { return p.wanted(id) && p.Health(id) == Up })
	if back < 0 || majorityUp(g.Replicas, p.Health) {
		return false
	}
	g.add(g.Retiring[back], p.Epoch)
	g.retire(g.Replicas[slices.IndexFunc(g.Replicas, func(id string) bool { return p.Health(id) != Up })])
	return true
}

func (p placement) grow(number int) bool {
	g := &p.Groups[number]
	if len(g.Replicas) >= p.size(number) || number != p.Meta() && !p.mayGrow() {
		return false
	}
	id, _ := p.cheapest(number, "", repairPercentMax)
	if id != "" {
		g.add(id, p.Epoch)
	}
	return id != ""
}

// mayGrow reports whether fewer than balancingMax added replicas are being filled. Nodes that are not up fill none.
func (p placement) mayGrow() bool {
	if p.Filling == nil {
		return true
	}
	count := 0
	for number, g := range p.Groups[:p.Meta()] {
		for _, id := range g.Replicas {
			if g.Added[id] != 0 && p.Health(id) == Up && p.Filling(id, number) {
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
	cost := func(id string) int { return p.cost(number, p.Node(id), id) + int(p.Health(id))*costOfUnwanted }
	g.retire(slices.MaxFunc(g.Replicas, func(a, b string) int { return cost(a) - cost(b) }))
	return true
}

// repair moves a replica off a node that is not wanted. For a lost node's replica, which nobody has asked to move, a node with
// memory to spare goes before one in the right zone.
func (p placement) repair(number int) bool {
	return p.swap(number, balancePercentMax, func(id string) bool { return p.Health(id) == Lost && !p.Node(id).Draining }) ||
		p.swap(number, repairPercentMax, func(id string) bool { return !p.wanted(id) })
}

func (p placement) rebalance(number int) bool {
	return !p.moves(number) && p.mayBalance(&p.Groups[number]) && p.swap(number, balancePercentMax, p.wanted)
}

// swap moves the one of some replicas whose move lowers the cost most.
func (p placement) swap(number, percent int, movable func(id string) bool) bool {
	g := &p.Groups[number]
	from, to, gain := "", "", 0
	for _, id := range g.Replicas {
		if !movable(id) {
			continue
		}
		other, cost := p.cheapest(number, id, percent)
		if saved := p.cost(number, p.Node(id), id) - cost; saved > gain {
			from, to, gain = id, other, saved
		}
	}
	if gain == 0 {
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
	return moving < balancingMax && len(g.Retiring) == 0 && !slices.ContainsFunc(g.Replicas, func(id string) bool { return p.Health(id) != Up })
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
