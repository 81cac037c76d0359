package object

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
)

// A needle finds what a walk finds, among runs of one shape and of many, whose texts look like packed elements.
func TestNeedles(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	draw := func(shape int) Element {
		switch shape {
		case 0:
			return ElementOf([]byte(strconv.Itoa(r.IntN(4))))
		case 1:
			return ElementOf([]byte(strconv.Itoa((r.IntN(5) - 2) << (8 * r.IntN(6)))))
		case 2: // the same first byte, and another size
			return ElementOf([]byte(strings.Repeat("\x81a", 32+r.IntN(3))))
		case 3:
			return ElementOf([]byte(strings.Repeat("a", 4096+r.IntN(3))))
		}
		text := make([]byte, []int{0, 1, 3, shortTextMax}[shape-4])
		for i := range min(len(text), 3) {
			text[i] = "a\x81\x83"[r.IntN(3)]
		}
		return ElementOf(text)
	}
	hits := 0
	for range 20_000 {
		var run []byte
		pairs, sought, want := r.IntN(2) == 0, draw(r.IntN(8)), -1
		shapes := [2]int{r.IntN(8), r.IntN(8)}
		for range r.IntN(1 << r.IntN(8)) {
			if r.IntN(3) == 0 {
				shapes[r.IntN(2)] = r.IntN(8)
			}
			e := draw(shapes[0])
			if want < 0 && e.Is(sought) {
				want = len(run)
			}
			if run = e.AppendPacked(run); pairs {
				run = draw(shapes[1]).AppendPacked(run)
			}
		}
		var n needle
		if !n.set(sought) {
			continue
		}
		at, found := n.find(run, 0, pairs)
		if found != (want >= 0) || found && at != want || !found && at != len(run) {
			t.Fatalf("%q in %q: at %d, %v; want %d", sought.Append(nil), run, at, found, want)
		}
		if found {
			hits++
		}
	}
	if hits < 1000 {
		t.Errorf("%d hits prove little", hits)
	}
}
