package object

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"hyperkv/shard/ds"
)

// contentsOf checks a collection that has trees, and is all that it has, in its order, a line each.
func contentsOf(t Type, h Home) string {
	var out strings.Builder
	line := func(format string, args ...any) bool {
		fmt.Fprintf(&out, format+"\n", args...)
		return true
	}
	switch l := &DefaultLimits; t {
	case List:
		list := ListOf(h, l)
		list.check()
		list.Each(0, list.Len(), func(e Element) bool { return line("%s", e.Append(nil)) })
	case Set, Hash:
		d := loadDict(h, t == Hash)
		h.SetMemberDeadline(d.earliest())
		d.check()
		d.format().check(&d.members, func(p []byte) {
			it, _ := d.unpack(p)
			line("%s=%s until %d", it.member.Append(nil), it.value.Append(nil), it.deadline)
		})
	case ZSet:
		z := ZSetOf(h, l)
		z.check()
		z.Range(0, z.Len()-1, false, func(m Element, score float64) bool { return line("%s %v", m.Append(nil), score) })
	case Stream:
		s := StreamOf(h, l)
		s.check()
		line("last %v, deleted %v, added %d, blocks %d", s.LastID(), s.MaxDeletedID(), s.Added(), s.Blocks())
		s.EachInBlocks(func(e *StreamEntry, first bool) bool { return line("%v %v first=%v", e.ID, pairsOf(e), first) })
		s.EachGroup(func(g *StreamGroup) bool {
			line("group %s at %v, read %d", g.Name(), g.LastID(), g.Read())
			g.EachConsumer(func(c StreamConsumer) bool {
				line("consumer %s, seen %d, active %d", c.Name(), c.Seen(), c.Active())
				c.EachPending(StreamID{}, func(p *StreamPending) bool {
					return line("pending %v for %s since %d, %d times", p.ID, g.ConsumerOf(p).Name(), p.Time, p.Count)
				})
				return true
			})
			return true
		})
	}
	return out.String()
}

// A fixture is a record of AppendWhole in testdata/stored, with its contents in a text beside it.
// Neither is ever written again: they stand for what is on people's disks.
type fixture struct {
	kind     Type
	encoding Encoding
	record   []byte
	contents string
}

func eachFixture(t *testing.T, test func(t *testing.T, f fixture)) {
	for _, f := range []fixture{
		{kind: List, encoding: Quicklist}, {kind: Set, encoding: Hashtable}, {kind: Hash, encoding: Hashtable},
		{kind: ZSet, encoding: Skiplist}, {kind: Stream, encoding: StreamTree},
	} {
		t.Run(f.kind.String(), func(t *testing.T) {
			read := func(ending string) []byte {
				data, err := os.ReadFile("testdata/stored/" + f.kind.String() + ending)
				if err != nil {
					t.Fatal(err)
				}
				return data
			}
			f.record, f.contents = read(".v1"), string(read(".txt"))
			test(t, f)
		})
	}
}

func (f fixture) segments() map[uint32][]byte {
	all := map[uint32][]byte{}
	for p := f.record; len(p) > 0; {
		length := binary.LittleEndian.Uint32(p)
		all[binary.LittleEndian.Uint32(p[segmentNumberAt:])], p = p[:length], p[length:]
	}
	return all
}

// If this fails, a layout has changed that is on disk: see stored.go.
func TestStoredFormat(t *testing.T) {
	eachFixture(t, func(t *testing.T, f fixture) {
		var arena ds.Arena
		defer arena.Close()
		whole, err := LoadWhole(f.kind, f.encoding, f.record, &arena)
		if err != nil {
			t.Fatal(err)
		}
		inSegments, _, err := loadSegments(f.kind, f.encoding, f.segments(), &arena)
		if err != nil {
			t.Fatal(err)
		}
		for _, root := range [][]byte{whole, inSegments} {
			h := &Loose{encoding: f.encoding, root: root, nodes: &arena}
			if got := contentsOf(f.kind, h); got != f.contents {
				t.Errorf("it loads as\n%s", got)
			}
			if again := AppendWhole([]byte("before"), f.kind, h); string(again) != "before"+string(f.record) {
				t.Error("it is stored as something else than it was loaded from")
			}
		}
	})
}

// What is cut short or mixed up is refused, and leaves nothing in the arena.
func TestLoadOfWhatIsDamaged(t *testing.T) {
	eachFixture(t, func(t *testing.T, f fixture) {
		var arena ds.Arena
		defer arena.Close()
		refused := func(what string, err error) {
			t.Helper()
			if err == nil || arena.Stats().Objects != 0 {
				t.Fatalf("%s: error %v, %d objects left", what, err, arena.Stats().Objects)
			}
		}
		whole := func(kind Type, e Encoding, record []byte) error {
			_, err := LoadWhole(kind, e, record, &arena)
			return err
		}
		for n := range len(f.record) {
			refused("cut short", whole(f.kind, f.encoding, f.record[:n]))
		}
		refused("twice", whole(f.kind, f.encoding, slices.Concat(f.record, f.record)))
		refused("another type", whole(f.kind%Stream+1, f.encoding, f.record))
		refused("another encoding", whole(f.kind, Listpack, f.record))

		all := f.segments()
		changed := func(change func(segments map[uint32][]byte)) error {
			segments := maps.Clone(all)
			change(segments)
			_, _, err := loadSegments(f.kind, f.encoding, segments, &arena)
			return err
		}
		for n, p := range all {
			other := (n + 1) % uint32(len(all))
			refused("missing", changed(func(s map[uint32][]byte) { delete(s, n) }))
			refused("short", changed(func(s map[uint32][]byte) { s[n] = p[:len(p)-1] }))
			refused("empty", changed(func(s map[uint32][]byte) { s[n] = nil }))
			refused("exchanged", changed(func(s map[uint32][]byte) { s[n], s[other] = s[other], p }))
			refused("left over", changed(func(s map[uint32][]byte) { s[uint32(len(all))] = p }))
		}

		// Any byte that holds it together may be wrong. What is loaded all the same can be freed.
		r := rand.New(rand.NewPCG(1, uint64(f.kind)))
		for range 2000 {
			segments, n := maps.Clone(all), r.Uint32N(uint32(len(all)))
			p := bytes.Clone(all[n])
			p[r.IntN(min(len(p), 100))] = byte(r.IntN(1 << r.IntN(9)))
			segments[n] = p
			if root, _, err := loadSegments(f.kind, f.encoding, segments, &arena); err == nil {
				freeCollection(f.kind, &Loose{encoding: f.encoding, root: root, nodes: &arena})
			}
			if objects := arena.Stats().Objects; objects != 0 {
				t.Fatalf("%d objects are left after segment %d was %x", objects, n, p)
			}
		}
	})
}

// What is loaded by a command that is undone goes with it, and so does what fails to load.
func TestLoadThatIsUndone(t *testing.T) {
	eachFixture(t, func(t *testing.T, f fixture) {
		var arena ds.Arena
		defer arena.Close()
		var log ds.UndoLog
		log.Begin(&arena, &ds.UndoBudget{Left: ds.UndoBytesMax})
		segments := f.segments()
		delete(segments, uint32(len(segments)-1))
		if _, _, err := loadSegments(f.kind, f.encoding, segments, &arena); err == nil {
			t.Fatal("a segment is not missed")
		}
		if _, err := LoadWhole(f.kind, f.encoding, f.record, &arena); err != nil {
			t.Fatal(err)
		}
		if log.Undo(); arena.Stats().Objects != 0 {
			t.Errorf("%d objects are left", arena.Stats().Objects)
		}
	})
}
