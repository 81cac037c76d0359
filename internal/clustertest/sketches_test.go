package clustertest_test

import "testing"

func TestSketchesSurviveAFailover(t *testing.T) {
	tell(t, "", func(s story) {
		s.client(a).Expect("BF.EXISTS k a;CF.COUNT k a", "0; 0")
		s.client(a).Expect("BF.MADD bloom a b", "[1 1]")
		s.client(a).Expect("CF.ADD cuckoo a;CMS.INITBYDIM counts 9 2;CMS.INCRBY counts a 3;CMS.MERGE counts 1 counts WEIGHTS 2", "1; OK; [3]; OK")
		s.client(a).Expect("TOPK.RESERVE top 1 1 1 0.9;TOPK.INCRBY top a 9 b 500;TDIGEST.CREATE digest;TDIGEST.ADD digest 1 5", "OK; [(nil) a]; OK; OK")
		s.agree(a, b, c)
		s.lead(b, "")
		s.Kill(b)
		s.client(c).Awaits("BF.MEXISTS bloom a c", "[1 0]")
		s.client(c).Awaits("CF.EXISTS cuckoo a;CMS.QUERY counts a;TOPK.LIST top;TDIGEST.MAX digest", "1; [6]; [b]; 5")
	})
}
