package clustertest_test

import (
	"testing"

	"hyperkv/internal/topology"
)

func TestSuggestionsRaiseTheLevelAndSurviveAFailover(t *testing.T) {
	tell(t, "", func(s story) {
		level := func() int { return s.Status(a).Topology.Level }
		if s.client(a).Expect("FT.SUGGET k a;FT.SUGLEN k", "(empty array); 0"); level() >= topology.SixthLevel {
			s.Error("reads have raised the level")
		}
		if s.client(a).Expect("FT.SUGADD k apple 2 PAYLOAD p;FT.SUGADD k Apricot 1;FT.SUGADD k Apricot 9 INCR", "1; 2; 2"); level() != topology.SixthLevel {
			s.Errorf("a suggestion leaves the level at %d", level())
		}
		s.agree(a, b, c)
		s.lead(b, "")
		s.client(c).Expect("FT.SUGGET k ap", "[Apricot apple]")
		s.Kill(b)
		s.client(c).Awaits("FT.SUGGET k appe FUZZY WITHPAYLOADS", "[apple p]")
	})
}
