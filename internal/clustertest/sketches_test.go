package clustertest_test

import (
	"testing"

	"hyperkv/internal/topology"
)

func TestSketchesRaiseTheLevelAndSurviveAFailover(t *testing.T) {
	tell(t, "", func(s story) {
		level := func() int { return s.Status(a).Topology.Level }
		if s.client(a).Expect("BF.EXISTS k a;CF.COUNT k a", "0; 0"); level() >= topology.SixthLevel {
			s.Error("reads have raised the level")
		}
		if s.client(a).Expect("BF.MADD bloom a b", "[1 1]"); level() != topology.SixthLevel {
			s.Errorf("a filter leaves the level at %d", level())
		}
		s.client(a).Expect("CF.ADD cuckoo a;CMS.INITBYDIM counts 9 2;CMS.INCRBY counts a 3;CMS.MERGE counts 1 counts WEIGHTS 2", "1; OK; [3]; OK")
		s.client(a).Expect("TOPK.RESERVE top 1 1 1 0.9;TOPK.INCRBY top a 9 b 500;TDIGEST.CREATE digest;TDIGEST.ADD digest 1 5", "OK; [(nil) a]; OK; OK")
		s.agree(a, b, c)
		s.lead(b, "")
		s.Kill(b)
		s.client(c).Awaits("BF.MEXISTS bloom a c", "[1 0]")
		s.client(c).Awaits("CF.EXISTS cuckoo a;CMS.QUERY counts a;TOPK.LIST top;TDIGEST.MAX digest", "1; [6]; [b]; 5")
	})
}

// A node of the last release would not know the setting.
func TestSettingOfFiltersRaisesTheLevel(t *testing.T) {
	tell(t, "", func(s story) {
		if s.client(a).Expect("CONFIG SET bf-initial-size 7", "OK"); s.Status(a).Topology.Level != topology.SixthLevel {
			s.Errorf("the level is %d", s.Status(a).Topology.Level)
		}
	})
}
