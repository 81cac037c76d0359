package object

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"hyperkv/shard/ds"
)

// A selectedHome is a paged home that counts its reads, and allows none after a change.
type selectedHome struct {
	pagedLoose
	hold  Hold
	marks *Marks
	reads int
}

func (h *selectedHome) Hold() *Hold  { return &h.hold }
func (h *selectedHome) Pager() Pager { return h }

func (h *selectedHome) Change() MemberObserver {
	h.hold.Mark(h.marks)
	return nil
}

func (h *selectedHome) Segment(number uint32, _ LeafUse) ([]byte, bool) {
	if h.reads++; h.hold.marks != nil {
		panic("a leaf is read after a change")
	}
	return h.segments[number], false
}

// begin begins a command.
func (h *selectedHome) begin(kind Type, choose func(*Selector)) {
	h.hold, h.reads = Hold{}, 0
	if h.hold.Paged(); h.marks.Select(kind, h, choose) {
		h.marks.PageInAll(kind, h)
	}
}

// reload stores what has changed, and loads the collection without any leaf.
func (h *selectedHome) reload(t *testing.T, kind Type) {
	h.marks.Store(kind, h, func(n uint32, p []byte) { h.segments[n] = slices.Clone(p) }, func(n uint32) { delete(h.segments, n) })
	freeCollection(kind, &h.Loose)
	if left := h.nodes.Stats().Objects; left != 0 {
		t.Fatalf("%d objects are left", left)
	}
	some, err := ReadForPaging(kind, h.encoding, h.segments[headNumber], func(n uint32) ([]byte, error) { return h.segments[n], nil })
	if err == nil {
		some[headNumber] = h.segments[headNumber]
		h.root, h.marks, err = LoadPaged(kind, h.encoding, some, h.nodes)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// newSelected returns an empty collection to be paged, and one that stays in memory.
func newSelected(t *testing.T, kind Type) (*selectedHome, *Loose) {
	h, model := &selectedHome{marks: NewMarks()}, new(Loose)
	h.segments = map[uint32][]byte{}
	for _, home := range []*Loose{&h.Loose, model} {
		arena := new(ds.Arena)
		t.Cleanup(arena.Close)
		home.Begin(arena, kind.Layout().TreeEncoding, make([]byte, 2*TreeStateBytes))
	}
	return h, model
}

// A memberCommand adds or removes several members, or removes some by their ranks.
type memberCommand struct {
	members  [][]byte
	scores   []float64 // or the lengths of values; nil to remove
	from, to int       // without members
}

func (c *memberCommand) choose(kind Type, s *Selector) {
	if s.Change(c.members, 1); c.members == nil {
		s.Remove(c.from, c.to)
	}
	for i := 0; i < len(c.scores) && kind == ZSet; i++ {
		s.Place(c.members[i], c.scores[i], false)
	}
}

func (c *memberCommand) run(kind Type, h Home) (answers []any) {
	for i, member := range c.members {
		switch adds := c.scores != nil; kind {
		case Hash:
			if v := HashOf(h, &DefaultLimits, 0); adds {
				answers = append(answers, v.Set(member, make([]byte, int(c.scores[i])%700), 0))
			} else {
				answers = append(answers, v.Delete(member))
			}
		case Set:
			if v := SetOf(h, &DefaultLimits, 0); adds {
				answers = append(answers, v.Add(member))
			} else {
				answers = append(answers, v.Remove(member))
			}
		default:
			if v := ZSetOf(h, &DefaultLimits); adds {
				was, existed := v.Add(member, c.scores[i])
				answers = append(answers, was, existed)
			} else {
				answers = append(answers, v.Remove(member))
			}
		}
	}
	switch {
	case c.members != nil:
	case kind == ZSet:
		v := ZSetOf(h, &DefaultLimits)
		v.RemoveRange(c.from, c.to)
	case kind == Set:
		v := SetOf(h, &DefaultLimits, 0)
		v.RemoveAt(slices.Compact([]int{c.from, c.to}))
	}
	return answers
}

// Commands name neighbours, members that are alone in their leaves, members with one hash, and ties that keys cannot tell apart.
func TestSelectedLeavesAreAllThatAChangeNeeds(t *testing.T) {
	twins := colliding(150)
	for seed := range uint64(36) {
		kind, r := []Type{Hash, Set, ZSet}[seed%3], rand.New(rand.NewPCG(seed, 0))
		scores, padding := []int{1, 3, 1e6}[seed/3%3], []int{1, 150, 700, 30}[seed/9]
		names := slices.Clone(twins)
		for i := range 900 {
			names = append(names, fmt.Sprint("same prefix ", i, strings.Repeat("x", r.IntN(padding))))
		}
		if seed%2 == 0 {
			slices.SortFunc(names, func(a, b string) int { return int(memberHash([]byte(a))) - int(memberHash([]byte(b))) })
		} else {
			slices.Sort(names)
		}
		h, model := newSelected(t, kind)
		fill := memberCommand{}
		for _, name := range names {
			fill.members, fill.scores = append(fill.members, []byte(name)), append(fill.scores, float64(r.IntN(scores)))
		}
		for step := range 100 {
			size := LoadTree(nil, model.root).count
			if size < 400 {
				h.begin(kind, func(s *Selector) { s.all = true })
				fill.run(kind, h)
				fill.run(kind, model)
				continue
			}
			if h.marks.Absent() == 0 || r.IntN(3) == 0 {
				h.reload(t, kind)
			}
			c, first, adds := memberCommand{from: r.IntN(size-40) * r.IntN(2)}, r.IntN(len(names))*min(r.IntN(6), 1), r.IntN(3) > 0
			c.to = c.from + r.IntN(40)
			for range r.IntN(1 + r.IntN(50)) {
				c.members = append(c.members, []byte(names[(first+r.IntN(25))%len(names)]))
				if adds {
					c.scores = append(c.scores, float64(r.IntN(scores)))
				}
			}
			h.begin(kind, func(s *Selector) { c.choose(kind, s) })
			if got, want := c.run(kind, h), c.run(kind, model); !slices.Equal(got, want) {
				t.Fatalf("seed %d, step %d: %v, want %v", seed, step, got, want)
			}
			if step%50 == 49 {
				h.begin(kind, func(*Selector) {})
				if contentsOf(kind, h) != contentsOf(kind, model) {
					t.Fatalf("seed %d, step %d: the contents differ", seed, step)
				}
				h.wantOverlayToLoad(t, kind, model, r.IntN(2) == 0)
			}
		}
	}
}

// Members get, change and lose deadlines, many of which are equal, and expire in batches.
func TestSelectedLeavesAreAllThatDeadlinesNeed(t *testing.T) {
	twins := colliding(150)
	for seed := range uint64(12) {
		r, names, times := rand.New(rand.NewPCG(seed, 1)), slices.Clone(twins), []int64{2, 40, 1e6}[seed%3]
		for i := range 3000 {
			names = append(names, fmt.Sprint("field ", i))
		}
		slices.SortFunc(names, func(a, b string) int { return int(memberHash([]byte(a))) - int(memberHash([]byte(b))) })
		h, model := newSelected(t, Hash)
		both := func(choose func(*Selector), run func(Home)) {
			h.begin(Hash, choose)
			run(h)
			run(model)
		}
		for step := range 300 {
			if LoadTree(nil, model.root[TreeStateBytes:]).count < 1000 {
				both((*Selector).All, func(home Home) {
					for i, name := range names {
						v := HashOf(home, &DefaultLimits, 0)
						v.Set([]byte(name), []byte("value"), 1+int64(i)*7919%times)
					}
				})
			}
			if h.marks.Absent() == 0 || r.IntN(3) == 0 {
				if h.reload(t, Hash); h.marks.Absent() < LoadTree(nil, model.root[TreeStateBytes:]).count*dueBytes/orderedLeafMax*3 {
					t.Fatalf("only %d leaves are absent", h.marks.Absent())
				}
			}
			var members [][]byte
			first, at := r.IntN(len(names)), r.Int64N(times+1)
			for range r.IntN(60) {
				members = append(members, []byte(names[(first+r.IntN(70))%len(names)]))
			}
			switch most := 1 + r.IntN(60); r.IntN(3) {
			case 0:
				both(func(s *Selector) { s.Due(at, most) }, func(home Home) { ExpireMembers(home, Hash, at, most, func(Element) {}) })
			case 1:
				both(func(s *Selector) { s.Change(members, 1) }, func(home Home) { (&memberCommand{members: members}).run(Hash, home) })
			default:
				both(func(s *Selector) { s.Change(members, 1); s.Deadline(members, 1, at) }, func(home Home) {
					for _, member := range members {
						v := HashOf(home, &DefaultLimits, 0)
						v.Set(member, nil, at)
					}
				})
			}
			if step%60 == 59 {
				h.begin(Hash, (*Selector).All)
				d := loadDict(h, true)
				if d.check(); contentsOf(Hash, h) != contentsOf(Hash, model) {
					t.Fatalf("seed %d, step %d: the contents differ", seed, step)
				}
			}
		}
	}
}

func (h *selectedHome) wantOverlayToLoad(t *testing.T, kind Type, model Home, isCurrent bool) {
	segments := map[uint32][]byte{}
	h.marks.Overlay(kind, h, isCurrent, func(number uint32, segment []byte) {
		if segments[number] = slices.Clone(segment); segment == nil {
			segments[number] = h.segments[number]
		}
	})
	var arena ds.Arena
	defer arena.Close()
	root, _, err := loadSegments(kind, h.encoding, segments, &arena)
	if err != nil || contentsOf(kind, &Loose{encoding: h.encoding, root: root, nodes: &arena}) != contentsOf(kind, model) {
		t.Fatalf("%v, or the overlay has other contents", err)
	}
}

func TestOneMemberSelectsFewLeaves(t *testing.T) {
	for kind, most := range map[Type]int{Hash: 3, Set: 3, ZSet: 12} {
		h, _ := newSelected(t, kind)
		fill := memberCommand{}
		for i := range 20_000 {
			fill.members, fill.scores = append(fill.members, fmt.Append(nil, "member ", i)), append(fill.scores, float64(i))
		}
		fill.run(kind, h)
		wholeBytes := NodeBytes(kind, h.encoding, h.root, h.nodes)
		h.reload(t, kind)
		h.marks.SetAbsentBytes(int64(wholeBytes - NodeBytes(kind, h.encoding, h.root, h.nodes)))
		for i := range 200 {
			c := memberCommand{members: fill.members[i*100:][:1], scores: []float64{float64(i*37) + 0.5}}
			if h.begin(kind, func(s *Selector) { c.choose(kind, s) }); h.reads > most {
				t.Fatalf("a change of a %v reads %d leaves", kind, h.reads)
			}
		}
		if got := NodeBytes(kind, h.encoding, h.root, h.nodes) + int(h.marks.AbsentBytes()); got != wholeBytes || h.marks.Absent() == 0 {
			t.Errorf("a %v of %d bytes counts for %d, with %d absent leaves", kind, wholeBytes, got, h.marks.Absent())
		}
	}
}
