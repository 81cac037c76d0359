package clustertest_test

import (
	"testing"
)

func TestNodeWithAWrongClockLeadsNothing(t *testing.T) {
	tell(t, "", func(s story) {
		s.lead(a, "")
		x := s.client(a)
		x.Expect("DEBUG CLOCK-OFFSET 86400000;SET a 1", "OK; OK")
		s.logs(a, "the clock of this node is off")
		x.Awaits("INFO cluster", "…cluster_groups_led:0…")
		// Time does not stand still until tomorrow.
		x.Expect("PEXPIRE a 20", "1")
		x.Awaits("GET a", "(nil)")
		x.Expect("DEBUG CLOCK-OFFSET 0", "OK")
		x.Awaits("INFO cluster", "…cluster_groups_led:4…")
	})
}
