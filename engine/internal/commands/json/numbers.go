package json

import (
	"cmp"
	"math"
	"math/big"
	"slices"

	"hyperkv/engine/internal/commands/json/jsonpath"
	"hyperkv/internal/json/packed"
)

// An arithmetic is a command that computes new numbers. Two integers give an integer, and all else gives a float.
type arithmetic struct {
	event string
	// integers is the quick way for signed integers, and wide the way for all. wide returns nil for a result without bounds.
	integers func(a, b int64) (_ int64, ok bool)
	wide     func(result, a, b *big.Int) *big.Int
	floats   func(a, b float64) float64
	// variesByProcessor reports whether the float result may differ in its last bit, so that the effect has to name the result.
	variesByProcessor bool
	// counts reports whether the commands of all sites add up.
	counts bool
}

var (
	addition = arithmetic{
		event: "json.numincrby", wide: (*big.Int).Add, floats: func(a, b float64) float64 { return a + b },
		integers: func(a, b int64) (int64, bool) { return a + b, a+b > a == (b > 0) }, counts: true,
	}
	multiplication = arithmetic{
		event: "json.nummultby", wide: (*big.Int).Mul, floats: func(a, b float64) float64 { return a * b },
		integers: func(a, b int64) (int64, bool) { return a * b, int64(int32(a)) == a && int64(int32(b)) == b },
	}
	exponentiation = arithmetic{
		event: "json.numpowby", wide: power, floats: math.Pow, variesByProcessor: true,
		integers: func(int64, int64) (int64, bool) { return 0, false },
	}
)

func power(result, base, exponent *big.Int) *big.Int {
	if exponent.Sign() < 0 || exponent.BitLen() > 32 || base.BitLen() > 1 && exponent.Int64() > 64 {
		return nil
	}
	return result.Exp(base, exponent, nil)
}

func wideOf(v packed.Value) *big.Int {
	if n, ok := v.Uint(); ok {
		return new(big.Int).SetUint64(n)
	}
	n, _ := v.Int()
	return big.NewInt(n)
}

// appendResult appends a new number. For a client, signed integers must have a signed result. Redis lets the elements of some
// arrays leave that range, so a primary may.
func (op *arithmetic) appendResult(dst []byte, a, b packed.Value, limited bool) ([]byte, error) {
	if a.Kind() == packed.Float || b.Kind() == packed.Float {
		if f := op.floats(a.Float(), b.Float()); packed.IsFinite(f) {
			return packed.AppendFloat(dst, f), nil
		}
		return nil, errNotFinite
	}
	x, xSigned := a.Int()
	y, ySigned := b.Int()
	if n, ok := op.integers(x, y); ok && xSigned && ySigned {
		return packed.AppendInt(dst, n), nil
	}
	switch n := op.wide(new(big.Int), wideOf(a), wideOf(b)); {
	case n != nil && n.IsInt64():
		return packed.AppendInt(dst, n.Int64()), nil
	case n != nil && n.IsUint64() && !(xSigned && ySigned && limited):
		return packed.AppendUint(dst, n.Uint64()), nil
	}
	return nil, errOverflow
}

// numberBytesMax is the most that a number grows by.
const numberBytesMax = 8

// JSON.NUMINCRBY key path value, and JSON.NUMMULTBY and JSON.NUMPOWBY
func (op *arithmetic) run(r *request) error {
	matches, err := r.locateInKey(r.Args[2])
	if err != nil {
		return err
	}
	r.findRepeats(matches)
	var operand packed.Value
	last, counts, namesResults := -1, op.counts && r.Site(r.Key()) != 0, op.variesByProcessor
	for i, m := range matches {
		if !m.Value.IsNumber() {
			continue
		}
		if last < 0 {
			if operand, err = r.parseOperand(r.Args[3]); err != nil {
				return err
			} else if !operand.IsNumber() {
				return errOperand
			}
		}
		grown, err := op.appendResult(r.values, r.current(matches, i), operand, r.limited)
		if err != nil {
			return err
		}
		if counts {
			var converted bool
			grown, converted = wholeToInteger(grown, len(r.values))
			namesResults = namesResults || converted
		}
		r.planScalar(&matches[i], grown)
		last = i
	}
	err = cmp.Or(r.replyNumbers(matches, last), r.checkGrowth(numberBytesMax, len(r.edits)))
	if err == nil && namesResults {
		err = r.nameResults(matches)
	}
	if err == nil && counts {
		r.Increments(r.Key())
	}
	return r.finish(err, op.event)
}

// wholeToInteger makes an integer of the number that values has at its end, if that is a whole float within 64 bits. Sites add up
// exact decimals, which do not say whether one of their terms was a float.
func wholeToInteger(values []byte, at int) (_ []byte, converted bool) {
	v := packed.Of(values[at:])
	switch f := v.Float(); {
	case v.Kind() != packed.Float || f != math.Trunc(f) || f < math.MinInt64 || f >= 1<<64:
		return values, false
	case f < 0:
		return packed.AppendInt(values[:at], int64(f)), true
	default:
		return packed.AppendUint(values[:at], uint64(f)), true
	}
}

// replyNumbers writes the new values of the matches, of which the one at last is the last number.
func (r *request) replyNumbers(matches []jsonpath.Match, last int) error {
	for i := range matches {
		if !matches[i].Value.IsNumber() {
			matches[i].Value = packed.Of(null)
		}
	}
	switch {
	case r.Reply.Proto == 3:
		return r.replyEach(matches, r.replyScalar)
	case r.path.Legacy && last < 0:
		return errNotANumber
	case r.path.Legacy:
		return r.replyText(matches[last].Value)
	}
	r.beginText()
	_ = r.printMatches(matches, false)
	return r.endText()
}

var (
	null    = packed.AppendNull(nil)
	wordSet = []byte("JSON.SET")
)

// nameResults makes a JSON.SET of each new number the command's effect.
func (r *request) nameResults(matches []jsonpath.Match) error {
	matches = slices.DeleteFunc(matches, func(m jsonpath.Match) bool { return !m.Value.IsNumber() })
	paths, err := r.definitePaths(matches)
	for i, path := range paths {
		r.Effect(wordSet, r.Key(), path, r.Word(matches[i].Value.AppendNumberText))
	}
	return err
}
