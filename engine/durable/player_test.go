package durable

import (
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/internal/commands/strings"
	"hyperkv/internal/config"
	"hyperkv/internal/effect"
	"hyperkv/shard"
)

func TestReplayOfSetAllocatesNothing(t *testing.T) {
	e, err := engine.New(engine.Options{Config: config.Default(), Families: []engine.Family{strings.Family}})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	p := &player{engine: e, replayer: e.NewReplayer(0, len(e.Shards.Shards))}
	key := []byte("key")
	for e.Shards.Of(key, shard.Hash(key)) != e.Shards.Shards[0] {
		key = append(key, '+')
	}
	effects := []effect.Effect{{Args: [][]byte{[]byte("SET"), key, []byte("value")}}}
	allocations := testing.AllocsPerRun(1000, func() {
		if err := p.Play(effects, false); err != nil {
			t.Fatal(err)
		}
	})
	if allocations != 0 {
		t.Errorf("%v allocations for each SET", allocations)
	}
}
