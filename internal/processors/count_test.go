package processors

import (
	"runtime"
	"testing"
)

func TestFix(t *testing.T) {
	before := runtime.GOMAXPROCS(0)
	defer runtime.GOMAXPROCS(before)
	defer rememberedCount.Store(0)
	f := func(variable string, cores, loops, want int, governable bool) {
		t.Helper()
		t.Setenv("GOMAXPROCS", variable)
		rememberedCount.Store(0)
		runtime.GOMAXPROCS(cores)
		Fix(loops)
		if got := runtime.GOMAXPROCS(0); got != want || Count() != cores || Governable() != governable {
			t.Errorf("%d loops on %d cores: GOMAXPROCS %d, want %d; Count %d, Governable %v", loops, cores, got, want, Count(), Governable())
		}
	}
	f("", 4, 4, 5, true)
	f("", 5, 5, 6, false)
	f("", 16, 16, 18, false)
	f("", 64, 64, 69, false)
	f("", 16, 2, 16, false)
	f("8", 8, 8, 8, false)
}
