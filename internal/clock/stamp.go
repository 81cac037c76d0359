package clock

import (
	"math"
	"os"
	"strings"
)

// A Stamp is a moment, for measuring how long commands take. Each command takes one, so it is the processor's counter
// where the kernel trusts that: Monotonic costs several times as much, and waits for all loads that are under way.
// The counter may begin anew when the machine has slept, so nothing that lasts is measured by it.
type Stamp int64

// TakeStamp is the Stamp of now.
func TakeStamp() Stamp {
	if countNanos != 0 {
		return Stamp(counter())
	}
	return Stamp(Monotonic())
}

// Since is how many nanoseconds s is later than another, 0 if it is not. It may be slightly too many: see measureCount.
func (s Stamp) Since(earlier Stamp) int64 {
	d := int64(max(s-earlier, 0))
	if countNanos != 0 {
		return int64(float64(d) * countNanos)
	}
	return d
}

// countNanos is how long a step of the counter takes, 0 if it is not used.
var countNanos = measureCount()

const (
	// measureNanos is for how long the counter is compared with Monotonic, which is enough to be right within two thousandths.
	measureNanos = 200_000
	// slewMax is how much faster than during the comparison Monotonic may run when NTP corrects its frequency.
	slewMax = 500e-6
)

// measureCount errs on the long side, because durations are rounded down and compared with thresholds: a command that
// has slept for 500 ms must not be reported with 499.
func measureCount() float64 {
	if !hasCounter {
		return 0
	}
	source, _ := os.ReadFile("/sys/devices/system/clocksource/clocksource0/current_clocksource")
	if strings.TrimSpace(string(source)) != "tsc" {
		return 0
	}
	first := readCounter()
	for Monotonic()-first.after < measureNanos {
	}
	last := readCounter()
	if last.count <= first.count {
		return 0
	}
	return float64(last.after-first.before) / float64(last.count-first.count) * (1 + slewMax)
}

// A counterReading is the counter at some moment between two readings of Monotonic.
type counterReading struct{ before, count, after int64 }

// readCounter returns the closest of some attempts, which may be interrupted.
func readCounter() counterReading {
	closest := counterReading{after: math.MaxInt64}
	for range 8 {
		r := counterReading{before: Monotonic(), count: counter(), after: Monotonic()}
		if r.after-r.before < closest.after-closest.before {
			closest = r
		}
	}
	return closest
}
