package server

import "testing"

func TestFollowOverhead(t *testing.T) {
	const kib, mib = 1 << 10, 1 << 20
	f := func(what string, counted, measured, limit, want int64) {
		t.Helper()
		if got := followOverhead(counted, measured, limit); got != want {
			t.Errorf("%s: %d bytes count, want %d", what, got, want)
		}
	}
	f("nothing changes", 12*mib, 10*mib, 100*mib, 12*mib)
	f("a huge page more", 12*mib, 12*mib, 100*mib, 12*mib+64*kib)
	f("the reserve is whole again", 14*mib-kib, 12*mib, 100*mib, 14*mib)
	f("a rise beyond the reserve", 12*mib, 15*mib, 100*mib, 15*mib)
	f("a fall", 17*mib, 10*mib, 100*mib, 12*mib)
	f("a small limit", 12*mib, 10*mib, 48*mib, 11*mib)
	f("no limit any more", 12*mib, 0, 0, 0)
}
