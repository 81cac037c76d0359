package datatype

import (
	"math"
	"testing"
)

// The texts are those that C's printf writes for %.17g.
func TestAppendDigestScore(t *testing.T) {
	f := func(score float64, want string) {
		t.Helper()
		if have := string(appendDigestScore(nil, score)); have != want {
			t.Errorf("%v is written %s, want %s", score, have, want)
		}
	}
	f(0, "0")
	f(1, "1")
	f(-1.5, "-1.5")
	f(0.1, "0.10000000000000001")
	f(100, "100")
	f(0.0001, "0.0001")
	f(0.00001, "1.0000000000000001e-05")
	f(123456789012345678, "1.2345678901234568e+17")
	f(1e16, "10000000000000000")
	f(1e17, "1e+17")
	f(1e100, "1e+100")
	f(math.SmallestNonzeroFloat64, "4.9406564584124654e-324")
	f(math.MaxFloat64, "1.7976931348623157e+308")
	f(math.Inf(1), "inf")
	f(math.Inf(-1), "-inf")
}
