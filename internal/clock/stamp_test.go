package clock

import (
	"testing"
	"time"
)

func TestStampsMeasureNanoseconds(t *testing.T) {
	outer, first, inner := Monotonic(), TakeStamp(), Monotonic()
	time.Sleep(30 * time.Millisecond)
	least, last, most := Monotonic()-inner, TakeStamp(), Monotonic()-outer
	if got := last.Since(first); got < least-least/100 || got > most+most/100 {
		t.Errorf("%d ns, want %d to %d", got, least, most)
	}
	if got := first.Since(last); got != 0 {
		t.Errorf("%d ns since a later stamp, want 0", got)
	}
}

func BenchmarkTakeStamp(b *testing.B) {
	for b.Loop() {
		TakeStamp()
	}
}

func BenchmarkMonotonic(b *testing.B) {
	for b.Loop() {
		Monotonic()
	}
}
