package object

import (
	"math"
	"strconv"
	"strings"
	"testing"
)

func TestIntegersCompareAsTexts(t *testing.T) {
	numbers := []int64{math.MinInt64, -10, -9, math.MaxInt64}
	for power, i := int64(1), 0; i < 19; power, i = power*10, i+1 {
		numbers = append(numbers, power-1, power, power+1, 2*power, 9*power, power+power/5)
	}
	for _, a := range numbers {
		for _, b := range numbers {
			if got, want := IntElement(a).Compare(IntElement(b)), strings.Compare(strconv.FormatInt(a, 10), strconv.FormatInt(b, 10)); got != want {
				t.Errorf("%d against %d is %d", a, b, got)
			}
		}
	}
}
