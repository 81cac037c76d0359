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

// Since is how many nanoseconds s is later than another, 0 if it is not.
func (s Stamp) Since(earlier Stamp) int64 {
	d := int64(max(s-earlier, 0))
	if countNanos != 0 {
		return int64(float64(d) * countNanos)
	}
	return d
}

// countNanos is how long a step of the counter takes, 0 if it is not used.
var countNanos = measureCount()

// measureNanos is for how long the counter is compared with Monotonic, which is enough to be right within a thousandth.
const measureNanos = 200_000

func measureCount() float64 {
	if !hasCounter {
		return 0
	}
	source, _ := os.ReadFile("/sys/devices/system/clocksource/clocksource0/current_clocksource")
	if strings.TrimSpace(string(source)) != "tsc" {
		return 0
	}
	firstCount, firstNanos := readBoth()
	for Monotonic()-firstNanos < measureNanos {
	}
	count, nanos := readBoth()
	if count <= firstCount {
		return 0
	}
	return float64(nanos-firstNanos) / float64(count-firstCount)
}

// readBoth reads the counter and Monotonic at one moment: the closest of some attempts, which may be interrupted.
func readBoth() (count, nanos int64) {
	closest := int64(math.MaxInt64)
	for range 8 {
		before, c, after := Monotonic(), counter(), Monotonic()
		if after-before < closest {
			closest, count, nanos = after-before, c, before+(after-before)/2
		}
	}
	return count, nanos
}
