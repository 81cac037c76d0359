package object

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"hyperkv/shard/ds"
)

// Elements that come in runs of entries make the same list as one after the other.
func TestAppendEntriesModel(t *testing.T) {
	for seed := range uint64(12) {
		r := rand.New(rand.NewPCG(seed, 9))
		var arena ds.Arena
		var h Loose
		encoding, root := EmptyList(&DefaultLimits)
		h.Begin(&arena, encoding, root)
		l := ListOf(&h, &DefaultLimits)
		var want [][]byte
		element := func() []byte {
			switch r.IntN(8) {
			case 0:
				return fmt.Append(nil, int64(r.Uint64())>>r.IntN(64))
			case 1:
				return []byte(strings.Repeat("x", r.IntN(1<<r.IntN(14))))
			}
			if seed%3 == 0 {
				return fmt.Appendf(nil, "text:%08d", r.IntN(1e8)) // for plain leaves
			}
			return fmt.Appendf(nil, "text:%d", r.IntN(1e8))
		}
		for range 300 {
			var run []byte
			count := 0
			for range r.IntN(300) {
				text := element()
				if seed%3 == 0 && r.IntN(100) > 0 {
					text = fmt.Appendf(nil, "text:%08d", r.IntN(1e8))
				}
				want = append(want, text)
				e := ElementOf(text)
				at := len(run)
				run = append(run, make([]byte, e.entrySize())...)
				e.putEntry(run[at:])
				count++
			}
			for len(run) > 0 {
				added, size := l.AppendEntries(run)
				run = run[size:]
				if count -= added; count == 0 {
					break
				}
				// As a packed list, or one that is too long for a leaf.
				e, _ := Unpack(run)
				run = run[entryLen(run):]
				l.PushBack(e)
				count--
			}
			if len(run) != 0 || count != 0 {
				t.Fatalf("seed %d: %d bytes are left of %d elements", seed, len(run), count)
			}
			if r.IntN(10) == 0 && l.Len() > 0 {
				l.PopBack()
				want = want[:len(want)-1]
			}
		}
		l = ListOf(&h, &DefaultLimits)
		l.check()
		i := 0
		l.Each(0, l.Len(), func(e Element) bool {
			if !bytes.Equal(e.Append(nil), want[i]) {
				t.Fatalf("seed %d: element %d is %.40q, want %.40q", seed, i, e.Append(nil), want[i])
			}
			i++
			return true
		})
		if i != len(want) {
			t.Fatalf("seed %d: %d elements, want %d", seed, i, len(want))
		}
		arena.Close()
	}
}

// Only what is written as here is taken, whatever stands in a run.
func TestSoundEntry(t *testing.T) {
	f := func(entry string, want int) {
		t.Helper()
		if got := soundEntry([]byte(entry)); got != want {
			t.Errorf("%.40q is %d bytes, want %d", entry, got, want)
		}
	}
	f("\x05\x01", 2)
	f("\x05\x02", 0)
	f("\x05", 0)
	f("\x81a\x02", 3)
	f("\x815\x02", 0) // a number as a text
	f("\x82-5\x03", 0)
	f("\x82-a\x03", 4)
	f("\x80\x01", 2)
	f("\xc1\x00\x02", 3)
	f("\xc0\x05\x02", 0) // 5 takes one byte
	f("\xf1\x00\x20\x03", 4)
	f("\xf1\x05\x00\x03", 0)
	f("\xf3\x00\x00\x00\x10\x05", 6)
	f("\xf3\x00\x00\x00\x10", 0)
	f("\xf4\x00\x00\x00\x00\x00\x00\x00\x10\x09", 10)
	f("\xf4\x00\x00\x00\x00\x00\x00\x00\x10\x08", 0)
	f("\xe0\x40"+strings.Repeat("a", 64)+"\x42", 67)
	f("\xe0\x40"+strings.Repeat("a", 64), 0)
	f("\xe0\x40", 0)
	f("\xe0", 0)
	f("\xe0\x01a\x03", 0) // a short text
	f("\xe1\x00"+strings.Repeat("a", 256)+"\x02\x82", 260)
	f("\xe1\x00"+strings.Repeat("a", 256)+"\x82\x02", 0)
	f("\xf0\xff\xff\xff\xff", 0)
	f("\xf0\x00", 0)
	f("\xf5\x01", 0)
	f("\xff", 0)
	r := rand.New(rand.NewPCG(1, 1))
	for range 200_000 {
		p := make([]byte, 1+r.IntN(12))
		for i := range p {
			p[i] = byte(r.Uint32())
		}
		p[0] |= byte(r.IntN(2) * 0xf0)
		if n := soundEntry(p); n > 0 {
			e, _ := Unpack(p)
			if e = ElementOf(e.Append(nil)); e.entrySize() != n {
				t.Fatalf("%x is taken", p)
			}
		}
	}
}

// A batch makes the same hash as one field after the other, and finds duplicates.
func TestBatch(t *testing.T) {
	f := func(fields int, twice bool) {
		t.Helper()
		var arena ds.Arena
		defer arena.Close()
		var h Loose
		encoding, root := EmptyHash(&DefaultLimits)
		h.Begin(&arena, encoding, root)
		view := HashOf(&h, &DefaultLimits, 1)
		var b Batch
		when := func(i int) int64 { return int64(i%3*1000 + i%3*i) }
		for i := range fields {
			field, value := fmt.Appendf(nil, "field:%d", i), fmt.Appendf(nil, "%d", i)
			if b.Begun() {
				b.Add(field, value, when(i))
			} else {
				view.Set(field, value, when(i))
				b.Begin(&h, Hash)
			}
		}
		if twice {
			b.Add([]byte("field:7"), []byte("7"), 0)
		}
		if b.End() != twice {
			t.Errorf("%d fields: a duplicate is not seen, or seen", fields)
		}
		if !twice {
			view = HashOf(&h, &DefaultLimits, 1)
			view.dict.check()
			if view.Len() != fields {
				t.Errorf("%d fields, want %d", view.Len(), fields)
			}
			for i := range fields {
				value, deadline, ok := view.dict.get(fmt.Appendf(nil, "field:%d", i))
				if n, _ := value.Int(); !ok || n != int64(i) || deadline != when(i) {
					t.Fatalf("field %d is %v until %d", i, value, deadline)
				}
			}
		}
		r, _ := Release(Hash, h.Encoding(), h.Root(), &arena)
		for r.Free(100) {
		}
		if left := arena.Stats().Objects; left != 0 {
			t.Errorf("%d objects are left", left)
		}
	}
	f(513, false)
	f(2000, false)
	f(2000, true)
	f(100_000, false)
	f(100_000, true)
	f(250_000, false) // in parts
	f(250_000, true)
}
