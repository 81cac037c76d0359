package schema

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"hyperkv/resp"
)

// Errorf makes a reply of an error's text. Like Redis' errors of search, it has no code.
func Errorf(format string, args ...any) error {
	return resp.Error(strings.Map(func(r rune) rune {
		if r < ' ' {
			return ' '
		}
		return r
	}, fmt.Sprintf(format, args...)))
}

// Unsupported is the refusal of a feature that Redis has and HyperKV lacks.
func Unsupported(feature string) error { return Errorf("ERR %s is not supported", feature) }

// Args reads a command's arguments from the front. The first error stays, and ends the reading.
type Args struct {
	Rest []string
	Err  error
	// option is the word that Is has taken last, for error texts.
	option string
}

// Strings copies arguments.
func Strings(args [][]byte) []string {
	all := make([]string, len(args))
	for i, arg := range args {
		all[i] = string(arg)
	}
	return all
}

// More reports whether an argument is left, and all has gone well.
func (a *Args) More() bool { return a.Err == nil && len(a.Rest) > 0 }

// Fail notes an error unless there is one.
func (a *Args) Fail(err error) {
	if a.Err == nil {
		a.Err = err
	}
}

// Peek reports whether the argument so many ahead is a word, in any case.
func (a *Args) Peek(ahead int, word string) bool {
	return a.Err == nil && ahead < len(a.Rest) && strings.EqualFold(a.Rest[ahead], word)
}

// Is takes the next argument if it is a word, in any case.
func (a *Args) Is(word string) bool {
	if !a.Peek(0, word) {
		return false
	}
	a.Rest, a.option = a.Rest[1:], word
	return true
}

// Bad fails with a problem of the option that was taken last.
func (a *Args) Bad(problem string) { a.Fail(Errorf("Bad arguments for %s: %s", a.option, problem)) }

// Text takes an argument.
func (a *Args) Text() (text string) {
	if !a.More() {
		a.Bad("Expected an argument, but none provided")
		return ""
	}
	text, a.Rest = a.Rest[0], a.Rest[1:]
	return text
}

// Int takes an integer within bounds.
func (a *Args) Int(least, most int) int {
	n, ok := ParseNumber(a.Text())
	switch {
	case !ok || n != math.Trunc(n):
		a.Bad("Could not convert argument to expected type")
	case n < float64(least) || n > float64(most):
		a.Bad(fmt.Sprintf("Value is outside acceptable bounds (%d to %d)", least, most))
	default:
		return int(n)
	}
	return least
}

// Float takes a number within bounds.
func (a *Args) Float(least, most float64) float64 {
	n, ok := ParseNumber(a.Text())
	if !ok {
		a.Bad("Could not convert argument to expected type")
	} else if n < least || n > most {
		a.Bad("Value is outside acceptable bounds")
	}
	return n
}

// Counted takes a count, and as many arguments.
func (a *Args) Counted() (some []string) {
	n := a.Int(0, math.MaxInt32)
	if n > len(a.Rest) {
		a.Bad("Expected an argument, but none provided")
		return nil
	}
	some, a.Rest = a.Rest[:n:n], a.Rest[n:]
	return some
}

// ParseNumber reads a decimal number or an infinity, with blanks around it or without. NaN is no number.
func ParseNumber(text string) (float64, bool) {
	n, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	return n, err == nil && n == n && !strings.Contains(text, "_")
}
