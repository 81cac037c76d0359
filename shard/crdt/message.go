package crdt

import (
	"errors"
	"math"
)

// How deltas, states, reports and replicas are written. They have no checksum: that is for who stores or sends them.

// MarshalBinary implements encoding.BinaryMarshaler.
func (d Delta[V]) MarshalBinary() ([]byte, error) { return marshal(d) }

// UnmarshalBinary implements encoding.BinaryUnmarshaler.
func (d *Delta[V]) UnmarshalBinary(p []byte) error { return unmarshal(p, d) }

func (Delta[V]) letter() byte { return 'd' }

func (d Delta[V]) encode(e *Encoder) {
	e.Number(uint64(d.Stamp))
	State[V]{d.Dot.Site(), d.Seen, d.Horizon, d.Change}.encode(e)
}

func (Delta[V]) decode(d *Decoder) Delta[V] {
	stamp, s := Stamp(d.Number(math.MaxUint64)), State[V]{}.decode(d)
	return Delta[V]{DotOf(s.Site, s.Seen.Count(s.Site)+1), stamp, s.Seen, s.Horizon, s.Value}
}

// MarshalBinary implements encoding.BinaryMarshaler.
func (s State[V]) MarshalBinary() ([]byte, error) { return marshal(s) }

// UnmarshalBinary implements encoding.BinaryUnmarshaler.
func (s *State[V]) UnmarshalBinary(p []byte) error { return unmarshal(p, s) }

// UnmarshalRenumbered is UnmarshalBinary for a state whose sites have other numbers here: site n becomes sites[n-1].
// The new numbers must ascend, so that every order within the state is kept. The IDs of a Stream stay as they are.
func (s *State[V]) UnmarshalRenumbered(p []byte, sites []Site) error {
	if len(sites) == 0 || sites[0] == 0 {
		return errRenumbering
	}
	for i := 1; i < len(sites); i++ {
		if sites[i] <= sites[i-1] {
			return errRenumbering
		}
	}
	return unmarshal(p, s, sites...)
}

var errRenumbering = errors.New("crdt: the new site numbers must ascend, from 1 or more")

func (State[V]) letter() byte { return 's' }

func (s State[V]) encode(e *Encoder) {
	e.Number(uint64(s.Site))
	e.Vector(s.Seen)
	s.Horizon.encode(e)
	s.Value.Encode(e)
}

func (s State[V]) decode(d *Decoder) State[V] {
	s = State[V]{d.site(), d.Vector(), decodeHorizon(d), s.Value.Decode(d)}
	d.Require(s.Seen.Covers(s.Horizon.Floor))
	return s
}

func (h Horizon) encode(e *Encoder) {
	e.Vector(h.Settled)
	e.Vector(h.Floor)
}

func decodeHorizon(d *Decoder) Horizon {
	h := Horizon{Settled: d.Vector(), Floor: d.Vector()}
	d.Require(h.Floor.Covers(h.Settled))
	return h
}

// MarshalBinary implements encoding.BinaryMarshaler.
func (r Report) MarshalBinary() ([]byte, error) { return marshal(r) }

// UnmarshalBinary implements encoding.BinaryUnmarshaler.
func (r *Report) UnmarshalBinary(p []byte) error { return unmarshal(p, r) }

func (Report) letter() byte { return 'r' }

func (r Report) encode(e *Encoder) {
	e.Number(uint64(r.Site))
	e.Vector(r.Seen)
	e.Vector(r.Common)
	e.Count(len(r.Peers))
	for _, site := range r.Peers {
		e.Number(uint64(site))
	}
}

func (Report) decode(d *Decoder) Report {
	r := Report{Site: d.site(), Seen: d.Vector(), Common: d.Vector()}
	d.Require(r.Seen.Covers(r.Common))
	d.Each(func() { r.Peers = append(r.Peers, d.site()) })
	return r
}

// MarshalBinary implements encoding.BinaryMarshaler. What the peers have reported is left out: they report again.
func (r *Replica[V]) MarshalBinary() ([]byte, error) { return marshal(*r) }

// UnmarshalBinary implements encoding.BinaryUnmarshaler.
func (r *Replica[V]) UnmarshalBinary(p []byte) error { return unmarshal(p, r) }

func (Replica[V]) letter() byte { return 'R' }

func (r Replica[V]) encode(e *Encoder) {
	r.state.encode(e)
	r.Report().encode(e)
}

func (Replica[V]) decode(d *Decoder) Replica[V] {
	state, own := State[V]{}.decode(d), Report{}.decode(d)
	d.Require(own.Site == state.Site && state.Seen.Covers(own.Common))
	r := Replica[V]{state, progress{peers: map[Site]Report{}, common: own.Common}}
	for _, peer := range own.Peers {
		r.AddPeer(peer)
	}
	return r
}
