package effect

import "testing"

// Released packages export Effect under aliases, which apidiff cannot follow. This compiles while the fields are the
// released ones.
var _ = struct {
	Database int
	Args     [][]byte
}(Effect{})

func TestCollectBorrowsNothing(t *testing.T) {
	args := [][]byte{{0}}
	got := Collect(2, func(i int) (int, [][]byte) {
		args[0][0] = 'a' + byte(i)
		return i, args
	})
	if want := []Effect{{0, [][]byte{{'a'}}}, {1, [][]byte{{'b'}}}}; !equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
