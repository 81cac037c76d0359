package numfmt

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// Count shortens a number: 950, 12.3 K, 1.5 M, 10 M.
func Count(n float64) string {
	for _, unit := range []struct {
		size float64
		name string
	}{{1e9, " G"}, {1e6, " M"}, {1e3, " K"}} {
		if n >= unit.size {
			return trimZero(n/unit.size, 1) + unit.name
		}
	}
	return trimZero(n, 0)
}

func trimZero(v float64, digits int) string {
	s := strconv.FormatFloat(v, 'f', digits, 64)
	if digits > 0 {
		s = strings.TrimSuffix(strings.TrimRight(s, "0"), ".")
	}
	return s
}

// Thousands writes a whole number with its thousands set apart.
func Thousands(v float64) string {
	s := strconv.FormatInt(int64(math.Round(v)), 10)
	sign := ""
	if strings.HasPrefix(s, "-") {
		sign, s = "-", s[1:]
	}
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return sign + s
}

// Millis writes microseconds as milliseconds.
func Millis(us float64) string { return strconv.FormatFloat(us/1000, 'f', 3, 64) }

// Percent writes a share in whole percent: 97 %.
func Percent(share float64) string { return strconv.FormatFloat(share*100, 'f', 0, 64) + " %" }

// Ratio writes a as a multiple of b.
func Ratio(a, b float64) string {
	if a == 0 || b == 0 {
		return "–"
	}
	return fmt.Sprintf("%.2f ×", a/b)
}

// HitPercent writes a hit rate in percent, with two decimals and no unit: 87.25.
func HitPercent(share float64) string { return fmt.Sprintf("%.2f", share*100) }

// SignedPercent writes a relative change: +11.0 %.
func SignedPercent(share float64) string { return fmt.Sprintf("%+.1f %%", share*100) }

// Cores writes a number of cores: 1 core, 16 cores.
func Cores(n int) string {
	if n == 1 {
		return "1 core"
	}
	return fmt.Sprintf("%d cores", n)
}

// Micros formats microseconds, and a dash for 0.
func Micros(us float64) string {
	if us == 0 {
		return "–"
	}
	digits := 2
	if us < 0.1 {
		digits = 3
	}
	return strconv.FormatFloat(us, 'f', digits, 64)
}
