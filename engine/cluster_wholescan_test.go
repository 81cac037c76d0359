package engine

import (
	"testing"

	"hyperkv/shard"
)

func TestScanRestartsAfterHandovers(t *testing.T) {
	plain := shard.EncodeCursor(3, 1<<44|99)
	f := func(last scanPosition, cursor, handovers, want uint64) {
		t.Helper()
		if got := last.continuation(cursor, handovers); got != want {
			t.Errorf("%+v: cursor %#x after %d handovers goes on at %#x, want %#x", last, cursor, handovers, got, want)
		}
	}
	stamped := plain | stampOf(5)
	own := scanPosition{stamped, 5}
	f(own, stamped, 5, plain)
	f(scanPosition{}, stamped, 5, plain)
	f(scanPosition{}, plain, 5, plain)
	f(own, stamped, 5+stampCount, 0)
	for handovers := uint64(6); handovers < 5+stampCount; handovers++ {
		f(scanPosition{}, stamped, handovers, 0)
	}
}
