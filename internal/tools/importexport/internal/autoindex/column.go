package autoindex

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"hyperkv/internal/tools/importexport/internal/records"
)

const (
	// Values of several words are categories, and so tags, if they repeat, are at most categoriesMax, and none is longer than categoryWidthMax.
	categoriesMax    = 256
	categoryWidthMax = 40
	exampleBytesMax  = 40
	// A value of more than tagBytesMax is text, also without a space.
	tagBytesMax   = 256
	dimensionsMax = 32768
	// valueOverheadBytes is more than an index keeps beside the text of a value.
	valueOverheadBytes = 16
	// numberBytesMax is more than the text of a double or a point needs.
	numberBytesMax = 64
)

// A column sums up the values of a hash field or a JSON path.
type column struct {
	identifier, label string
	// kinds counts the JSON values by their kinds, and the elements of arrays in place of the arrays. Cells are strings.
	kinds [records.Object + 1]int
	// numbers counts the cells or JSON numbers that are safe as NUMERIC, and points the strings that are places.
	numbers, points int
	// notNumber says where the first other cell or number is.
	notNumber       string
	least, greatest float64
	// dimensions is the length of all values, if each is an array of numbers; -1 once one is not.
	dimensions int
	// isNested reports whether an array has an array or an object.
	isNested bool
	// bytesMax is the most that one record adds to an index.
	bytesMax int

	// longest is in bytes, and widest as a shape counts.
	longest, widest                         int
	hasWords, hasUndivided, hasDecimalComma bool
	distinct                                map[string]bool
	// word and tag are examples for a query.
	word, tag string
}

var (
	numberPattern       = regexp.MustCompile(`^-?((0|[1-9]\d*)(\.\d+)?|\.\d+)([eE][-+]?\d+)?$`)
	pointPattern        = regexp.MustCompile(`^(-?\d+\.\d+), ?(-?\d+\.\d+)$`)
	decimalCommaPattern = regexp.MustCompile(`\d,\d`)
	latitudeFirst       = regexp.MustCompile(`(?i)lat.*(lon|lng)`)
)

// parseNumber refuses what is an identifier rather than a quantity: 007, +4930123, and an integer that a double would round.
func parseNumber(text string) (n float64, ok bool) {
	if len(text) > numberBytesMax || !numberPattern.MatchString(strings.TrimSpace(text)) {
		return 0, false
	}
	text = strings.TrimSpace(text)
	if !strings.ContainsAny(text, ".eE") {
		whole, err := strconv.ParseInt(text, 10, 64)
		return float64(whole), err == nil && whole >= -1<<53 && whole <= 1<<53
	}
	n, err := strconv.ParseFloat(text, 64)
	return n, err == nil
}

func isPoint(text string) bool {
	const latitudeMax = 85.05112878
	if len(text) > numberBytesMax {
		return false
	}
	match := pointPattern.FindStringSubmatch(text)
	if match == nil {
		return false
	}
	longitude, _ := strconv.ParseFloat(match[1], 64) // the pattern has checked both
	latitude, _ := strconv.ParseFloat(match[2], 64)
	return math.Abs(longitude) <= 180 && math.Abs(latitude) <= latitudeMax
}

func (c *column) addCell(text string, at records.Place) {
	c.kinds[records.String]++
	c.bytesMax = max(c.bytesMax, len(text)+valueOverheadBytes)
	c.addNumber(text, at)
	c.addText(text)
}

func (c *column) addNumber(text string, at records.Place) {
	if n, ok := parseNumber(text); ok && c.numbers == 0 {
		c.numbers, c.least, c.greatest = 1, n, n
	} else if ok {
		c.numbers, c.least, c.greatest = c.numbers+1, min(c.least, n), max(c.greatest, n)
	} else if c.notNumber == "" {
		c.notNumber = fmt.Sprintf("%s has %.40q", at, text)
	}
}

func (c *column) addText(text string) {
	if c.points == c.kinds[records.String]-1 && isPoint(text) {
		c.points++
	}
	c.longest = max(c.longest, len(text))
	s := shapeOf(text)
	c.widest, c.hasWords, c.hasUndivided = max(c.widest, s.width), c.hasWords || s.hasWords, c.hasUndivided || s.isUndivided
	c.hasDecimalComma = c.hasDecimalComma || len(text) <= tagBytesMax && strings.Contains(text, ",") && decimalCommaPattern.MatchString(text)
	if s.width <= categoryWidthMax && len(c.distinct) <= categoriesMax {
		c.distinct[text] = true
	}
	if c.tag == "" && len(text) <= exampleBytesMax && !strings.ContainsFunc(text, func(r rune) bool { return !unicode.In(r, unicode.Letter, unicode.Digit) }) {
		c.tag = text
	}
	if c.word == "" {
		c.word = cmp.Or(s.firstPair, exampleWord(text))
	}
}

