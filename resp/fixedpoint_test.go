package resp

import (
	"math/rand/v2"
	"strconv"
	"testing"
)

func checkFixed(t *testing.T, a, b []byte) (sum []byte, taken bool) {
	sum, taken = addFixed(nil, a, b)
	if want, err := addExtended(a, b); taken && (err != nil || string(sum) != string(want)) {
		t.Fatalf("%s + %s is %s, want %s (%v)", a, b, sum, want, err)
	}
	return sum, taken
}

func TestFixedPointAgreesWithExtended(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	digits := func(text []byte, n int) []byte {
		alphabet := []string{"0123456789", "0123456789", "0", "9", "0000000001"}[r.IntN(5)]
		for range n {
			text = append(text, alphabet[r.IntN(len(alphabet))])
		}
		return text
	}
	number := func() []byte {
		text := digits([]byte("-")[:r.IntN(2)], 1+r.IntN(1+r.IntN(fixedDigitsMax)))
		if places := r.IntN(fixedDigitsMax + 1); r.IntN(3) == 0 { // a binary fraction, which gives ties
			return append(text, strconv.FormatFloat(float64(r.IntN(1<<places))/float64(int(1)<<places), 'f', places, 64)[1:]...)
		}
		return digits(append(text, '.'), r.IntN(fixedDigitsMax+1))
	}
	for range 100_000 {
		a, b := number(), number()
		sum, taken := checkFixed(t, a, b)
		if !taken {
			t.Fatalf("%s + %s is left to extended", a, b)
		}
		checkFixed(t, sum, append([]byte("-"), a...))
	}
}

func FuzzFixedPoint(f *testing.F) {
	for _, text := range []string{"", "-", ".", "1.", ".5", "-0", "1e3", "1.2.3", " 1", "0x10", "inf", "0.000000000000000001", "9999999999999999999"} {
		f.Add([]byte(text), []byte("-0.1"))
	}
	f.Fuzz(func(t *testing.T, a, b []byte) { checkFixed(t, a, b) })
}
