package packed

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"
)

func parse(t *testing.T, text string, precision Precision) []byte {
	t.Helper()
	value, err := Parse(nil, []byte(text), precision)
	if err != nil {
		t.Fatalf("%.80s: %v", text, err)
	}
	return value
}

func textOf(v Value) string {
	switch v.Kind() {
	case Null:
		return "null"
	case Boolean:
		return strconv.FormatBool(v.Bool())
	case Integer, Float:
		return string(v.AppendNumberText(nil))
	case String:
		return `"` + string(AppendEscaped(nil, v.Text())) + `"`
	}
	var parts []string
	for items := v.Items(); items.More(); {
		if name, child := items.Next(); v.Kind() == Object {
			parts = append(parts, textOf(StringOf(name))+":"+textOf(child))
		} else {
			parts = append(parts, textOf(child))
		}
	}
	if len(parts) != v.Len() {
		panic("a container counts wrongly")
	} else if v.Kind() == Object {
		return "{" + strings.Join(parts, ",") + "}"
	}
	return "[" + strings.Join(parts, ",") + "]"
}

// Storage backends keep these bytes, so they have to be read for ever.
func TestStoredBytes(t *testing.T) {
	f := func(text, stored string) {
		t.Helper()
		want, _ := hex.DecodeString(strings.ReplaceAll(stored, " ", ""))
		if got := parse(t, text, Exact); !bytes.Equal(got, want) || textOf(Of(want)) != text {
			t.Errorf("%s is % x, and the stored bytes read as %s", text, got, textOf(Of(want)))
		}
	}
	eight := func(element string) string { return "[" + strings.Repeat(element+",", 7) + element + "]" }
	f(`{"a":[7,2.5]}`, "f1 01 08 01 61 f0 02 03 87 c1 32")
	f(`[null,false,true,64,-1,-129]`, "f0 06 0a e0 e1 e2 d0 40 d0 ff d1 7f ff")
	f("18446744073709551615", "e3 ff ff ff ff ff ff ff ff")
	f("-9223372036854775808", "d7 00 00 00 00 00 00 00 80")
	f("-0.0", "e5 00 00 00 80")
	f("1e100", "e7 7d c3 94 25 ad 49 b2 54")
	f(`"`+strings.Repeat("a", 128)+`"`, "e4 80 01"+strings.Repeat("61", 128))
	f(eight("0.5"), "f2 08"+strings.Repeat("00 00 00 3f", 8))
	f(eight("0.1"), "f3 08"+strings.Repeat("cd cc cc 3d", 8))
	f(eight("1e100"), "f4 08"+strings.Repeat("7d c3 94 25 ad 49 b2 54", 8))
}

func TestTextsComeBack(t *testing.T) {
	f := func(text, want string, precision Precision) {
		t.Helper()
		if got := textOf(Of(parse(t, text, precision))); got != want {
			t.Errorf("%.80s is %.80s, want %.80s", text, got, want)
		}
	}
	f("[1.0,1e0,100e-2,1.50,-0,1e15,1e16,0.00001,0.000001,-1.5E+300]", "[1.0,1.0,1.0,1.5,-0.0,1000000000000000.0,1e16,0.00001,1e-6,-1.5e300]", Exact)
	f("[9007199254740993,9223372036854775807,18446744073709551616,-9223372036854775809]",
		"[9007199254740993,9223372036854775807,1.8446744073709552e19,-9.223372036854776e18]", Exact)
	f("[1e-5,1e16,1e-6,0.1,0.2,0.3,0.4,9999999.0]", "[0.00001,1e16,1e-6,0.1,0.2,0.3,0.4,9999999.0]", Exact)
	f(` { "a" : 1 , "b":2, "a":3 } `, `{"a":3,"b":2}`, Exact)
	f(`"\u00e9\/\ud83d\ude00\u001f\t"`, `"é/😀\u001f\t"`, Exact)
	f(`[0.3,3.14159,1,2049,"a",0.123456]`, `[0.3,3.14,1.0,2048.0,"a",0.123456]`, FP16)
	f(`{"a":0.123456,"b":[0.123456]}`, `{"a":0.123456,"b":[0.1235]}`, BF16)
	f("[0.123456789012]", "[0.12345679]", FP32)
	long := `[["` + strings.Repeat(`ab\n`, movedBytesMax) + `"],1]`
	f(long, long, Exact)

	var members []string
	for i := range 300 {
		members = append(members, fmt.Sprintf(`"%d":%d`, i, i))
	}
	all := strings.Join(members, ",")
	f("{"+all+`,"7":null}`, "{"+strings.Replace(all, `"7":7`, `"7":null`, 1)+"}", Exact)
}

