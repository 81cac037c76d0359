package object

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"hyperkv/shard/ds"
)

// A markedHome has a collection that is stored; it is another for each command, as the keyspace has it.
type markedHome struct {
	Loose
	hold Hold
	of   *storedCollection
}

func (h *markedHome) Change() MemberObserver {
	h.hold.Mark(h.of.marks)
	h.hold.Follow(h.of.twin)
	h.hold.Keep(h.of.past)
	h.hold.MayUndo(h.nodes.Undoing())
	return nil
}
func (h *markedHome) Hold() *Hold     { return &h.hold }
func (h *markedHome) Outdate() *Marks { return h.of.marks }
func (h *markedHome) Leave(r Remains) { h.of.left = append(h.of.left, r) }

// A storedCollection is a collection with all that may follow it, and a map for its disk.
type storedCollection struct {
	t      *testing.T
	kind   Type
	limits Limits
	arena  ds.Arena
	state  Loose
	marks  *Marks
	disk   map[uint32][]byte
	twin   *Twin
	past   *Past
	left   []Remains
	moves  int // stored nodes and leaves that relocations had to move
}

func newStoredCollection(t *testing.T, kind Type) *storedCollection {
	c := &storedCollection{t: t, kind: kind, limits: DefaultLimits, marks: NewMarks(), disk: map[uint32][]byte{}}
	switch kind {
	case List:
		c.state.Begin(&c.arena, Listpack, emptyListRoot)
	case Set, Hash:
		c.state.Begin(&c.arena, Hashtable, make([]byte, 2*TreeStateBytes))
	case ZSet:
		c.state.Begin(&c.arena, Skiplist, make([]byte, 2*TreeStateBytes))
	case Stream:
		c.state.Begin(&c.arena, StreamTree, EmptyStream)
	}
	t.Cleanup(c.arena.Close)
	return c
}

func (c *storedCollection) command(run func(h Home)) {
	h := &markedHome{Loose: c.state, of: c}
	run(h)
	c.state = h.Loose
}

// store brings the disk up to date, and returns how many bytes that took.
func (c *storedCollection) store() (written int) {
	named := map[uint32]bool{}
	name := func(segment uint32) {
		if named[segment] {
			c.t.Fatalf("segment %d is named twice", segment)
		}
		named[segment] = true
	}
	c.marks.Store(c.kind, &c.state, func(segment uint32, p []byte) {
		name(segment)
		c.disk[segment] = bytes.Clone(p)
		written += len(p)
	}, func(segment uint32) {
		name(segment)
		if c.disk[segment] == nil {
			c.t.Fatalf("segment %d is dropped, but is not there", segment)
		}
		delete(c.disk, segment)
	})
	return written
}

// loadSegments is Load for segments with the head, in a random order.
func loadSegments(t Type, e Encoding, segments map[uint32][]byte, to *ds.Arena) ([]byte, *Marks, error) {
	rest := maps.Clone(segments)
	delete(rest, headNumber)
	return Load(t, e, segments[headNumber], maps.All(rest), to)
}

// storeAnew stores the collection over several steps, between which it changes. The disk has to have it as it was before.
func (c *storedCollection) storeAnew(between func()) {
	want, encoding := AppendWhole(nil, c.kind, &c.state), c.state.encoding
	c.marks, c.disk = NewMarks(), map[uint32][]byte{}
	put := func(segment uint32, p []byte) {
		if c.disk[segment] != nil {
			c.t.Fatalf("segment %d is stored twice", segment)
		}
		c.disk[segment] = bytes.Clone(p)
	}
	c.marks.StoreNodes(c.kind, &c.state, put, put)
	for between(); c.marks.StoreOwed(len(want) / 3); {
		between()
	}
	var other ds.Arena
	defer other.Close()
	root, _, err := loadSegments(c.kind, encoding, c.disk, &other)
	if err != nil || !bytes.Equal(AppendWhole(nil, c.kind, &Loose{encoding: encoding, root: root, nodes: &other}), want) {
		c.t.Fatal("the disk has something else than the collection had: ", err)
	}
}

