package shard

import (
	"testing"

	"hyperkv/internal/effect"
)

// However many events a unit has, it keeps only those that have to wait for what it records.
func TestManyEvents(t *testing.T) {
	for _, recorded := range []bool{true, false} {
		var sets, misses, recordedSets int
		hooks := Hooks{Event: func(_ *Shard, _ int, class EventClass, _ string, _ []byte) {
			if class == EventMiss {
				misses++
				return
			}
			if sets++; recorded && recordedSets == 0 {
				t.Fatal("an event is told before its effect is recorded")
			}
		}}
		if recorded {
			hooks.Effects = func(_ []*Shard, effects []effect.Effect) { recordedSets = len(effects) }
		}
		s := newTester(t, 1, false, hooks)
		s.EventClasses.Store(^0 &^ EventNew.Bit())
		key, none := []byte("k"), []byte("none")
		s.NewExclusive().Run(false, func(c *Call) {
			c.BeginUnit()
			for i := range 4 * eventsMost {
				c.Begin(0, [][]byte{[]byte("SET"), key})
				if i%64 == 0 {
					c.DB.Set(key, key, 0)
					c.settleEffects()
					c.Event(EventString, "set", key)
				}
				c.DB.Lookup(none)
				if len(c.events) > eventsMost {
					t.Fatalf("%d events are kept", len(c.events))
				}
			}
			c.EndUnit()
		})
		if misses != 4*eventsMost || sets != misses/64 {
			t.Errorf("%d misses and %d sets were told", misses, sets)
		}
	}
}
