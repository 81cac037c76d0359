package config

import (
	"fmt"
	"testing"
)

func TestCPUAffinity(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		got := "refused"
		if c, err := FromMap(map[string]string{"cpu_affinity": text}); err == nil {
			got = fmt.Sprint(c.PinnedCPUs())
		}
		if got != want {
			t.Errorf("%q: %s, want %s", text, got, want)
		}
	}
	f("no", "[] false")
	f("false", "[] false")
	f("YES", "[] true")
	f("0", "[0] true")
	f("1", "[1] true")
	f("4-5, 0", "[4 5 0] true")
	f("1,1", "refused")
	f("2-1", "refused")
	f("all", "refused")
}
