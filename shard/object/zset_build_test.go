package object

import (
	"fmt"
	"testing"
)

func TestZSetBuilderSeldomMovesItsMembers(t *testing.T) {
	var b ZSetBuilder
	moved := 0
	for i := range 100_000 {
		used, room := len(b.members), cap(b.members)
		if b.Add(ElementOf(fmt.Appendf(nil, "member %0100d", i)), 0); cap(b.members) != room {
			moved += used
		}
	}
	if moved > 2*len(b.members) {
		t.Errorf("%d bytes were moved for %d", moved, len(b.members))
	}
}