// load loads what is on disk, which has to be the collection, byte by byte.
func (c *storedCollection) load(to *ds.Arena) (Loose, *Marks) {
	root, marks, err := loadSegments(c.kind, c.state.encoding, c.disk, to)
	if err != nil {
		c.t.Fatal(err)
	}
	loaded := Loose{encoding: c.state.encoding, root: root, nodes: to, deadline: c.state.deadline}
	if !bytes.Equal(AppendWhole(nil, c.kind, &loaded), AppendWhole(nil, c.kind, &c.state)) {
		c.t.Fatal("the disk has something else than the collection")
	}
	return loaded, marks
}

// checkpoint stores the collection, and looks at what the disk has then.
func (c *storedCollection) checkpoint() {
	c.store()
	var other ds.Arena
	defer other.Close()
	loaded, _ := c.load(&other)
	if bytes := NodeBytes(c.kind, loaded.encoding, loaded.root, &other); int64(bytes) != other.Bytes() {
		c.t.Fatalf("what was loaded measures %d bytes, and has %d", bytes, other.Bytes())
	}
}

// reload goes on with what is on disk.
func (c *storedCollection) reload() {
	c.store()
	loaded, marks := c.load(&c.arena)
	freeCollection(c.kind, &c.state)
	c.state, c.marks = loaded, marks
}

func freeCollection(t Type, h *Loose) {
	r, _ := Release(t, h.encoding, h.root, h.nodes)
	r.Free(math.MaxInt)
}

func (c *storedCollection) sweep() {
	for _, r := range c.left {
		r.Free(math.MaxInt)
	}
	c.left = nil
}

// relocate adds a slab of each size that is nearly empty, and moves the collection there.
func (c *storedCollection) relocate(between func()) {
	var ballast, kept []ds.Ref
	for _, size := range c.sizes() {
		for slabs, mapped := 0, c.arena.Stats().Mapped; slabs < 2; {
			ballast = append(ballast, c.arena.Alloc(size))
			if now := c.arena.Stats().Mapped; now > mapped {
				slabs, mapped = slabs+1, now
			}
		}
		last := len(ballast) - 1
		ballast, kept = ballast[:last], append(kept, ballast[last])
	}
	free := func(all []ds.Ref) {
		for _, ref := range all {
			c.arena.Free(ref, c.arena.Room(ref))
		}
	}
	free(ballast)
	defer free(kept)
	between()
	c.arena.BeginVacating()
	for ref := range c.marks.stored {
		if c.arena.Leaving(ref) {
			c.moves++
		}
	}
	var r Relocation
	for done := false; !done; between() {
		r.Mark(c.marks)
		_, done = r.Step(c.kind, c.state.encoding, c.state.root, &c.arena, 100)
	}
	c.arena.EndVacating()
}

