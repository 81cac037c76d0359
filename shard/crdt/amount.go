package crdt

import (
	"errors"
	"math/big"
	"regexp"
	"strconv"
	"strings"
)

// An Amount is an exact decimal number. Sums of floats would depend on the order in which sites hear of their
// terms, and on when they settle. Immutable; its zero value is 0.
type Amount struct {
	// The number is small if it is an integer that fits, and digits is nil then. Otherwise it is digits ÷ 10^scale.
	// Invariant: digits ends with a zero only if scale is 0.
	small  int64
	digits *big.Int
	scale  int
}

const (
	// amountDigitsMax is how many digits may stand on each side of the point: more than a long double needs.
	amountDigitsMax = 5000
	// sumDigitsMax leaves room for the sum of all changes that sites can number.
	sumDigitsMax = amountDigitsMax + 32
)

// ErrNotAmount says that a text is no decimal number, or one of more than 5,000 digits before or behind the point.
var ErrNotAmount = errors.New("not a decimal number of at most 5,000 digits on each side of the point")

// Integer is the amount of one.
func Integer(n int64) Amount { return Amount{small: n} }

// Int64 is the amount, if it is an integer that fits.
func (a Amount) Int64() (n int64, ok bool) { return a.small, a.digits == nil }

var decimalSyntax = regexp.MustCompile(`^([+-]?)([0-9]*)(?:\.([0-9]*))?(?:[eE]([+-]?[0-9]{1,5}))?$`)

// ParseAmount reads a number such as 12, -0.5 or 1e-3.
func ParseAmount(text string) (Amount, error) { return parseAmount(text, amountDigitsMax) }

func parseAmount(text string, digitsMax int) (Amount, error) {
	if len(text) > 3*digitsMax {
		return Amount{}, ErrNotAmount
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return Integer(n), nil
	}
	parts := decimalSyntax.FindStringSubmatch(text)
	if parts == nil || parts[2]+parts[3] == "" {
		return Amount{}, ErrNotAmount
	}
	exponent, _ := strconv.Atoi(parts[4]) // 0 if there is none
	sign, digits, scale := parts[1], parts[2]+parts[3], len(parts[3])-exponent
	if scale > digitsMax || len(strings.TrimLeft(digits, "0"))-scale > digitsMax {
		return Amount{}, ErrNotAmount
	}
	n, _ := new(big.Int).SetString(sign+digits, 10)
	return amountOf(shifted(n, max(-scale, 0)), max(scale, 0)), nil
}

var ten = big.NewInt(10)

// shifted is n × 10^places.
func shifted(n *big.Int, places int) *big.Int {
	power := new(big.Int).Exp(ten, big.NewInt(int64(places)), nil)
	return power.Mul(power, n)
}

func amountOf(digits *big.Int, scale int) Amount {
	if digits.Sign() == 0 {
		return Amount{}
	}
	for ; scale > 0; scale-- {
		tenth, rest := new(big.Int).QuoRem(digits, ten, new(big.Int))
		if rest.Sign() != 0 {
			break
		}
		digits = tenth
	}
	if scale == 0 && digits.IsInt64() {
		return Integer(digits.Int64())
	}
	return Amount{digits: digits, scale: scale}
}

// Plus is the sum.
func (a Amount) Plus(b Amount) Amount {
	if sum := a.small + b.small; a.digits == nil && b.digits == nil && (sum > a.small) == (b.small > 0) {
		return Integer(sum)
	}
	return a.combined(b, (*big.Int).Add)
}

// Minus is the difference.
func (a Amount) Minus(b Amount) Amount {
	if rest := a.small - b.small; a.digits == nil && b.digits == nil && (rest < a.small) == (b.small > 0) {
		return Integer(rest)
	}
	return a.combined(b, (*big.Int).Sub)
}

func (a Amount) big() *big.Int {
	if a.digits == nil {
		return big.NewInt(a.small)
	}
	return a.digits
}

func (a Amount) combined(b Amount, operation func(result, x, y *big.Int) *big.Int) Amount {
	scale := max(a.scale, b.scale)
	return amountOf(operation(new(big.Int), shifted(a.big(), scale-a.scale), shifted(b.big(), scale-b.scale)), scale)
}

// String writes it without an exponent, and with a point only if it is no integer.
func (a Amount) String() string {
	if a.digits == nil {
		return strconv.FormatInt(a.small, 10)
	}
	text, negative := strings.CutPrefix(a.digits.String(), "-")
	if a.scale > 0 {
		text = strings.Repeat("0", max(a.scale+1-len(text), 0)) + text
		text = text[:len(text)-a.scale] + "." + text[len(text)-a.scale:]
	}
	if negative {
		return "-" + text
	}
	return text
}

// ParseSum is ParseAmount for what String has written of a sum of amounts, which may be longer than any of them.
func ParseSum(text string) (Amount, error) { return parseAmount(text, sumDigitsMax) }

func decodeAmount(d *Decoder) Amount {
	a, err := ParseSum(d.Text())
	d.Require(err == nil)
	return a
}
