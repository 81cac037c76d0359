package config

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// value is a parsed value: the text CONFIG GET answers, and the number behind
// it where there is one.
type value struct {
	text string
	num  int64
}

// input is what a syntax reads.
type input struct {
	text string
	// old is the value in force, for settings that are given in part.
	old value
	// strict allows only the forms that Redis' CONFIG SET allows, so that both
	// accept and refuse the same arguments. Files, variables and flags may also
	// write 2GiB, 80%, 300ms and on/off.
	strict bool
	// memory is what percentages of memory are taken of.
	memory func() (int64, error)
	// variable looks up the environment, for paths.
	variable func(string) (string, bool)
}

// words are the parts of a setting that has several. Redis splits at every
// single space, so that two in a row make an empty part. Elsewhere there may be commas.
func (in input) words() []string {
	if in.strict && in.text != "" {
		return strings.Split(in.text, " ")
	}
	return strings.FieldsFunc(in.text, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
}

// A syntax says which values a setting takes. The error of parse is Redis'
// text, made for CONFIG SET; describe completes the sentence "want ...".
type syntax interface {
	parse(in input) (value, error)
	describe() string
}

// plainError is an error whose text is good enough for a file too, so that it
// is shown instead of "want <describe>".
type plainError struct{ error }

func plain(format string, args ...any) error { return plainError{fmt.Errorf(format, args...)} }

var (
	errYesNo   = errors.New("argument must be 'yes' or 'no'")
	errInteger = errors.New("argument couldn't be parsed into an integer")
	errMemory  = errors.New("argument must be a memory value")
	errPercent = errors.New("argument must be a memory or percent value")
	errOctal   = errors.New("argument couldn't be parsed as an octal number")
)

func errBetween(low, high string) error {
	return fmt.Errorf("argument must be between %s and %s inclusive", low, high)
}

// yesNo is a boolean; num is 1 for yes.
type yesNo struct{}

func (yesNo) describe() string { return "yes or no" }

func (yesNo) parse(in input) (value, error) {
	word := strings.ToLower(in.text)
	if !in.strict {
		word = plainYesNo(word)
	}
	switch word {
	case "yes":
		return value{"yes", 1}, nil
	case "no":
		return value{"no", 0}, nil
	}
	return value{}, errYesNo
}

// plainYesNo puts yes or no in the place of a word that means it.
func plainYesNo(word string) string {
	switch word {
	case "y", "true", "t", "on", "1", "enabled":
		return "yes"
	case "n", "false", "f", "off", "0", "disabled":
		return "no"
	}
	return word
}

// integer is a whole number.
type integer struct {
	min, max int64
	// clamp moves a number that is allowed but senseless to the nearest sensible
	// one, as Redis does with hz.
	clampMin, clampMax int64
	// percent allows the sign behind it.
	percent bool
}

func (s integer) describe() string {
	switch {
	case s.max >= math.MaxInt32 && s.min == math.MinInt32:
		return "a whole number"
	case s.max >= math.MaxInt32:
		return fmt.Sprintf("a whole number, at least %d", s.min)
	}
	return fmt.Sprintf("a whole number from %d to %d", s.min, s.max)
}

func (s integer) parse(in input) (value, error) {
	digits := in.text
	if !in.strict {
		digits = strings.ReplaceAll(digits, "_", "")
		if s.percent {
			digits = strings.TrimSpace(strings.TrimSuffix(digits, "%"))
		}
	}
	n, ok := parseInteger(digits)
	if !ok {
		return value{}, errInteger
	}
	if n < s.min || n > s.max {
		return value{}, errBetween(strconv.FormatInt(s.min, 10), strconv.FormatInt(s.max, 10))
	}
	if s.clampMax != 0 {
		n = min(max(n, s.clampMin), s.clampMax)
	}
	return number(n), nil
}

func number(n int64) value { return value{strconv.FormatInt(n, 10), n} }

// parseInteger reads the one canonical spelling of a number, as Redis does: no
// plus sign, no leading zeros, no spaces.
func parseInteger(text string) (int64, bool) {
	n, err := strconv.ParseInt(text, 10, 64)
	return n, err == nil && strconv.FormatInt(n, 10) == text
}

// octal is a file mode.
type octal struct{ max int64 }

func (s octal) describe() string { return "an octal file mode such as 700" }

func (s octal) parse(in input) (value, error) {
	digits := in.text
	if !in.strict {
		digits = strings.TrimPrefix(digits, "0o") // as YAML 1.2 writes it
	}
	n, err := strconv.ParseInt(digits, 8, 64)
	if err != nil {
		return value{}, errOctal
	}
	if n < 0 || n > s.max {
		return value{}, errBetween("0", strconv.FormatInt(s.max, 8))
	}
	return value{strconv.FormatInt(n, 8), n}, nil
}

// size is a number of bytes.
type size struct {
	min, max int64
	// clampMin raises a size that is allowed but too small to be of use.
	clampMin int64
	// share allows a percentage that stays one: num is then negative, the way
	// Redis keeps maxmemory-clients.
	share bool
	// whole is set where Redis' CONFIG SET takes no units.
	whole bool
}

func (s size) describe() string {
	text := "a size such as 64mb or 2GiB"
	if s.share {
		return text + ", or a percentage of max_memory"
	}
	return text + ", or a percentage of the machine's memory"
}

// ParseBytes reads a size as a setting has it, for the flags of tools.
func ParseBytes(text string) (n int64, ok bool) { return input{}.bytes(text) }

func (s size) parse(in input) (value, error) {
	failed := errMemory
	if s.share {
		failed = errPercent
	}
	if digits, ok := strings.CutSuffix(in.text, "%"); ok && (s.share || !in.strict) {
		return s.parsePercent(digits, in, failed)
	}
	if s.whole && in.strict || s.min < 0 && !s.share && strings.HasPrefix(in.text, "-") {
		return integer{min: s.min, max: s.max}.parse(in)
	}
	n, ok := in.bytes(in.text)
	if !ok {
		return value{}, failed
	}
	if n < s.min || n > s.max {
		return value{}, errBetween(strconv.FormatInt(s.min, 10), strconv.FormatInt(s.max, 10))
	}
	return number(max(n, s.clampMin)), nil
}

func (s size) parsePercent(digits string, in input, failed error) (value, error) {
	if !in.strict {
		digits = strings.TrimSpace(digits)
	}
	if s.share {
		n, ok := parseInteger(digits)
		switch {
		case !ok || n < 0:
			return value{}, failed
		case n > 100:
			return value{}, errors.New("percentage argument must be less or equal to 100")
		case n == 0:
			return value{"0", 0}, nil
		}
		return value{digits + "%", -n}, nil
	}
	percent, err := strconv.ParseFloat(digits, 64)
	if err != nil || !(percent > 0 && percent <= 100) {
		return value{}, failed
	}
	total, err := in.memory()
	if err != nil {
		return value{}, plain("the machine's memory is unknown (%v): give a size instead of a percentage", err)
	}
	n := int64(float64(total) / 100 * percent)
	if n < s.min || n > s.max {
		return value{}, errBetween(strconv.FormatInt(s.min, 10), strconv.FormatInt(s.max, 10))
	}
	return number(n), nil
}

// duration is a span of time; num counts grains. A bare number counts units.
type duration struct {
	unit, grain time.Duration
	min, max    int64 // in grains
}

var unitNames = map[time.Duration]string{time.Minute: "minutes", time.Second: "seconds", time.Millisecond: "milliseconds", time.Microsecond: "microseconds"}

func (s duration) describe() string {
	example := map[time.Duration]string{time.Minute: "90m or 2h", time.Second: "90s or 5m", time.Millisecond: "1.5s or 300ms", time.Microsecond: "1.5ms or 300us"}
	text := "a duration such as " + example[s.grain] + "; a bare number counts " + unitNames[s.unit]
	switch {
	case s.min < 0:
		text += "; -1 turns it off"
	case s.min > 0:
		text += "; at least " + s.format(s.min)
	}
	return text
}

func (s duration) parse(in input) (value, error) {
	ratio := int64(s.unit / s.grain)
	grains, ok := int64(0), false
	if n, whole := parseInteger(in.text); whole {
		if ratio > 1 && (n > math.MaxInt64/ratio || n < math.MinInt64/ratio) {
			return value{}, errBetween(s.format(s.min), s.format(s.max))
		}
		grains, ok = n*ratio, true
	} else if f, err := strconv.ParseFloat(in.text, 64); err == nil && !in.strict {
		grains = int64(math.Round(f * float64(ratio)))
		ok = math.Abs(f) < 1e15 && (ratio > 1 || f == math.Trunc(f))
	} else if d, valid := parseSpan(in.text); valid && !in.strict {
		if d%s.grain != 0 {
			return value{}, plain("want whole %s, not %q", unitNames[s.grain], in.text)
		}
		grains, ok = int64(d/s.grain), true
	}
	if !ok {
		return value{}, errInteger
	}
	if grains < s.min || grains > s.max {
		return value{}, errBetween(s.format(s.min), s.format(s.max))
	}
	return value{s.format(grains), grains}, nil
}

func (s duration) format(grains int64) string {
	ratio := int64(s.unit / s.grain)
	if grains%ratio == 0 {
		return strconv.FormatInt(grains/ratio, 10)
	}
	return strconv.FormatFloat(float64(grains)/float64(ratio), 'f', -1, 64)
}

// span is the value as a time.Duration, cut off where that type ends.
func (s duration) span(grains int64) time.Duration {
	if grains > math.MaxInt64/int64(s.grain) {
		return math.MaxInt64
	}
	return time.Duration(grains) * s.grain
}

// fraction is a part of one; num counts millionths.
type fraction struct{}

func (fraction) describe() string { return "a number from 0 to 1, or a percentage" }

func (fraction) parse(in input) (value, error) {
	digits, percent := strings.CutSuffix(in.text, "%")
	f, err := strconv.ParseFloat(strings.TrimSpace(digits), 64)
	if percent {
		f /= 100
	}
	if err != nil || !(f >= 0 && f <= 1) {
		return value{}, errBetween("0", "1")
	}
	millionths := int64(math.Round(f * 1e6))
	return value{strconv.FormatFloat(float64(millionths)/1e6, 'f', -1, 64), millionths}, nil
}

// checkErrorRate keeps every digit, where a fraction has only millionths.
func checkErrorRate(text string) error {
	if rate, err := strconv.ParseFloat(text, 64); err != nil || !(rate > 0 && rate < 1) {
		return errors.New("argument must be a number above 0 and below 1")
	}
	return nil
}

// text is any string that passes check. Only a binary one may have NUL bytes.
type text struct {
	check  func(string) error
	binary bool
}

func (text) describe() string { return "text" }

func (s text) parse(in input) (value, error) {
	if !s.binary && strings.ContainsRune(in.text, 0) {
		return value{}, plain("must not contain a NUL byte")
	}
	if s.check != nil {
		if err := s.check(in.text); err != nil {
			return value{}, plainError{err}
		}
	}
	return value{in.text, 0}, nil
}

// choice is one of a list of words; num is its place in the list.
type choice struct {
	words []string
	// same maps other words that mean one of the list; loose ones are understood
	// everywhere but in CONFIG SET.
	same, loose map[string]string
	// silent words are accepted and left out of Redis' error text, because Redis
	// does not have them.
	silent []string
}

func (s choice) describe() string {
	return "one of " + strings.Join(append(slices.Clone(s.words), s.silent...), ", ")
}

func (s choice) parse(in input) (value, error) {
	word := strings.ToLower(in.text)
	if to, ok := s.same[word]; ok {
		word = to
	} else if to, ok := s.loose[word]; ok && !in.strict {
		word = to
	} else if plain := plainYesNo(word); !in.strict && slices.Contains(s.words, plain) {
		word = plain
	}
	if i := slices.Index(s.words, word); i >= 0 {
		return value{word, int64(i)}, nil
	}
	if i := slices.Index(s.silent, word); i >= 0 {
		return value{word, int64(len(s.words) + i)}, nil
	}
	return value{}, errOneOf(s.words)
}

func errOneOf(words []string) error {
	return errors.New("argument(s) must be one of the following: " + strings.Join(words, ", "))
}

// choices is a set of words, listed back in the order of the list.
type choices struct {
	words []string
	// none is the word for the empty set.
	none  string
	check func(chosen []string) error
	// valkeyOnly is how many words at the end only Valkey has. The error for an unknown word is that of Redis, and omits them.
	valkeyOnly int
}

func (s choices) describe() string {
	return fmt.Sprintf("%s, or words out of %s", s.none, strings.Join(s.words, ", "))
}

func (s choices) parse(in input) (value, error) {
	var given []string
	for _, word := range in.words() {
		word = strings.ToLower(word)
		if word != s.none && !slices.Contains(s.words, word) {
			given = nil
			break
		}
		given = append(given, word)
	}
	if given == nil {
		return value{}, errOneOf(append([]string{s.none}, s.words[:len(s.words)-s.valkeyOnly]...))
	}
	var chosen []string
	for _, word := range s.words {
		if slices.Contains(given, word) {
			chosen = append(chosen, word)
		}
	}
	if s.check != nil {
		if err := s.check(chosen); err != nil {
			return value{}, plainError{err}
		}
	}
	if len(chosen) == 0 {
		return value{s.none, 0}, nil
	}
	return value{strings.Join(chosen, " "), 0}, nil
}

// slotMetrics is the syntax of cluster-slot-stats-enabled: yes or no as in Valkey, or a list of metrics as in Redis.
type slotMetrics struct{}

func (slotMetrics) describe() string { return "yes, no, or words out of cpu, net, mem" }

func (slotMetrics) parse(in input) (value, error) {
	if v, err := (yesNo{}).parse(in); err == nil {
		return v, nil
	}
	v, err := choices{words: []string{"yes", "cpu", "net", "mem"}, none: "no"}.parse(in)
	if strings.HasPrefix(v.text, "yes") || v.text == "cpu net mem" {
		return value{"yes", 1}, nil
	}
	return v, err
}
