package crdt

import (
	"errors"
	"slices"
)

// Why a replica does not take something. It has not changed then.
var (
	// ErrEarly says that a delta has seen changes which have not arrived. It can be applied behind them, or behind
	// a state that has them.
	ErrEarly = errors.New("the change has come before others that it has seen")
	// ErrStale says that a state is older than what its site has reported since, or that its site was left behind.
	ErrStale = errors.New("the other site lacks changes that are settled here")
	// ErrLeftBehind says that the others have settled without this site. It has to begin anew, as another site.
	ErrLeftBehind = errors.New("this site lacks changes that the others have settled")
	// ErrStranger says that a site is no peer, or that it reports of one that is none.
	ErrStranger = errors.New("the site is no peer")
)

// A State is all that a site has at one moment. Immutable.
type State[V Value[V]] struct {
	Site    Site
	Seen    Vector
	Horizon Horizon
	Value   V
}

// A Delta is one change. Immutable.
type Delta[V Value[V]] struct {
	Dot   Dot
	Stamp Stamp
	// Seen and Horizon are those of its site before it.
	Seen    Vector
	Horizon Horizon
	Change  V
}

// A Replica is one site's copy of a value. Owned by one goroutine.
//
// What it hands out is a promise: a replica that is to outlive its process is stored before its deltas, states and
// reports leave. One that goes back to an older copy must take another site's number.
type Replica[V Value[V]] struct {
	state    State[V]
	progress progress
}

// NewReplica makes an empty one. Its peers are all other sites that have the value.
func NewReplica[V Value[V]](site Site, peers ...Site) *Replica[V] {
	if site == 0 {
		panic("crdt: sites are numbered from 1")
	}
	r := &Replica[V]{state: State[V]{Site: site}, progress: progress{peers: map[Site]Report{}}}
	for _, peer := range peers {
		r.AddPeer(peer)
	}
	return r
}

// AddPeer counts another site. One that comes later is added everywhere first, and then merges a state before it
// does anything else.
func (r *Replica[V]) AddPeer(site Site) {
	if site != 0 && !r.knows(site) {
		r.progress.peers[site] = Report{}
	}
}

// RemovePeer lets changes settle without a site, once it is removed everywhere. Its number is not used again.
func (r *Replica[V]) RemovePeer(site Site) {
	p := &r.progress
	if _, was := p.peers[site]; !was {
		return
	}
	delete(p.peers, site)
	// The others may have taken more of its changes since they reported.
	for peer := range p.peers {
		p.peers[peer] = Report{}
	}
	p.proposed = Horizon{}
}

func (r *Replica[V]) knows(site Site) bool {
	_, peer := r.progress.peers[site]
	return peer || site == r.state.Site
}

// Value is what the site has now.
func (r *Replica[V]) Value() V { return r.state.Value }

// State is what another site can Merge.
func (r *Replica[V]) State() State[V] { return r.state }

// Change makes the change that f returns for the present value. The delta is for the other sites.
func (r *Replica[V]) Change(stamp Stamp, f func(Event, V) V) Delta[V] {
	s := &r.state
	e := Event{Dot: DotOf(s.Site, s.Seen.Count(s.Site)+1), Stamp: stamp, common: r.progress.common}
	d := Delta[V]{Dot: e.Dot, Stamp: stamp, Seen: s.Seen, Horizon: s.Horizon, Change: f(e, s.Value)}
	r.take(d.Change, d.Seen.With(d.Dot), d.Horizon, false)
	return d
}

// Apply takes in the change of another site. One that it has already is no error.
func (r *Replica[V]) Apply(d Delta[V]) error {
	switch s := &r.state; {
	case s.Seen.Has(d.Dot):
		return nil
	case !r.knows(d.Dot.Site()):
		return ErrStranger
	case !d.Seen.Covers(s.Horizon.Settled):
		return ErrStale
	case !s.Seen.Covers(d.Seen):
		return ErrEarly
	}
	r.take(d.Change, d.Seen.With(d.Dot), d.Horizon, false)
	return nil
}

// Merge takes in all changes that another site had seen.
func (r *Replica[V]) Merge(other State[V]) error {
	switch s := &r.state; {
	case s.Seen.Covers(other.Seen):
	case !r.knows(other.Site):
		return ErrStranger
	case !other.Seen.Covers(s.Horizon.Floor):
		return ErrStale
	case len(s.Seen) == 0:
		other.Site = s.Site
		*s, r.progress.common = other, other.Horizon.Settled
	case !s.Seen.Covers(other.Horizon.Floor):
		return ErrLeftBehind
	default:
		r.take(other.Value, other.Seen, other.Horizon, true)
	}
	return nil
}

func (r *Replica[V]) take(other V, seen Vector, h Horizon, whole bool) {
	s := &r.state
	s.Horizon = s.Horizon.union(h)
	s.Value = s.Value.Merge(other, Meeting{Mine: s.Seen, Theirs: seen, Horizon: s.Horizon, Whole: whole})
	s.Seen = s.Seen.Union(seen)
}

// Report is what the peers are to Hear now and then.
func (r *Replica[V]) Report() Report {
	return Report{Site: r.state.Site, Peers: r.progress.sites(), Seen: r.state.Seen, Common: r.progress.common}
}

// Hear takes in the report of a peer.
func (r *Replica[V]) Hear(news Report) error {
	known, peer := r.progress.peers[news.Site]
	if !peer || slices.ContainsFunc(news.Peers, func(site Site) bool { return !r.knows(site) }) {
		return ErrStranger
	}
	r.progress.peers[news.Site] = Report{Seen: known.Seen.Union(news.Seen), Common: known.Common.Union(news.Common)}
	return nil
}

// Settle forgets what the reports allow. It walks the whole value, and is called now and then.
func (r *Replica[V]) Settle() {
	s := &r.state
	s.Horizon = r.progress.advance(s.Horizon, s.Seen)
	s.Value = s.Value.Settle(s.Horizon)
}

// Unsettled counts the dots that the value still needs. It walks the whole value.
func (r *Replica[V]) Unsettled() int {
	var e Encoder
	r.state.Value.Encode(&e)
	return e.unsettled
}
