package engine

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestPrefixTreeAgainstAMap(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	word := func() string {
		b := make([]byte, r.IntN(6))
		for i := range b {
			b[i] = "a\x00\xff"[r.IntN(3)]
		}
		return string(b)
	}
	var tree prefixTree[string]
	model := map[string]*string{}
	for i := range 20_000 {
		if prefix := word(); r.IntN(1+i/2000) == 0 {
			tree.set(prefix, &prefix)
			model[prefix] = &prefix
		} else {
			tree.set(prefix, nil)
			delete(model, prefix)
		}
		name := word()
		var got, want []*string
		tree.eachPrefixOf([]byte(name), func(v *string) { got = append(got, v) })
		for n := range len(name) + 1 {
			if v := model[name[:n]]; v != nil {
				want = append(want, v)
			}
		}
		if !slices.Equal(got, want) || tree.get(name) != model[name] {
			t.Fatalf("step %d: %d prefixes of %q, want %d", i, len(got), name, len(want))
		}
	}
	for prefix := range model {
		tree.set(prefix, nil)
	}
	if tree.root.Load() != nil {
		t.Error("an empty tree has nodes")
	}
}
