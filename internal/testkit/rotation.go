package testkit

import (
	"fmt"
	"hash/crc32"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// A table of costly cases, such as each mode with each number of shards, is too long for the daily run. So .ci/daily sets
// HYPERKV_TEST_DAY, and runs a third of such a table. Three days in a row run every case. Without the variable, all cases run.

// rotationDays is odd, so that a day gets both of two alternatives, such as the backends. .ci/due has the same number.
const rotationDays = 3

// IsDue reports whether the case with an index runs today.
func IsDue(index int) bool {
	text := os.Getenv("HYPERKV_TEST_DAY")
	if text == "" {
		return true
	}
	day, err := strconv.Atoi(text)
	if err != nil || day < 0 {
		panic(fmt.Sprintf("HYPERKV_TEST_DAY=%s is no number of a day", text))
	}
	return index%rotationDays == day%rotationDays
}

// rotatedCases has an *atomic.Int64 for each top-level test, which counts its calls of Rotate.
var rotatedCases sync.Map

// Rotate skips a subtest that is not due. The subtests of one top-level test take turns in the order of their calls, so
// Rotate comes before t.Parallel. Tests begin on different days, so a day meets each column of a table in some row.
func Rotate(t testing.TB) {
	t.Helper()
	top, _, _ := strings.Cut(t.Name(), "/")
	count, _ := rotatedCases.LoadOrStore(top, new(atomic.Int64))
	if !IsDue(int(count.(*atomic.Int64).Add(1)) + int(crc32.ChecksumIEEE([]byte(top))%rotationDays)) {
		t.Skip("runs on another day")
	}
}
