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
	f("a huge page more", 10*mib, 12*mib, 100*mib, 10*mib+64*kib)
	f("the end of a rise", 12*mib-kib, 12*mib, 100*mib, 12*mib)
	f("a rise that is much for the limit", 10*mib, 12*mib, 64*mib, 12*mib)
	f("a rise that is much for any limit", 10*mib, 15*mib, 8000*mib, 15*mib)
	f("a fall", 12*mib, 10*mib, 100*mib, 10*mib)
	f("no limit any more", 12*mib, 0, 0, 0)
}
