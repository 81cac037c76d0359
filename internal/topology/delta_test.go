package topology_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"hyperkv/internal/topology"
)

func TestDeltaGivesTheSameTopology(t *testing.T) {
	random, base := rand.New(rand.NewPCG(1, 2)), found(2, 3, "---")
	base.Level = topology.LevelDeltas
	for range 300 {
		next := base.Next()
		next.Shared = map[string][]byte{}
		for range random.IntN(4) {
			next.Shared[fmt.Sprint(random.IntN(3))] = [][]byte{nil, {}, {1}, {2}}[random.IntN(4)]
		}
		before := base.Encode()
		got, err := topology.DecodeOn(next.EncodeOn(base), nil, next, base)
		if err != nil || !bytes.Equal(got.Encode(), next.Encode()) || !bytes.Equal(base.Encode(), before) {
			t.Fatalf("%s on %s: %v", next.EncodeOn(base), before, err)
		}
		base = got
	}
}

func TestDeltaNeedsItsBase(t *testing.T) {
	base := found(2, 3, "---")
	base.Level = topology.LevelFirst
	if next := base.Next(); !bytes.Equal(next.EncodeOn(base), next.Encode()) {
		t.Error("the last release would be sent a delta that it does not read")
	}
	base.Level, base.Epoch = topology.LevelDeltas, 7
	older, foreign, recovered := *base, *base, *base
	older.Epoch, foreign.ID, recovered.Recoveries = 6, "other", []topology.Recovery{{ID: "r"}}
	if _, err := topology.DecodeOn(base.Next().EncodeOn(base), &older, &foreign, &recovered); !errors.Is(err, topology.ErrNoBase) {
		t.Error(err)
	}
}
