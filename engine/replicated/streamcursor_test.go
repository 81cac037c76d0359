package replicated

import (
	"reflect"
	"testing"

	"hyperkv/cluster/group"
	"hyperkv/internal/slot"
)

func TestTargetIsUnsealedBehindTheSealOfItsSource(t *testing.T) {
	const source, target = 0, 1
	type step struct {
		group  int
		epoch  uint64
		sealed bool
		passes bool
	}
	for name, steps := range map[string][]step{
		"target first":   {{target, 5, true, true}, {target, 5, false, false}, {source, 5, true, true}, {target, 5, false, true}},
		"source first":   {{source, 5, true, true}, {source, 7, false, true}, {target, 5, true, true}, {target, 5, false, true}},
		"failed attempt": {{target, 5, true, true}, {target, 6, true, true}, {target, 6, false, false}, {source, 6, true, true}, {target, 6, false, true}},
		"source is two attempts ahead": {
			{source, 5, true, true}, {source, 6, false, true}, {source, 6, true, true}, {source, 8, false, true},
			{target, 5, true, true}, {target, 5, false, true}, {target, 6, true, true}, {target, 6, false, true},
		},
	} {
		c := cursor{source: 1, definitions: 2, groups: []groupCursor{{at: group.Position{Index: 9, Term: 8, Opening: 7, Number: 6}}, {}}}
		for i, s := range steps {
			f := fence{Epoch: s.epoch}
			if s.sealed {
				f.Sealed = &slot.Range{First: 0, Last: slot.Count - 1}
			}
			if c.passFence(s.group, f) != s.passes {
				t.Errorf("%s: step %d", name, i)
			}
			text, err := c.encode(), error(nil)
			if c, err = decodeCursor(text); err != nil || c.encode() != text { // as if another node went on
				t.Fatalf("%s: step %d: %v", name, i, err)
			}
		}
		if len(c.loneSeals) > 0 {
			t.Errorf("%s: the cursor keeps %v", name, c.loneSeals)
		}
	}
}

func FuzzCursor(f *testing.F) {
	f.Add((&cursor{loneSeals: []uint64{3}, groups: []groupCursor{{fence: fence{Epoch: 3, Sealed: &slot.Range{Last: 9}}}}}).encode())
	f.Fuzz(func(t *testing.T, text string) {
		if c, err := decodeCursor(text); err == nil {
			if again, err := decodeCursor(c.encode()); err != nil || !reflect.DeepEqual(c, again) {
				t.Errorf("%+v comes back as %+v: %v", c, again, err)
			}
		}
	})
}