// sizes are those of the slots that the stored nodes and leaves have.
func (c *storedCollection) sizes() (all []int) {
	for ref := range c.marks.stored {
		if !ds.IsLarge(ref) {
			all = append(all, c.arena.Room(ref))
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// withPast reads the collection as it was before some commands.
func (c *storedCollection) withPast(commands func()) {
	c.past = NewPast(&c.state, c.kind, nil)
	commands()
	for c.past.Free(100) {
	}
	c.left, c.past = append(c.left, c.past.Lost()...), nil
}

// withTwin copies the collection into its own arena while commands change it.
func (c *storedCollection) withTwin(commands func()) {
	c.twin = NewTwin(c.kind, &c.state, &c.arena)
	c.twin.Copy(c.state.root, 50_000)
	commands()
	c.twin.Copy(c.state.root, 50_000)
	for c.twin.Free(math.MaxInt) {
	}
	c.twin = nil
}

// undone runs commands and undoes them.
func (c *storedCollection) undone(commands func()) {
	var log ds.UndoLog
	before, left, lost := c.state, len(c.left), 0
	before.root = bytes.Clone(before.root)
	if c.past != nil {
		lost = len(c.past.Lost())
	}
	log.Begin(&c.arena, &ds.UndoBudget{Left: ds.UndoBytesMax})
	commands()
	log.Undo()
	c.state, c.left = before, c.left[:left]
	if c.past != nil {
		c.past.Unlose(lost)
	}
}

// changeGroups is a command for the groups of a stream.
func changeGroups(h Home, l *Limits, r *rand.Rand) {
	s, name := StreamOf(h, l), []byte("group"+strconv.Itoa(r.IntN(3)))
	g, found := s.Group(name)
	if !found {
		s.AddGroup(name, StreamID{}, 0)
		return
	}
	who := []byte(strconv.Itoa(r.IntN(1 + r.IntN(100))))
	consumer, found := g.Consumer(who)
	if !found {
		consumer = g.AddConsumer(who, 1, -1)
	}
	switch first, choice := r.Uint64N(5000), r.IntN(40); {
	case choice == 0:
		s.RemoveGroup(name)
	case choice < 4:
		g.RemoveConsumer(who)
	case choice < 8 && !h.Nodes().Undoing():
		consumer.SetSeen(r.Int64())
	case choice < 10:
		g.SetRead(StreamID{Ms: first}, r.Int64())
	case choice < 12:
		g.EachClaimable(r.Int64(), func(StreamPending) bool { return true })
	case choice < 18:
		for i := range r.Uint64N(200) {
			g.RemovePending(StreamID{Ms: first + i})
		}
	default:
		for i := range r.Uint64N(100) {
			g.AddPending(&StreamPending{ID: StreamID{Ms: first + i}, Consumer: consumer.Number(), Time: r.Int64(), Count: 1})
		}
	}
}

// loseMost is a command that takes much of a collection away at once.
func loseMost(t Type, h Home, l *Limits, r *rand.Rand) {
	switch t {
	case List:
		list := ListOf(h, l)
		list.Trim(r.IntN(list.Len()/2), list.Len()/2+r.IntN(list.Len()/2))
		if r.IntN(2) == 0 {
			list.Trim(0, 1) // which makes it a packed one, until it is filled again
		}
	case ZSet:
		z := ZSetOf(h, l)
		z.RemoveRange(r.IntN(20), z.Len()-2-r.IntN(z.Len()/8))
	case Stream:
		s := StreamOf(h, l)
		s.Trim(&StreamTrim{MaxLen: int64(r.IntN(2) * r.IntN(s.Len())), References: References(r.IntN(2))})
	case Set, Hash:
		ExpireMembers(h, t, int64(r.IntN(3000)), 1000, func(Element) {})
	}
}

// Whatever happens to a collection, and whenever it is stored, the disk has that and nothing else.
func TestStore(t *testing.T) {
	for i := range twinTypes {
		t.Run(twinTypes[i].kind.String(), func(t *testing.T) {
			moves := 0
			for seed := range uint64(storeSeeds) {
				t.Run(fmt.Sprint(seed), func(t *testing.T) { moves += storeEpisode(t, i, seed) })
			}
			if moves == 0 {
				t.Error("nothing was relocated")
			}
		})
	}
}

// storeSeeds is how many episodes each type has.
const storeSeeds = 4

func storeEpisode(t *testing.T, kind int, seed uint64) (moves int) {
	of, r := &twinTypes[kind], rand.New(rand.NewPCG(seed, uint64(kind)))
	c := newStoredCollection(t, of.kind)
	c.limits.ListListpackSize, c.limits.StreamNodeEntries = 10, 5+int(seed%3)*20
	filled := 0
	fill := func() {
		for tree := (Tree{}); tree.Len() < 2000; filled++ {
			c.command(func(h Home) { of.fill(h, &c.limits, filled) })
			if HasTrees(c.kind, c.state.encoding) {
				tree = LoadTree(&c.arena, c.state.root)
			}
		}
	}
	change := func() {
		for range r.IntN(1 + r.IntN(30)) {
			c.command(func(h Home) {
				switch {
				case r.IntN(150) == 0:
					loseMost(c.kind, h, &c.limits, r)
				case c.kind == Stream && r.IntN(2) == 0:
					changeGroups(h, &c.limits, r)
				default:
					of.change(h, &c.limits, r)
				}
			})
			fill()
		}
	}
	changeAndStore := func() { change(); c.checkpoint(); change() }
	undo := func() {
		if r.IntN(2) == 0 {
			c.undone(change) // which the marks get over by themselves
			return
		}
		c.undone(changeAndStore)
		c.marks.spoil()
	}
	fill()
	for round := range 40 {
		switch round % 8 {
		case 0:
			c.withPast(changeAndStore)
		case 1:
			c.withTwin(changeAndStore)
		case 2:
			c.withPast(func() { c.withTwin(changeAndStore); undo() })
		case 3:
			undo()
		case 4:
			c.store()
			c.relocate(change)
		case 5:
			c.reload()
		case 6:
			c.storeAnew(func() { c.undone(change); c.withPast(change) })
		case 7:
			c.storeAnew(func() { c.relocate(change) })
		}
		if change(); r.IntN(3) == 0 {
			c.sweep()
		}
		if r.IntN(3) > 0 {
			c.checkpoint()
		}
	}
	want := contentsOf(c.kind, &c.state)
	if c.reload(); contentsOf(c.kind, &c.state) != want {
		t.Error("what was loaded has other contents")
	}
	c.sweep()
	freeCollection(c.kind, &c.state)
	if objects := c.arena.Stats().Objects; objects != 0 {
		t.Errorf("%d objects are left", objects)
	}
	return c.moves
}

// One small change costs a leaf or a few, their ways, and the head. To move a collection costs nothing.
func TestStoreWritesWhatHasChanged(t *testing.T) {
	const elements, bytesMax = 40_000, 12 << 10
	for _, of := range twinTypes {
		t.Run(of.kind.String(), func(t *testing.T) {
			c := newStoredCollection(t, of.kind)
			change := func(h Home, n int) {
				of.fill(h, &c.limits, n)
				if c.kind != Stream {
					return
				}
				s := StreamOf(h, &c.limits)
				g, _ := s.Group([]byte("group"))
				if n == 0 {
					g.AddConsumer([]byte("consumer"), 1, 1)
				}
				if n%4 == 0 { // so that the group is small enough to be moved
					g.AddPending(&StreamPending{ID: s.LastID(), Time: 1, Count: 1})
				}
			}
			for n := range elements {
				c.command(func(h Home) { change(h, n) })
			}
			if all := c.store(); all < 50*bytesMax {
				t.Fatalf("all of it has only %d bytes", all)
			}
			for n := range 200 {
				c.command(func(h Home) { change(h, elements+n) })
				if written := c.store(); written > bytesMax {
					t.Fatalf("one change costs %d bytes", written)
				}
			}
			c.relocate(func() {})
			if written := c.store(); c.moves == 0 || written != len(c.disk[headNumber]) {
				t.Errorf("%d moves cost %d bytes", c.moves, written)
			}
			c.checkpoint()
			contentsOf(c.kind, &c.state)
		})
	}
}

// A queue goes through any number of leaves with few numbers, also if it is loaded again and again.
func TestStoreGivesNumbersAgain(t *testing.T) {
	c := newStoredCollection(t, List)
	element := ElementOf(bytes.Repeat([]byte("x"), 3000))
	for round := range 100 {
		c.command(func(h Home) {
			list := ListOf(h, &c.limits)
			for list.Len() < 30 {
				list.PushBack(element)
			}
		})
		c.store()
		c.command(func(h Home) {
			list := ListOf(h, &c.limits)
			list.Remove(0, 20)
		})
		if c.store(); round%2 == 0 {
			c.reload()
		}
	}
	if c.marks.last > 40 {
		t.Errorf("30 leaves have numbers up to %d", c.marks.last)
	}
}

// spoil makes the next Store write everything, and drop what it does not write again. It is for a
// collection that has changed without telling, as by the undoing of what was stored already.
func (m *Marks) spoil() {
	for _, known := range m.stored {
		m.gone = append(m.gone, known.segment)
	}
	slices.Sort(m.gone) // the order of a map is not to decide which segment becomes what
	m.stored, m.changed = nil, nil
}
