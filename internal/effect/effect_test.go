package effect

import "testing"

func TestCollectBorrowsNothing(t *testing.T) {
	args := [][]byte{{0}}
	got := Collect[Effect](2, func(i int) (int, [][]byte) {
		args[0][0] = 'a' + byte(i)
		return i, args
	})
	if want := []Effect{{0, [][]byte{{'a'}}}, {1, [][]byte{{'b'}}}}; !equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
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
