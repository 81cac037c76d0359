package sketch

import (
	"math"
	"math/big"
	"math/rand/v2"
	"testing"
)

// exp is e to the power of x, to about 200 bits.
func exp(x *big.Float) *big.Float {
	const precision, halvings = 300, 20
	small := new(big.Float).SetPrec(precision).SetMantExp(x, -halvings).SetPrec(precision)
	sum, term := big.NewFloat(1).SetPrec(precision), big.NewFloat(1).SetPrec(precision)
	for n := 1.0; n < 30; n++ {
		sum.Add(sum, term.Quo(term.Mul(term, small), big.NewFloat(n)))
	}
	for range halvings {
		sum.Mul(sum, sum)
	}
	return sum
}

// The true logarithm lies between the midpoints to the result's two neighbours.
func TestLogIsRoundedToTheNearest(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	inputs := []float64{0.005, 0.01, 0.5, 2, math.SmallestNonzeroFloat64, math.MaxFloat64, math.Sqrt2, 1 - 0x1p-53}
	for range 1000 {
		inputs = append(inputs, random.Float64(), float64(2+random.Int64N(1<<40)))
	}
	for _, x := range inputs {
		got := log(x)
		midpoint := func(towards float64) *big.Float {
			sum := new(big.Float).SetPrec(100).Add(big.NewFloat(got), big.NewFloat(math.Nextafter(got, towards)))
			return sum.SetMantExp(sum, -1)
		}
		if exact := big.NewFloat(x); exp(midpoint(math.Inf(-1))).Cmp(exact) > 0 || exp(midpoint(math.Inf(1))).Cmp(exact) < 0 {
			t.Errorf("log(%v) is not %v", x, got)
		}
	}
	if got := log(1); got != 0 {
		t.Errorf("log(1) is %v", got)
	}
}

func TestModulusIsTheRemainder(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 100_000 {
		divisor := 1 + random.Uint64N(1<<random.IntN(33))
		for _, n := range []uint64{random.Uint64(), math.MaxUint64, math.MaxUint64 / divisor * divisor, divisor - 1} {
			if got := newModulus(divisor).remainderOf(n); got != n%divisor {
				t.Fatalf("%d mod %d is not %d", n, divisor, got)
			}
		}
	}
}

// Many trials at once decay a count as the same trials do one by one.
func TestDecayInOneStepHasTheSameMean(t *testing.T) {
	const rounds, count, trials, base = 400, 60, 3000, 0.9
	var together, singly float64
	g := generator(1)
	for range rounds {
		left, _ := g.decay(count, trials, base)
		together += float64(left) / rounds
		left = count
		for i := 0; i < trials && left > 0; i++ {
			left, _ = g.decay(left, 1, base)
		}
		singly += float64(left) / rounds
	}
	if math.Abs(together-singly) > 1 || singly < 40 || singly > 58 {
		t.Errorf("a count of %d decays to %.1f in one step, and to %.1f in many", count, together, singly)
	}
}
