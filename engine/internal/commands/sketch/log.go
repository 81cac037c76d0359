package sketch

import "math"

// A wide is a number of about 100 bits, as the sum of a float and a much smaller one.
type wide struct{ high, low float64 }

// exactSum loses nothing of a + b.
func exactSum(a, b float64) wide {
	sum := a + b
	fromB := sum - a
	return wide{sum, (a - (sum - fromB)) + (b - fromB)}
}

func (a wide) plus(b wide) wide {
	sum := exactSum(a.high, b.high)
	return exactSum(sum.high, sum.low+a.low+b.low)
}

func (a wide) times(b wide) wide {
	product := float64(a.high * b.high)
	return exactSum(product, math.FMA(a.high, b.high, -product)+float64(a.high*b.low)+float64(a.low*b.high))
}

func (a wide) over(b wide) wide {
	first := a.high / b.high
	rest := a.plus(b.times(wide{high: -first}))
	return exactSum(first, rest.high/b.high)
}

// oddReciprocals are 1, 1/3, 1/5 …: enough terms of the series in log for 80 bits.
var oddReciprocals = func() (all [16]wide) {
	for i := range all {
		all[i] = wide{high: 1}.over(wide{high: float64(2*i + 1)})
	}
	return all
}()

// log is the natural logarithm of a positive, finite number, rounded to the nearest float. math.Log differs between processors in the
// last bit, and from the C library, whose result stands in the header of a Bloom filter.
func log(x float64) float64 {
	mantissa, exponent := math.Frexp(x)
	if mantissa < math.Sqrt2/2 {
		mantissa, exponent = float64(2*mantissa), exponent-1
	}
	// ln m = 2 (s + s³/3 + s⁵/5 + …), where s = (m − 1) / (m + 1).
	s := exactSum(mantissa, -1).over(exactSum(mantissa, 1))
	square, series := s.times(s), wide{}
	for i := len(oddReciprocals) - 1; i >= 0; i-- {
		series = series.times(square).plus(oddReciprocals[i])
	}
	const ln2High = 0x1.62e42fefa39efp-1
	ln2 := wide{ln2High, math.Ln2 - ln2High}
	return series.times(s.plus(s)).plus(ln2.times(wide{high: float64(exponent)})).high
}
