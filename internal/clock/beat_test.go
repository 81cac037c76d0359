package clock

import (
	"testing"
	"time"
)

func TestUntilBeat(t *testing.T) {
	for now := time.Duration(0); now < 3*beat; now += beat / 20 {
		if wait := untilBeat(now); (now+wait)%beat != 0 || wait < beat/2 || wait > beat*3/2 {
			t.Errorf("at %v, the beat is in %v", now, wait)
		}
	}
}
