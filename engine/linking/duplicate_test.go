package linking

import "testing"

func TestInstancesDiffer(t *testing.T) {
	f := func(a, b string, want bool) {
		t.Helper()
		if instancesDiffer(a, b) != want || instancesDiffer(b, a) != want {
			t.Errorf("%q and %q: want %v", a, b, want)
		}
	}
	f("server a", "server a", false)
	f("server a", "server b", true)
	f("cluster a", "cluster a", false)
	f("cluster a", "cluster b", true)
	f("cluster a", "server a", true)
	f("", "", false)          // the first release
	f("server a", "", true)   // one server is not of two releases
	f("cluster a", "", false) // but one cluster is, during an upgrade
}
