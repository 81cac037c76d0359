package object

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// A path ends at the leaf with its member, whatever the collection has gone through.
func TestPaths(t *testing.T) {
	const members = 20_000
	name := func(i int) []byte { return fmt.Appendf(nil, "member:%d", i) }
	check := func(h *memberHome, typ Type, tree func() *Tree, has func(leaf []byte, member []byte) bool) {
		t.Helper()
		p, ok := PathIn(typ, h.encoding, h.root, h.Nodes(), NoEnd)
		if !ok {
			t.Fatal("no paths in a large ", typ)
		}
		for i := range members {
			to := p.To(name(i))
			for to.Advance() {
			}
			if leaf := tree().Leaf(to.ref); !has(leaf, name(i)) {
				t.Fatalf("the path to %q of a %v leads elsewhere", name(i), typ)
			}
			hash, ref := uint64(memberHash(name(i))), tree().root
			route, noted := notedRoute(h.Nodes(), hash)
			for range tree().depth {
				all := tree().node(ref).all()
				ref = all[route.next(len(all))].child
			}
			if !noted || ref != to.ref {
				t.Fatalf("the noted route to %q of a %v is not that of its path", name(i), typ)
			}
		}
	}
	for _, values := range []bool{true, false} {
		h := &memberHome{}
		d := newDict(h, values)
		for i := range 2 * members {
			d.put(name(i), []byte("value"), 0)
		}
		for i := members; i < 2*members; i++ {
			d.remove(name(i))
		}
		d.save()
		typ := Set
		if values {
			typ = Hash
		}
		check(h, typ, func() *Tree { return &d.members }, func(leaf, member []byte) bool {
			_, found := d.search(leaf, memberHash(member), ElementOf(member))
			return found
		})
	}
	h := &memberHome{encoding: Skiplist, root: make([]byte, 2*TreeStateBytes)}
	z := ZSetOf(h, &DefaultLimits)
	for i := range members {
		z.Add(name(i), float64(i%100))
	}
	check(h, ZSet, func() *Tree { return &z.byMember }, func(leaf, member []byte) bool {
		key := Key{Hi: uint64(memberHash(member))}
		at := searchMember(leaf, key)
		return at < len(leaf) && memberKey(leaf[at:]).Hi == key.Hi
	})
	for _, small := range []*memberHome{{encoding: Listpack, root: []byte{0}}, {encoding: Hashtable, root: make([]byte, 2*TreeStateBytes)}} {
		if _, ok := PathIn(Set, small.encoding, small.root, small.Nodes(), NoEnd); ok {
			t.Error("paths in a small set")
		}
	}
}

// A path to an end of a list ends at its first or last leaf, plain or not. Other types have no ends, and lists no members.
func TestPathsToEnds(t *testing.T) {
	for _, format := range []string{"%d and more", "text%020d"} {
		h := &memberHome{encoding: Listpack, root: append([]byte(nil), emptyListRoot...)}
		l := ListOf(h, &DefaultLimits)
		for i := range 40_000 {
			l.Push([][]byte{fmt.Appendf(nil, format, i)}, i%3 == 0)
			if i%97 != 0 {
				continue
			}
			for _, end := range []End{Front, Back} {
				p, ok := PathIn(List, h.encoding, h.root, h.Nodes(), end)
				if ok != (h.Nodes().Bytes() >= pathWorth) {
					t.Fatalf("%d elements: a path: %v", i, ok)
				}
				for ok && p.Advance() {
				}
				if ok && p.ref != new(edge).find(&l.tree, end == Front) {
					t.Fatalf("%d elements: the path to end %d leads elsewhere", i, end)
				}
			}
		}
		if _, ok := PathIn(List, h.encoding, h.root, h.Nodes(), NoEnd); ok {
			t.Error("a path to a member of a list")
		}
		if _, ok := PathIn(Set, Hashtable, h.root, h.Nodes(), Front); ok {
			t.Error("a path to an end of a set")
		}
	}
}

func TestWrongRoutesMisleadNoLookup(t *testing.T) {
	names := colliding(200)
	for i := range 5000 {
		names = append(names, fmt.Sprint("member:", i))
	}
	setHome, zsetHome := &memberHome{}, &memberHome{encoding: Skiplist, root: make([]byte, 2*TreeStateBytes)}
	d, z := newDict(setHome, false), ZSetOf(zsetHome, &DefaultLimits)
	r := rand.New(rand.NewPCG(1, 2))
	for _, there := range []bool{false, true} {
		for _, name := range names {
			member, wrong := []byte(name), route(r.Uint32())
			wrong.note(setHome.Nodes(), uint64(memberHash(member)))
			wrong.note(zsetHome.Nodes(), uint64(memberHash(member)))
			if _, inZSet := z.add(member, 1); inZSet != there || d.put(member, nil, 0) != there {
				t.Fatalf("%q should be there: %v", name, there)
			}
		}
	}
	d.check()
}

func TestPathsGoOnIntoTheTreeByScore(t *testing.T) {
	h := &memberHome{encoding: Skiplist, root: make([]byte, 2*TreeStateBytes)}
	z := ZSetOf(h, &DefaultLimits)
	name := func(i int) []byte { return fmt.Appendf(nil, "%d:member", i) }
	score := func(i int) float64 { return float64(i * 7919 % 100_000) }
	for i := 0; z.byMember.bytes < scorePathWorth; i++ {
		z.Add(name(i), score(i))
	}
	p, _ := PathIn(ZSet, h.encoding, h.root, h.Nodes(), NoEnd)
	r, arrived := rand.New(rand.NewPCG(1, 2)), 0
	const members = 5000
	for i := range members {
		to := p.To(name(i))
		for to.Advance() {
		}
		key := Key{orderedBits(score(i)), prefixOf(name(i))}
		if _, noted := notedRoute(h.Nodes(), key.hint()); noted {
			if _, _, found := findScored(z.byScore.Leaf(to.ref), key.Hi, ElementOf(name(i))); found {
				arrived++
			}
		}
		for range 2 { // by the noted route, and by a wrong one
			if got, ok := z.Score(name(i)); !ok || got != score(i) {
				t.Fatalf("%q has %v, %v", name(i), got, ok)
			}
			route(r.Uint32()).note(h.Nodes(), key.hint())
		}
	}
	if arrived < members*99/100 { // the others share their hashes
		t.Errorf("%d of %d paths end at their members", arrived, members)
	}
}
