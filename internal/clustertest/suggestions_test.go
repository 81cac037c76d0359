package clustertest_test

import "testing"

func TestSuggestionsSurviveAFailover(t *testing.T) {
	tell(t, "", func(s story) {
		s.client(a).Expect("FT.SUGGET k a;FT.SUGLEN k", "(empty array); 0")
		s.client(a).Expect("FT.SUGADD k apple 2 PAYLOAD p;FT.SUGADD k Apricot 1;FT.SUGADD k Apricot 9 INCR", "1; 2; 2")
		s.agree(a, b, c)
		s.lead(b, "")
		s.client(c).Expect("FT.SUGGET k ap", "[Apricot apple]")
		s.Kill(b)
		s.client(c).Awaits("FT.SUGGET k appe FUZZY WITHPAYLOADS", "[apple p]")
	})
}
