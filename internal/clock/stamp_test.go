package clock

import (
	"slices"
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

// Each process measures the counter anew, and no outcome may make a duration shorter than it was.
func TestCounterNeverShortensADuration(t *testing.T) {
	if countNanos == 0 {
		t.Skip("the processor's counter is not used")
	}
	first, inner := counter(), Monotonic()
	steps := make([]float64, 200)
	for i := range steps {
		steps[i] = measureCount()
	}
	least, last := Monotonic()-inner, counter()
	if got := int64(float64(last-first) * slices.Min(steps)); got < least {
		t.Errorf("%d ns, want at least %d", got, least)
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
