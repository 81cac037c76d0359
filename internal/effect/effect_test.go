package effect

import "testing"

func TestCloneBorrowsNothing(t *testing.T) {
	args := [][]byte{{'a'}}
	got := Clone(Effect{1, args})
	if args[0][0] = 'b'; !equal([]Effect{got}, []Effect{{1, [][]byte{{'a'}}}}) {
		t.Errorf("got %v", got)
	}
}

func TestAsSharesMemory(t *testing.T) {
	type other Effect
	effects := []Effect{{1, [][]byte{{'a'}}}, {2, [][]byte{{'b'}}}, {3, nil}}
	got := As[other](effects[:2])
	if len(got) != 2 || cap(got) != 2 || &got[1].Database != &effects[1].Database || &got[1].Args != &effects[1].Args {
		t.Errorf("got %v with a capacity of %d, want the first two of %v in their place", got, cap(got), effects)
	}
	if got := As[other]([]Effect(nil)); got != nil {
		t.Errorf("nil has become %#v", got)
	}
	var size int
	if n := testing.AllocsPerRun(10, func() { size = UnitBytes(As[other]([]Effect{{Database: size}})) }); n != 0 {
		t.Errorf("%v allocations, want the slice to stay on the stack", n)
	}
}
