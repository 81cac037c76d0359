package replicated

import (
	"crypto/sha1"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"hyperkv/engine"
)

// mapCache is an engine.Scripting of sources by SHA1.
type mapCache struct {
	engine.Scripting
	sources map[string]string
}

func (c mapCache) Load(source string) error {
	c.sources[fmt.Sprintf("%x", sha1.Sum([]byte(source)))] = source
	return nil
}

func (c mapCache) Flush(keep func(string) bool) {
	maps.DeleteFunc(c.sources, func(sha, _ string) bool { return !keep(sha) })
}

func (c mapCache) Source(sha []byte) (string, bool) {
	source, known := c.sources[string(sha)]
	return source, known
}

func TestScriptSetsAgreeInAnyOrder(t *testing.T) {
	load := func(source string, at int64) func(*scriptSet) {
		return func(s *scriptSet) { _ = s.merge(sharedScript{[]byte(source), at}) }
	}
	flush := func(at int64) func(*scriptSet) { return func(s *scriptSet) { s.mergeFlush(at) } }
	changes := []func(*scriptSet){load("a", 1), load("b", 2), flush(3), load("c", 4), flush(5), load("a", 6), load("d", 7), load("d", 7)}
	summaries := map[scriptSummary]bool{}
	for seed := range uint64(200) {
		cache := mapCache{sources: map[string]string{}}
		s := &scriptSet{cache: cache}
		order := rand.New(rand.NewPCG(seed, 0)).Perm(len(changes))
		for _, i := range order {
			changes[i](s)
		}
		if got := slices.Sorted(maps.Values(cache.sources)); !slices.Equal(got, []string{"a", "d"}) {
			t.Fatalf("the order %v leaves %q", order, got)
		}
		summaries[s.summarize()] = true
	}
	if len(summaries) != 1 {
		t.Errorf("equal sets have the summaries %v", summaries)
	}
}

func TestOwnChangesFollowStampsOfTheFuture(t *testing.T) {
	cache := mapCache{sources: map[string]string{}}
	s := &scriptSet{cache: cache}
	_ = s.merge(sharedScript{[]byte("a"), 1 << 60})
	if s.flushHere(); len(cache.sources) != 0 {
		t.Errorf("a flush leaves %q", cache.sources)
	}
}
