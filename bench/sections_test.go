package bench_test

import (
	"strings"
	"testing"

	"hyperkv/bench"
	"hyperkv/internal/testkit"
)

// assign gives one of the package's lists of sections another value for the rest of a test, which must not be parallel.
func assign(t *testing.T, list *[]bench.Section, sections ...bench.Section) {
	before := *list
	t.Cleanup(func() { *list = before })
	*list = sections
}

func TestAssigningSectionsDecidesWhatRuns(t *testing.T) {
	plan := bench.Plan{Subject: bench.ServerAt(testkit.Program(t, "redis-server")), Rounds: 1, Keys: 1000, BigKeys: 1000}
	assign(t, &bench.Sections, bench.SectionStartup)
	for _, plan.Sections = range [][]bench.Section{{bench.SectionMemory, bench.SectionStartup}, nil} {
		c, err := bench.Compare(t.Context(), plan)
		if err != nil {
			t.Fatal(err)
		}
		if len(c.Startup) != 1 || len(c.Memory) != 0 {
			t.Fatalf("a plan of %v has %d figures of startup and %d rows of memory, want 1 and 0", plan.Sections, len(c.Startup), len(c.Memory))
		}
	}
}

func TestAssigningCacheSectionsDecidesTheProfile(t *testing.T) {
	assign(t, &bench.CacheSections, bench.SectionCacheWrites)
	_, err := bench.ProfileCache(t.Context(), bench.Plan{Sections: []bench.Section{bench.SectionCacheHits}})
	if err == nil || !strings.Contains(err.Error(), "is no part of the profile") {
		t.Errorf("got %v, want the section refused", err)
	}
}
