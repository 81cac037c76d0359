package importexport

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"hyperkv/internal/rdb"
)

// These types read the smallest parts of a jsonRecord. Each refuses what encoding/json would change or drop without a word.

// strictly refuses unknown fields, since a mistyped "expires_at" would lose the TTL.
var strictly = jsonv2.JoinOptions(json.DefaultOptionsV1(), jsonv2.RejectUnknownMembers(true))

// decodeStrictly takes one value of valid JSON, without white space around it.
func decodeStrictly(text []byte, into any) error {
	if own, is := into.(json.Unmarshaler); is {
		return own.UnmarshalJSON(text)
	}
	err := jsonv2.Unmarshal(text, into, strictly)
	if wrong, is := errors.AsType[*json.UnmarshalTypeError](err); is {
		return fmt.Errorf("a JSON %s does not belong here: %.80s", wrong.Value, bytes.Join(bytes.Fields(text), []byte(" ")))
	}
	return err
}

// A jsonText is a string, {"base64": string}, or a number as it is written.
type jsonText []byte

// escapes finds the escapes of a string, a pair of surrogates as one. Its group is a surrogate without its partner.
var escapes = regexp.MustCompile(`(?i)\\ud[89ab]..\\ud[c-f]..|(\\ud[89a-f]..)|\\.`)

func (t *jsonText) UnmarshalJSON(text []byte) (err error) {
	switch first := text[0]; {
	case first == '"' && bytes.IndexByte(text, '\\') < 0:
		*t = bytes.Clone(text[1 : len(text)-1])
		return nil
	case first == '"':
		var s string
		err = json.Unmarshal(text, &s)
		if *t = jsonText(s); !strings.ContainsRune(s, utf8.RuneError) {
			return err
		}
		for _, escape := range escapes.FindAllSubmatch(text, -1) {
			if escape[1] != nil {
				return fmt.Errorf(`%s is no character: write such bytes as {"base64": string}`, escape[1])
			}
		}
		return err
	case first == '-' || '0' <= first && first <= '9':
		*t = bytes.Clone(text)
		return nil
	case first == '{':
		var bytes struct{ Base64 *string }
		if decodeStrictly(text, &bytes) == nil && bytes.Base64 != nil {
			*t, err = base64.StdEncoding.DecodeString(*bytes.Base64)
			return err
		}
	}
	return fmt.Errorf(`%.80s is no text: write a string, or {"base64": string}`, text)
}

// A jsonInteger is not negative. It may be quoted, or have an exponent, as some tools write large numbers.
type jsonInteger int64

func (n *jsonInteger) UnmarshalJSON(text []byte) error {
	digits := strings.Trim(string(text), `"`)
	whole, err := strconv.ParseInt(digits, 10, 64)
	if err != nil {
		if f, failed := strconv.ParseFloat(digits, 64); failed == nil && f == math.Trunc(f) && math.Abs(f) <= 1<<53 {
			whole, err = int64(f), nil
		}
	}
	if *n = jsonInteger(whole); err != nil || whole < 0 {
		return fmt.Errorf("%.80s is no whole number from 0 on", text)
	}
	return nil
}

// or is the number, or another one if the field is missing.
func (n *jsonInteger) or(missing int64) int64 {
	if n == nil {
		return missing
	}
	return int64(*n)
}

// A jsonDeadline is a Unix time in milliseconds; 0 or null for none.
type jsonDeadline int64

// Unix times in seconds lie between these bounds from 2001 on. As milliseconds they are long past, and the key would be dropped.
const secondsMin, secondsMax = 1e9, 1e11

func (d *jsonDeadline) UnmarshalJSON(text []byte) error {
	if string(text) == "null" {
		return nil
	}
	err := (*jsonInteger)(d).UnmarshalJSON(text)
	if err == nil && secondsMin <= *d && *d < secondsMax {
		return fmt.Errorf("the expiry %d looks like seconds: give a Unix time in milliseconds", *d)
	}
	return err
}

// A jsonScore is a number, or a string with one, such as "-inf".
type jsonScore float64

func (s *jsonScore) UnmarshalJSON(text []byte) error {
	f, err := strconv.ParseFloat(strings.Trim(string(text), `"`), 64)
	if *s = jsonScore(f); err != nil || math.IsNaN(f) {
		return fmt.Errorf("%.80s is no score", text)
	}
	return nil
}

// A jsonID is that of a stream's entry.
type jsonID rdb.StreamID

func (id *jsonID) UnmarshalJSON(text []byte) error {
	millis, sequence, _ := strings.Cut(strings.Trim(string(text), `"`), "-")
	var errs [2]error
	id.Ms, errs[0] = strconv.ParseUint(millis, 10, 64)
	id.Seq, errs[1] = strconv.ParseUint(sequence, 10, 64)
	if errors.Join(errs[:]...) != nil {
		return fmt.Errorf(`%.80s is no ID of a stream, such as "7-1"`, text)
	}
	return nil
}

func (id jsonID) less(other jsonID) bool {
	return id.Ms < other.Ms || id.Ms == other.Ms && id.Seq < other.Seq
}

// decodeTuple reads an array into some parts, of which the first so many are needed. form describes the array.
func decodeTuple(text []byte, form string, needed int, parts ...any) error {
	elements := appendElements(make([][]byte, 0, 4), text)
	if len(elements) < needed || len(elements) > len(parts) {
		return fmt.Errorf("%.80s is not of the form %s", bytes.Join(bytes.Fields(text), []byte(" ")), form)
	}
	for i, element := range elements {
		if err := decodeStrictly(element, parts[i]); err != nil {
			return err
		}
	}
	return nil
}

// An arrayReader divides arrays. Making a decoder costs more than reading a tuple.
type arrayReader struct {
	text    bytes.Buffer
	decoder jsontext.Decoder
}

var idleArrayReaders = sync.Pool{New: func() any { return new(arrayReader) }}

// appendElements appends the elements of valid JSON, borrowed, if that is an array.
func appendElements(elements [][]byte, text []byte) [][]byte {
	r := idleArrayReaders.Get().(*arrayReader)
	defer idleArrayReaders.Put(r)
	r.text = *bytes.NewBuffer(text)
	r.decoder.Reset(&r.text, strictly)
	if open, _ := r.decoder.ReadToken(); open.Kind() != '[' {
		return elements
	}
	for r.decoder.PeekKind() != ']' {
		element, err := r.decoder.ReadValue()
		if err != nil {
			break
		}
		end := int(r.decoder.InputOffset())
		elements = append(elements, text[end-len(element):end])
	}
	return elements
}