// exampleWord returns the first word of some length that is no stop word, or "".
func exampleWord(text string) string {
	for word := range strings.FieldsSeq(text) {
		word = strings.Trim(word, ".,:;!?")
		if len(word) >= 4 && len(word) <= exampleBytesMax && !strings.ContainsFunc(word, func(r rune) bool { return !unicode.IsLetter(r) }) &&
			!isOneOf(word, "into such that their then there these they this will with") {
			return word
		}
	}
	return ""
}

func (c *column) addValue(v records.JSON, at records.Place) {
	if v.Kind() != records.Array {
		if c.addScalar(v, at); v.Kind() != records.Null {
			c.dimensions, c.bytesMax = -1, max(c.bytesMax, len(v)+valueOverheadBytes)
		}
		return
	}
	length, isVector := 0, true
	for _, element := range v.Items() {
		length++
		c.addScalar(element, at)
		c.isNested = c.isNested || element.Kind() >= records.Array
		if isVector {
			_, err := strconv.ParseFloat(string(element), 32)
			isVector = element.Kind() == records.Number && err == nil
		}
	}
	c.bytesMax = max(c.bytesMax, len(v)+length*valueOverheadBytes)
	if isVector && c.dimensions == 0 {
		c.dimensions = length
	} else if !isVector || length > 0 && length != c.dimensions { // an index takes an empty array as a missing value
		c.dimensions = -1
	}
}

func (c *column) addScalar(v records.JSON, at records.Place) {
	switch c.kinds[v.Kind()]++; v.Kind() {
	case records.Number:
		c.addNumber(string(v), at)
	case records.String:
		c.addText(v.Text())
	}
}

// field returns the field that takes all values, with the column's label as its name. It has no kind if there is none.
// The remark completes a sentence about the column.
func (c *column) field(onJSON bool) (f field, remark string) {
	f = field{identifier: c.identifier, name: c.label, column: c}
	texts, booleans, numbers, objects := c.kinds[records.String], c.kinds[records.Boolean], c.kinds[records.Number], c.kinds[records.Object]
	scalars := texts + booleans + numbers
	switch {
	case c.isNested:
		return f, "is not indexed: it has arrays of arrays or objects"
	case scalars == 0: // an object has columns of its own
	case objects > 0 || numbers > 0 && numbers < scalars:
		return f, "is not indexed: its values have different JSON types"
	case c.dimensions > 1 && c.dimensions <= dimensionsMax:
		f.kind, f.dimensions = vector, c.dimensions
	case c.numbers == scalars:
		f.kind = numeric
	case numbers > 0:
		return f, "is not indexed: " + c.notNumber + ", which NUMERIC would round, and TAG takes only strings"
	case c.points == scalars && !latitudeFirst.MatchString(c.label):
		f.kind, remark = geo, "is indexed as GEO, which reads a place as longitude,latitude"
	case booleans == 0 && c.points < texts && c.isProse():
		if f.kind = text; c.hasUndivided {
			remark = "has Thai, Lao, Khmer or Burmese text, which search divides only at spaces and punctuation: find a word inside it with *word*"
		}
	default:
		if f.kind = tag; c.hasDecimalComma && !onJSON {
			f.separator = "|"
		}
	}
	if (f.kind == tag || f.kind == text) && (2*c.numbers >= scalars || f.separator != "" && c.points < texts) {
		remark = "is indexed as " + f.kind + " and not as NUMERIC: " + c.notNumber
	}
	return f, remark
}

// isProse reports whether the strings are for full-text search, and not categories or identifiers.
func (c *column) isProse() bool {
	isCategory := c.widest <= categoryWidthMax && len(c.distinct) <= categoriesMax && 2*len(c.distinct) <= c.kinds[records.String]
	switch {
	case isOneOf(c.label, "title name text body content description summary"):
		return true
	case isOneOf(c.label, "id _id path url tags"):
		return false
	}
	return c.longest > tagBytesMax || c.hasWords && !isCategory
}
