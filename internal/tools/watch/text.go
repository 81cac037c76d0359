package watch

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"hyperkv/internal/quantity"
)

// Printable writes bytes that are no visible characters as redis-cli takes them, such as \n and \x1b. That
// covers what steers a terminal, and what turns the direction of text.
func Printable(text string) string {
	var b strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		switch at := strings.IndexRune("\n\r\t", r); {
		case at >= 0:
			b.WriteString(`\` + "nrt"[at:at+1])
		case unicode.IsPrint(r) && (r != utf8.RuneError || size > 1):
			b.WriteString(text[:size])
		default:
			for i := range size {
				fmt.Fprintf(&b, `\x%02x`, text[i])
			}
		}
		text = text[size:]
	}
	return b.String()
}

var quoting = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// quoted is a text as the command line takes it.
func quoted(text string) string { return `"` + Printable(quoting.Replace(text)) + `"` }

// word is a text as the command line takes it, in quotes only if it needs them.
func word(text string) string {
	if text == "" || strings.ContainsAny(text, ` "'\`) || Printable(text) != text {
		return quoted(text)
	}
	return text
}

// keyName is what a sample has of a key whose name has so many bytes.
func keyName(name string, nameBytes int64) string {
	if nameBytes > int64(len(name)) {
		return word(name) + "…"
	}
	return word(name)
}

// threeDigits writes a number below 1,000 with as many decimals as matter.
func threeDigits(n float64) string {
	decimals := 0
	switch {
	case n < 9.995:
		decimals = 2
	case n < 99.95:
		decimals = 1
	}
	return strconv.FormatFloat(n, 'f', decimals, 64)
}

// count writes 950, 12.3k and 4.10M.
func count(n float64) string {
	if n < 999.5 {
		return strconv.FormatFloat(n, 'f', 0, 64)
	}
	unit := 0
	for n /= 1000; n >= 999.5 && unit < 3; n /= 1000 {
		unit++
	}
	return threeDigits(n) + "kMGT"[unit:unit+1]
}

// rate is count for what may happen less than once a second.
func rate(n float64) string {
	if n > 0 && n < 9.95 {
		return strconv.FormatFloat(max(n, 0.1), 'f', 1, 64)
	}
	return count(n)
}

func bytes(n float64) string { return quantity.Bytes(int64(n)) }

const none = "–"

func percent(n float64) string {
	if n < 0 {
		return none
	}
	return strconv.FormatFloat(n, 'f', 1, 64) + "%"
}

func micros(n float64) string {
	switch {
	case n < 0:
		return none
	case n < 999.5:
		return threeDigits(n) + " µs"
	case n < 999_500:
		return threeDigits(n/1e3) + " ms"
	}
	return threeDigits(n/1e6) + " s"
}

// span writes seconds in the two largest units.
func span(seconds float64) string {
	switch s := int64(math.Max(seconds, 0)); {
	case s < 60:
		return fmt.Sprintf("%ds", s)
	case s < 3600:
		return fmt.Sprintf("%dm %ds", s/60, s%60)
	case s < 86400:
		return fmt.Sprintf("%dh %dm", s/3600, s%3600/60)
	default:
		return fmt.Sprintf("%dd %dh", s/86400, s%86400/3600)
	}
}
