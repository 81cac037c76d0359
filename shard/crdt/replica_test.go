package crdt_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"hyperkv/shard/crdt"
)

func Example() {
	a, b := crdt.NewReplica[crdt.Set](1, 2), crdt.NewReplica[crdt.Set](2, 1) // a site, and its peers
	added := a.Change(0, func(e crdt.Event, s crdt.Set) crdt.Set { return s.Add(e, "milk", "eggs") })
	_ = b.Apply(added)

	// Concurrently, one removes what the other adds again.
	a.Change(0, func(e crdt.Event, s crdt.Set) crdt.Set { return s.Remove(e, "milk", "eggs") })
	b.Change(0, func(e crdt.Event, s crdt.Set) crdt.Set { return s.Add(e, "milk") })

	_ = a.Merge(b.State())
	fmt.Println(slices.Collect(a.Value().Members)) // [milk]

	// Output: [milk]
}

type setReplica = crdt.Replica[crdt.Set]

func add(r *setReplica, member string) crdt.Delta[crdt.Set] {
	return r.Change(0, func(e crdt.Event, s crdt.Set) crdt.Set { return s.Add(e, member) })
}

func remove(r *setReplica, member string) {
	r.Change(0, func(e crdt.Event, s crdt.Set) crdt.Set { return s.Remove(e, member) })
}

func settle[V crdt.Value[V]](replicas ...*crdt.Replica[V]) {
	for range 4 {
		for _, to := range replicas {
			for _, from := range replicas {
				_ = to.Hear(from.Report()) // not its own
			}
			to.Settle()
		}
	}
}

// The case of horizon.go: both sites have seen both additions, and each lacks the removal of the one that it holds.
func TestDotThatAllHaveSeenIsNotSettledYet(t *testing.T) {
	a, b := crdt.NewReplica[crdt.Set](1, 2), crdt.NewReplica[crdt.Set](2, 1)
	ofA, ofB := add(a, "x"), add(b, "x")
	remove(a, "x")
	remove(b, "x")
	must(t, errors.Join(a.Apply(ofB), b.Apply(ofA)))
	settle(a, b)
	if must(t, a.Merge(b.State())); a.Value().Has("x") {
		t.Error("x was removed as often as it was added, and is there")
	}
}

func TestWhatAReplicaRefuses(t *testing.T) {
	a, b, c := crdt.NewReplica[crdt.Set](1, 2, 3), crdt.NewReplica[crdt.Set](2, 1, 3), crdt.NewReplica[crdt.Set](3, 1, 2)
	f := func(what string, err, want error) {
		if t.Helper(); err != want {
			t.Errorf("%s: %v, want %v", what, err, want)
		}
	}
	first, second, lonely := add(a, "x"), add(a, "y"), add(c, "z")
	f("a delta ahead of its time", b.Apply(second), crdt.ErrEarly)
	must(t, errors.Join(b.Apply(first), b.Apply(second)))
	if settle(a, b); a.Unsettled() != 2 {
		t.Errorf("%d dots are kept for a silent site", a.Unsettled())
	}

	a.RemovePeer(3)
	f("the report of a site that still counts on a removed one", a.Hear(b.Report()), crdt.ErrStranger)
	b.RemovePeer(3)
	if settle(a, b); a.Unsettled() != 0 {
		t.Errorf("%d dots are kept for a removed site", a.Unsettled())
	}
	f("its delta", a.Apply(lonely), crdt.ErrStranger)
	f("its state", a.Merge(c.State()), crdt.ErrStranger)
	f("a state for it", c.Merge(a.State()), crdt.ErrLeftBehind)
	a.AddPeer(3)
	f("its delta, if it is added again", a.Apply(lonely), crdt.ErrStale)
	f("its state then", a.Merge(c.State()), crdt.ErrStale)
	if members := fmt.Sprint(slices.Collect(a.Value().Members), slices.Collect(c.Value().Members)); members != "[x y] [z]" {
		t.Errorf("refusals have changed the sites: %s", members)
	}
}

// Neither a counter whose sites are apart, nor a set that is never at rest, keeps more the longer that goes on.
func TestBookkeepingIsBounded(t *testing.T) {
	apart := crdt.NewReplica[crdt.Counter](1, 2)
	a, b := crdt.NewReplica[crdt.Keyspace](1, 2), crdt.NewReplica[crdt.Keyspace](2, 1)
	for i := range 300 {
		apart.Change(0, func(e crdt.Event, c crdt.Counter) crdt.Counter { return c.Add(e, crdt.Integer(1)) })
		must(t, errors.Join(b.Apply(a.Change(0, func(e crdt.Event, s crdt.Keyspace) crdt.Keyspace {
			return s.Change("k", run(e, s.Get("k"), "SADD", []string{fmt.Sprint(i)}))
		})), a.Hear(b.Report()), b.Hear(a.Report())))
		a.Settle()
		b.Settle()
	}
	if apart.Value().Sum().String() != "300" || apart.Unsettled() > 2 || a.Unsettled() > 10 {
		t.Errorf("the counter stands at %v with %d dots, and the set has %d", apart.Value().Sum(), apart.Unsettled(), a.Unsettled())
	}
}

// The first addition of a run is settled when a Clear arrives that has seen only that one.
func TestClearOfTheSettledPartOfARun(t *testing.T) {
	a, b := crdt.NewReplica[crdt.Cell](1, 2), crdt.NewReplica[crdt.Cell](2, 1)
	add := func(e crdt.Event, c crdt.Cell) crdt.Cell { return c.Add(e, crdt.Integer(1)) }
	must(t, b.Apply(a.Change(0, add)))
	second := a.Change(0, add)
	must(t, b.Hear(a.Report()))
	b.Settle()
	must(t, a.Hear(b.Report()))
	a.Settle()
	cleared := b.Change(0, func(e crdt.Event, c crdt.Cell) crdt.Cell { return c.Clear(e) })
	must(t, errors.Join(b.Apply(second), a.Hear(b.Report())))
	a.Settle()
	must(t, a.Apply(cleared))
	if text, _ := a.Value().Get(); text != "1" || !a.State().Horizon.Settled.Has(crdt.DotOf(1, 1)) {
		t.Errorf("it stands at %s, with %v settled", text, a.State().Horizon.Settled)
	}
}

// A peer may have taken a change of a removed site after its last report.
func TestReportsFromBeforeARemovalDoNotCount(t *testing.T) {
	var sites []*crdt.Replica[crdt.Register]
	for site := range crdt.Site(3) {
		sites = append(sites, crdt.NewReplica[crdt.Register](site+1, 1, 2, 3))
	}
	a, b, c := sites[0], sites[1], sites[2]
	earlier := c.Change(1, func(e crdt.Event, r crdt.Register) crdt.Register { return r.Set(e, "earlier") })
	later := a.Change(2, func(e crdt.Event, r crdt.Register) crdt.Register { return r.Set(e, "later") })
	must(t, errors.Join(b.Apply(later), c.Apply(later)))
	settle(a, b, c)
	must(t, b.Apply(earlier))
	a.RemovePeer(3)
	a.Settle()
	must(t, a.Merge(b.State()))
	if text, _ := a.Value().Get(); text != "later" {
		t.Errorf("the %s write has won", text)
	}
}
