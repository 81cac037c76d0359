package document

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/json/jsonrdb"
	"hyperkv/internal/json/jsontest"
	"hyperkv/internal/json/packed"
	"hyperkv/internal/rdb"
	"hyperkv/shard/ds"
	"hyperkv/shard/object"
)

func pack(text string) []byte {
	value, err := packed.Parse(nil, []byte(text), packed.Exact)
	if err != nil {
		panic(err)
	}
	return value
}

func create(t *testing.T, text string) (*Document, *ds.Arena) {
	arena, d := new(ds.Arena), new(Document)
	t.Cleanup(arena.Close)
	d.Create(pack(text), func(e object.Encoding, root []byte) object.Home {
		home := new(object.Loose)
		home.Begin(arena, e, root)
		return home
	})
	return d, arena
}

func (d *Document) text() string {
	var p Printer
	p.Value(d, d.Root())
	return string(p.Text)
}

// check compares a value with its model, by every way of reading, and returns how many items lie in its chunks.
func (d *Document) check(t *testing.T, v packed.Value, model *jsontest.Node, parent uint64) (items, members int) {
	t.Helper()
	if v.IsReference() {
		if items = len(model.Items); v.Reference() <= parent {
			t.Fatalf("container %d lies in container %d", v.Reference(), parent)
		}
		parent, members = v.Reference(), len(model.Names)
	}
	if d.Len(v) != len(model.Items) {
		t.Fatalf("%d items, want %d", d.Len(v), len(model.Items))
	}
	for rank, item := range model.Items {
		children := d.Children(v, rank)
		_, child := children.Next()
		if model.IsObject() {
			if _, at, found := d.Member(v, []byte(model.Names[rank]), true); !found || at != rank {
				t.Fatalf("%s is found at %d (%v), want %d", model.Names[rank], at, found, rank)
			}
		}
		if child.IsReference() && !v.IsReference() {
			t.Fatal("a reference lies in a packed value")
		}
		moreItems, moreMembers := d.check(t, child, item, parent)
		items, members = items+moreItems, members+moreMembers
	}
	return items, members
}

func (d *Document) checkAll(t *testing.T, model *jsontest.Node, arena *ds.Arena) {
	t.Helper()
	if got, want := d.text(), model.String(); got != want {
		t.Fatalf("got  %.300s\nwant %.300s", got, want)
	}
	if want := len(model.All()); d.Nodes() != want || object.JSON.Layout().Len(d.home, nil, 0) != want {
		t.Fatalf("%d nodes, want %d", d.Nodes(), want)
	}
	items, members := d.check(t, d.Root(), model, 0)
	if !d.large {
		return
	}
	if d.chunks.Len() != 1+items || d.names.Len() != members || int(arena.Bytes()) != d.Bytes()-rootBytes {
		t.Fatalf("the trees have %d items and %d names, want %d and %d; %d bytes of %d", d.chunks.Len(), d.names.Len(), 1+items, members, d.Bytes(), arena.Bytes())
	}
	var next object.Key
	for c := d.chunks.First(); c.Valid(); c.Next() {
		chunk := d.chunk(&c)
		if chunk.Len() != c.Count() || c.Key().Less(next) || chunk.Len() > 1 && chunk.Bytes() > chunkBytesMax {
			t.Fatalf("a chunk of %d items and %d bytes has the count %d and the key %v, behind %v", chunk.Len(), chunk.Bytes(), c.Count(), c.Key(), next)
		}
		if next = c.Key(); chunk.Kind() == packed.Object {
			next.Lo += uint64(chunk.Len())
		}
	}
}

// editAtRandom changes the model, and returns the same changes as edits. It goes backwards, so that ranks stay true.
func editAtRandom(r *rand.Rand, n *jsontest.Node, at Location, fresh *int) (edits []Edit) {
	inside := func(rank int) Location { return append(slices.Clone(at), int32(rank)) }
	value := func() *jsontest.Node { return jsontest.Random(r, []int{1, 1, 1, 1, 1, 5, 50, 1500}[r.IntN(8)]) }
	if !n.IsArray() && !n.IsObject() {
		return nil
	}
	length := len(n.Items)
	for range r.IntN(3) * r.IntN(2) * (1 + r.IntN(30)*r.IntN(2)) {
		v, name := jsontest.Random(r, 1+r.IntN(2)), []byte(nil)
		if n.IsObject() {
			*fresh++
			n.Names = append(n.Names, fmt.Sprint("fresh", *fresh))
			name = packed.AppendString(nil, []byte(n.Names[len(n.Names)-1]))
		}
		n.Items = append(n.Items, v)
		edits = append(edits, Insert(inside(length), append(name, pack(v.String())...), 1))
	}
	for rank := length - 1 - r.IntN(length+1)/2; rank >= 0; rank -= 1 + r.IntN(length) {
		switch choice := r.IntN(10); {
		case choice == 0:
			n.Items[rank] = value()
			edits = append(edits, Set(inside(rank), pack("0")), Set(inside(rank), pack(n.Items[rank].String())))
		case choice == 1:
			from := rank - r.IntN(rank+1)*r.IntN(2)
			edits = append(edits, editAtRandom(r, n.Items[rank], inside(rank), fresh)...) // which come to nothing
			edits = append(edits, Remove(inside(from), rank+1-from))
			n.Remove(from, rank+1)
			rank = from
		case choice == 2 && n.IsArray():
			v := value()
			edits = append(edits, editAtRandom(r, n.Items[rank], inside(rank), fresh)...)
			edits = append(edits, Insert(inside(rank), pack(v.String()), 1))
			n.Items = slices.Insert(n.Items, rank, v)
		default:
			edits = append(edits, editAtRandom(r, n.Items[rank], inside(rank), fresh)...)
		}
	}
	return edits
}

