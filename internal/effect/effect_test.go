package effect

import "testing"

func TestCloneBorrowsNothing(t *testing.T) {
	args := [][]byte{{'a'}}
	got := Clone(Effect{1, args})
	if args[0][0] = 'b'; !equal([]Effect{got}, []Effect{{1, [][]byte{{'a'}}}}) {
		t.Errorf("got %v", got)
	}
}
