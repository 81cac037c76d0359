package ledger

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
)

// How places are joined is tested with the server around them, in package merging.

func TestOpenRunDoesNotSettle(t *testing.T) {
	closed, open, mine := Span{Last: DotOf(WriterOf(2, 0), 5)}, Span{Last: DotOf(WriterOf(2, 0), 9)}, Span{Last: DotOf(WriterOf(1, 0), 20)}
	for settles, want := range map[bool]Vector{true: {mine, closed}, false: nil} {
		var h Horizon
		var p Progress
		seen := Vector{mine, open}
		for range 3 {
			p.Advance(&h, 1, seen, []Report{{Site: 2, Seen: seen, Closed: Vector{closed}}}, settles)
		}
		if !slices.Equal(h.Settled, want) || !slices.Equal(h.Stable, seen) {
			t.Errorf("%+v, want %v settled", h, want)
		}
	}
}

func TestPositionsLieBetweenAndAreNeverTheSame(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var list [][]byte
	var sites [3]Positions
	given := map[string]bool{}
	for range 20000 {
		at, site := [...]int{0, len(list), r.IntN(len(list) + 1)}[r.IntN(3)], r.IntN(len(sites))
		if at < len(list) && r.IntN(2) == 0 {
			list = slices.Delete(list, at, at+1)
			continue
		}
		var left, right []byte
		if at > 0 {
			left = list[at-1]
		}
		if at < len(list) {
			right = list[at]
		}
		p := sites[site].Between(nil, left, right, WriterOf(uint8(site+1), 0), epochMillis+int64(site)*1000)
		if !IsPosition(p) || given[string(p)] || bytes.Compare(left, p) >= 0 || right != nil && bytes.Compare(p, right) >= 0 {
			t.Fatalf("%x between %x and %x", p, left, right)
		}
		if (left == nil || right == nil) && len(p) != stepBytes {
			t.Fatalf("%x at an end", p)
		}
		given[string(p)], list = true, slices.Insert(list, at, p)
	}
}

// These bytes are in data directories.
func TestStoredHead(t *testing.T) {
	const stored = "\x07" + "\x09\x01\x04\x00\x00\x00\x00\x00\x01" +
		"\x04" + "\x02\x00\x00\x00\x00\x00\x00\x02" + "\x03\x00\x00\x00\x00\x00\x00\x02" + "\x00\x00\x00\x00\x00\x00\x00\x00" + "\x030.5" + "\x00\x00" +
		"\x30\xe8\x07" + "\x01\x07\x00\x00\x00\x00\x00\x04\x01"
	var h Head
	r := Reader{Bytes: []byte(stored)}
	if r.Head(&h); r.Err() != nil || r.More() || string(h.Append(nil)) != stored {
		t.Fatalf("%v, %q", r.Err(), h.Append(nil))
	}
	h.Text.Fill(Value{Exists: true, Bytes: []byte("2")}, nil, Latest)
	if text, at := h.Text.Show(Latest), Longest(h.Deadline.Writes); string(text.Bytes) != "2.5" || at.Deadline != 1000 ||
		h.Text.Writes[0].Dot.String() != "1.0@1735689600001.1" || h.Clears[0].String() != "1.1@1735689600000.7" {
		t.Errorf("%+v", h)
	}
	if plain := stored[2:10]; h.Load([]byte(plain)) != nil || string(h.Store(nil)) != plain || string(h.Append(nil)) != "\x03\x01"+plain+"\x10" {
		t.Errorf("of a SET: %q", h.Append(nil))
	}
	for end := range len(stored) {
		r := Reader{Bytes: []byte(stored[:end])}
		if r.Head(&h); r.Err() == nil {
			t.Errorf("the first %d bytes are taken for a head", end)
		}
	}
}
