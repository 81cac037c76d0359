package sketch

import "math"

// A generator is the state of SplitMix64. Its numbers are part of what an effect of TOPK.ADD means.
type generator uint64

// next returns a number above 0 and below 1.
func (g *generator) next() float64 {
	*g += 0x9e3779b97f4a7c15
	x := uint64(*g)
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return float64(float64((x^x>>31)>>11|1) * 0x1p-53)
}

// decay plays trials against the count of a bucket. Each trial lowers the count by one, with the probability base to the power of the
// count. If the count reaches 0, left is the number of trials from the successful one on.
func (g *generator) decay(count, trials uint32, base float64) (remaining, left uint32) {
	for left = trials; left > 0; left-- {
		if left -= g.failures(power(base, count), left); left == 0 {
			break
		}
		if count--; count == 0 {
			break
		}
	}
	return count, left
}

// failures returns how many trials fail before the first success, and at most all of them.
func (g *generator) failures(probability float64, trials uint32) (failed uint32) {
	const drawsMax = 64 // about as dear as two logarithms
	if trials <= drawsMax || probability >= 1.0/drawsMax {
		for failed < trials && g.next() >= probability {
			failed++
		}
		return failed
	}
	// The failures have a geometric distribution. For a tiny probability p, 1 − p would be rounded to 1.
	logOfFailure := -probability
	if probability > 0x1p-26 {
		logOfFailure = log(1 - probability)
	}
	return uint32(math.Min(log(g.next())/logOfFailure, float64(trials)))
}

func power(base float64, exponent uint32) float64 {
	result := 1.0
	for ; exponent > 0; exponent /= 2 {
		if exponent%2 == 1 {
			result = float64(result * base)
		}
		base = float64(base * base)
	}
	return result
}
