package crdt

import (
	"maps"
	"slices"
)

// That all sites have seen a dot is not enough to forget it. Two sites each add x and remove it again, and each
// hears of the other's addition, but not yet of the removal. If both forgot the dot that they hold, their states
// would look alike, and x would outlive a merge of them. So a dot is settled in three steps, each of which takes a
// report of every site:
//
//	all have seen it                       it is common
//	all know that it is common             what they had seen by then is the floor
//	all have seen the floor                it is settled
//
// Every change that is not in the floor has seen all that is settled. So it replaces all that is settled in a place
// or none of it, and one dot can stand for all. The second step is for counters: see run.

// A Horizon says which dots are settled. Immutable.
type Horizon struct {
	Settled Vector
	// Floor is what every site has seen at least. A state without it cannot be merged any more.
	Floor Vector
	// flushing says that a Keyspace was cleared beyond the horizon.
	flushing bool
}

func (h Horizon) union(other Horizon) Horizon {
	return Horizon{Settled: h.Settled.Union(other.Settled), Floor: h.Floor.Union(other.Floor)}
}

// A Report tells other sites how far one is. Reports may be lost, repeated and reordered.
type Report struct {
	Site         Site
	Peers        []Site
	Seen, Common Vector
}

// progress is what a site knows of how far its peers are.
type progress struct {
	peers  map[Site]Report // of which only the vectors count
	common Vector
	// proposed holds once its floor is common.
	proposed Horizon
}

func (p *progress) sites() []Site { return slices.Sorted(maps.Keys(p.peers)) }

// advance returns the horizon of a site, given the one that it has, and what it has seen.
func (p *progress) advance(h Horizon, seen Vector) Horizon {
	common := seen
	for _, r := range p.peers {
		common = common.Intersection(r.Seen)
	}
	p.common = p.common.Union(common)
	if !p.common.Covers(p.proposed.Floor) {
		return h
	}
	h, p.proposed = h.union(p.proposed), Horizon{Settled: p.common, Floor: seen}
	for _, r := range p.peers {
		p.proposed = Horizon{Settled: p.proposed.Settled.Intersection(r.Common), Floor: p.proposed.Floor.Union(r.Seen)}
	}
	if h.Settled.Covers(p.proposed.Settled) { // its floor would only hold up the next
		p.proposed = Horizon{}
	}
	if p.common.Covers(p.proposed.Floor) {
		return h.union(p.proposed)
	}
	return h
}