func TestEditsAgainstModel(t *testing.T) {
	seeds, large := uint64(150), 0
	if testing.Short() {
		seeds = 30
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r, fresh := rand.New(rand.NewPCG(seed, 0)), 0
			model := jsontest.Random(r, []int{30, 3000, 12000}[seed%3])
			d, arena := create(t, model.String())
			for round := range 40 {
				edits := editAtRandom(r, model, Location{0}, &fresh)
				if r.IntN(30) == 0 {
					model = jsontest.Random(r, 4000)
					edits = append(edits, Set(Location{0}, pack(model.String())))
				}
				d.Apply(edits)
				if d.Open(d.home); round%8 == 7 {
					d.checkAll(t, model, arena)
				}
			}
			if d.large {
				large++
			}
		})
	}
	if large < int(seeds)/2 {
		t.Errorf("only %d of %d documents became large", large, seeds)
	}
}

func members(count int) string {
	var all []string
	for i := range count {
		all = append(all, fmt.Sprintf(`"member%d":%d`, i, i))
	}
	return "{" + strings.Join(all, ",") + "}"
}

func TestLargeFormIsCompact(t *testing.T) {
	const count = 50_000
	d, _ := create(t, "["+strings.Repeat("0.1,", count)+"0.1]")
	if d.Bytes() > count*42/10 {
		t.Errorf("%d floats take %d bytes", count, d.Bytes())
	}
	if d, _ = create(t, members(count)); d.Bytes() > count*45 {
		t.Errorf("%d members take %d bytes", count, d.Bytes())
	}
	var edits []Edit
	for rank := int32(0); rank < count; rank += 50 {
		edits = append(edits, Remove(Location{0, rank}, 49))
	}
	if d.Apply(edits); d.Bytes() > count/50*80 {
		t.Errorf("the %d members that are left take %d bytes", d.Len(d.Root()), d.Bytes())
	}
}

// A heldHome is the home of a document that a snapshot reads.
type heldHome struct {
	object.Home
	hold object.Hold
}

func (h *heldHome) Hold() *object.Hold { return &h.hold }

// The document changes whenever the snapshot is about to look at a leaf, also in the middle of a chunk with references.
func TestSnapshotSeesOneMoment(t *testing.T) {
	for seed := range uint64(6) {
		r, fresh := rand.New(rand.NewPCG(seed, 2)), 0
		model := &jsontest.Node{Text: "["}
		for len(model.Items) < 20 {
			model.Items = append(model.Items, jsontest.Random(r, 2000), jsontest.Random(r, 1))
		}
		want := model.String()
		d, arena := create(t, want)
		home, halts := &heldHome{Home: d.home}, 0
		d.Open(home)
		past := object.NewPast(home, object.JSON, func() {
			halts++
			d.Apply(editAtRandom(r, model, Location{0}, &fresh))
		})
		home.hold.Keep(past)
		var then Document
		if then.Open(past); then.text() != want || halts < 10 {
			t.Errorf("seed %d: after %d halts, the snapshot has another text", seed, halts)
		}
		for past.Free(100) {
		}
		d.checkAll(t, model, arena)
	}
}

type moduleReader struct {
	rdb.Nothing
	module *rdb.ModuleType
	value  []byte
}

func (r *moduleReader) Module(m *rdb.ModuleReader) (err error) {
	r.module = m.Type
	r.value, err = jsonrdb.Read(nil, m)
	return err
}

func TestSaveDividesATextThatIsTooLong(t *testing.T) {
	text := members(30_000)
	d, _ := create(t, text)
	for textBytesMax, module := range map[int]*rdb.ModuleType{len(text): jsonrdb.RedisModule, len(text) - 1: jsonrdb.PiecesModule} {
		_ = rdb.RegisterModule(module) // unless an earlier run of the test has
		w, read := rdb.NewWriter(nil, rdb.Version), new(moduleReader)
		d.Save(w, textBytesMax, func() bool { return true })
		payload, err := rdb.OpenPayload(w.Payload())
		if err == nil {
			err = payload.Visit(read)
		}
		if err != nil || read.module != module || !slices.Equal(read.value, pack(text)) {
			t.Errorf("%s: %v", module.Name, err)
		}
	}
}
