package slot_test

import (
	"testing"

	"hyperkv/internal/slot"
)

func TestTagForLeadsToItsSlot(t *testing.T) {
	for want := range slot.Count {
		if got := slot.Of([]byte("a{" + slot.TagFor(want) + "}b")); got != want {
			t.Fatalf("the tag %q of slot %d is in slot %d", slot.TagFor(want), want, got)
		}
	}
}
