package shard

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
)

func TestUsedAtMost(t *testing.T) {
	const shards = 5
	s := newTester(t, shards, false, Hooks{OtherBytes: func() int64 { return 1 << 20 }})
	r := rand.New(rand.NewPCG(1, 2))
	for i := range 4000 {
		s.set(r.IntN(2), strconv.Itoa(r.IntN(500)), strings.Repeat("x", r.IntN(1<<(16-i/300))), 0)
		if used, most := s.Used(), s.UsedAtMost(); most < used || most > used+2*shards*roughStep {
			t.Fatalf("write %d: at most %d bytes, of %d", i, most, used)
		}
	}
}