func TestSyntaxErrors(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		if _, err := Parse(nil, []byte(text), FP16); fmt.Sprint(err) != want {
			t.Errorf("%.20s: %v, want %s", text, err, want)
		}
	}
	f("", "EOF while parsing a value at line 1 column 0")
	f("hello", "expected value at line 1 column 1")
	f("{\n a", "key must be a string at line 2 column 2")
	f("[1,]", "trailing comma at line 1 column 4")
	f("[1 2]", "expected `,` or `]` at line 1 column 4")
	f("1 2", "trailing characters at line 1 column 3")
	f("01", "invalid number at line 1 column 2")
	f("1e999", "number out of range at line 1 column 5")
	f(`"\ud800"`, "unexpected end of hex escape at line 1 column 8")
	f("[65520]", "value out of range for F16 at line 1 column 7")
	f(strings.Repeat("[", 1<<20), "recursion limit exceeded at line 1 column 128")
}

func TestEmbeddingsTakeFourBytesAnElement(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for _, bits := range []int{32, 64} {
		var elements []string
		for range 768 {
			elements = append(elements, strconv.FormatFloat(float64(float32(r.NormFloat64()/20)), 'e', -1, bits))
		}
		if size := len(parse(t, "["+strings.Join(elements, ",")+"]", Exact)); size != 3+4*768 {
			t.Errorf("printed with %d bits: %d bytes", bits, size)
		}
	}
}

// decoded is what encoding/json makes of a text, with integers of 64 bits and the signs of zeros kept.
func decoded(text []byte) (v any, inRange bool) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&v); err != nil {
		panic(err)
	}
	inRange = true
	var exact func(v any) any
	exact = func(v any) any {
		switch v := v.(type) {
		case []any:
			for i := range v {
				v[i] = exact(v[i])
			}
		case map[string]any:
			for name := range v {
				v[name] = exact(v[name])
			}
		case json.Number:
			if n, err := v.Int64(); err == nil && v != "-0" {
				return n
			} else if n, err := strconv.ParseUint(string(v), 10, 64); err == nil {
				return n
			}
			f, err := v.Float64()
			inRange = inRange && err == nil
			return [1]uint64{math.Float64bits(f)}
		}
		return v
	}
	v = exact(v)
	return v, inRange
}

func FuzzParse(f *testing.F) {
	for _, seed := range []string{
		`{"a":[1,-2.50,3e-7,-0,true,null],"b":{"\u00e9\n":"\ud83d\ude00"},"a":18446744073709551615}`, "-0.1234567890123456789",
		"[0.1,0.2,0.3,-0.4,0.5,0.6,0.7,1e-5]", "[0.5,1.5,2.5,3.5,4.5,5.5,6.5,-0.0]", "-9223372036854775808", " [ ] ", `"\udc00"`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		value, err := Parse(nil, text, Exact)
		if !json.Valid(text) || !utf8.Valid(text) {
			if err == nil {
				t.Fatal("accepted")
			}
			return
		}
		if err != nil { // encoding/json goes deeper, keeps any number, and replaces lone surrogates
			problem := err.(*SyntaxError).Problem
			if !strings.HasSuffix(problem, "hex escape") && problem != "recursion limit exceeded" && problem != "number out of range" {
				t.Fatal(err)
			}
			return
		}
		want, inRange := decoded(text)
		if got, _ := decoded([]byte(textOf(Of(value)))); !inRange || !reflect.DeepEqual(got, want) || sizeOf(value) != len(value) {
			t.Fatalf("read as %s", textOf(Of(value)))
		}
		for precision := BF16; precision <= FP64; precision++ {
			if rounded, err := Parse(nil, text, precision); err == nil && !json.Valid([]byte(textOf(Of(rounded)))) {
				t.Fatalf("rounded to %s", textOf(Of(rounded)))
			}
		}
	})
}
