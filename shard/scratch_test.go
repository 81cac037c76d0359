package shard

import (
	"testing"

	"hyperkv/internal/effect"
)

func TestScratchOfOneHugeUnitIsNotKept(t *testing.T) {
	for count, keeps := range map[int]bool{1000: true, 100_000: false} {
		effects, needs := effectBuffer{list: make([]effect.Effect, count), args: make([][]byte, count)}, Needs{make([]Need, count)}
		effects.reset()
		needs.Reset()
		for name, room := range map[string]int{"effects": cap(effects.list), "arguments": cap(effects.args), "needs": cap(needs[0])} {
			if room >= count != keeps {
				t.Errorf("after %d %s there is room for %d", count, name, room)
			}
		}
	}
}
