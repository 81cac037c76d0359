package crdttest_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"hyperkv/shard/crdt"
	"hyperkv/shard/crdt/crdttest"
)

// A Cart is a type of the user's own, which delegates to its field.
type Cart struct{ items crdt.Set }

func (c Cart) Merge(other Cart, m crdt.Meeting) Cart { return Cart{c.items.Merge(other.items, m)} }
func (c Cart) Settle(h crdt.Horizon) Cart            { return Cart{c.items.Settle(h)} }
func (c Cart) Clear(e crdt.Event) Cart               { return Cart{c.items.Clear(e)} }
func (c Cart) Exists() bool                          { return c.items.Exists() }
func (c Cart) IsZero() bool                          { return c.items.IsZero() }
func (c Cart) Encode(e *crdt.Encoder)                { c.items.Encode(e) }
func (c Cart) Decode(d *crdt.Decoder) Cart           { return Cart{c.items.Decode(d)} }
func (c Cart) String() string                        { return fmt.Sprint(slices.Sorted(c.items.Members)) }

func randomChange(r *rand.Rand, e crdt.Event, _ crdt.Vector, c Cart) Cart {
	item := fmt.Sprint("item", r.IntN(4))
	if r.IntN(3) == 0 {
		return Cart{c.items.Remove(e, item)}
	}
	return Cart{c.items.Add(e, item)}
}

func TestExampleOfTheManual(t *testing.T) {
	if testing.Short() {
		crdttest.Check(t, 0, crdttest.Subject[Cart]{Change: randomChange, Show: Cart.String})
		return
	}
	for seed := range uint64(1000) {
		crdttest.Check(t, seed, crdttest.Subject[Cart]{Change: randomChange, Show: Cart.String})
	}
}
