package aggregate

import (
	"fmt"
	"math"
	"strings"
	"testing"
)

// compute evaluates an expression over a row in which @n is 2, @s is "Ab,c", and all else is missing.
func compute(text string) (result string, err error) {
	defer catch(&err)
	row := []Value{NumberOf(2), StringOf("Ab,c"), {}}
	v := parseExpression(text, map[string]string{"p": "5"}, func(name string) int {
		if column := strings.Index("ns", name); column >= 0 && len(name) == 1 {
			return column
		}
		return 2
	})(&evaluation{values: row, meter: new(workLeft(math.MaxInt))})
	if v.IsAbsent() {
		return "null", nil
	} else if v.Kind == List {
		return fmt.Sprint(v.List), nil
	}
	return v.String(), nil
}

func TestExpressions(t *testing.T) {
	for text, want := range map[string]string{
		"1 + 2*3 - 4/8": "6.5", "2^3^2": "512", "10-3-2": "5", "-@n^2": "4", "7 % 4 * 2": "6", "1/3": "0.333333333333", "1/0": "inf", "0/0": "nan", "1e3+$p": "1005",
		"1 < 2 && 2 <= 1 || !0": "1", "!1 == 0": "1", "@n == '2.0'": "1", "@s > 'Aa'": "1",
		"@x == NULL": "1", "@x != 1": "1", "@x < 1": "0", "@x + 1": "null", "exists(@x)": "0", "case(exists(@x), 'a' + 1, 3)": "3",
		"upper(@s)": "AB,C", "LOWER(@s)": "ab,c", "strlen('é')": "2", "contains('aaa', 'aa')": "2", "startswith(@s, 'Ab')": "1",
		"substr(@s, 1, -1)": "b,", "substr(@s, -2, 9)": ",c", "substr(@s, -9, 1)": "", "split(@s)": "[Ab c]", `format("%s%%%s", @n, 'x')`: "2%x",
		"floor(log2(1000))": "9", "to_number('3') + 1": "4", "geodistance('0,0', 0, 1)": "111226.3",
		"timefmt(1700000000)": "2023-11-14T22:13:20Z", "timefmt(1700000000, '%a %j %V')": "Tue 318 46", "day(1700000000)": "1699920000",
		"monthofyear(1700000000)": "10", "parsetime('14 November 2023, 1 at 22h', '%d %B %Y, 1 at %Hh')": "1699999200", "parsetime('x', '%Y')": "null",
		"@s * 2": "Error converting", "1 +": "Syntax error", "none(1)": "Unknown function", "abs()": "Function 'abs' expects", "'a": "Syntax error",
		"format('%s')": "Not enough",
	} {
		got, err := compute(text)
		if err != nil && (want == "" || !strings.HasPrefix(err.Error(), want)) || err == nil && got != want {
			t.Errorf("%s: %s %v, want %s", text, got, err, want)
		}
	}
}

func FuzzExpression(f *testing.F) {
	for _, seed := range []string{"substr(@s, -1, @n) == 'a' || !exists(@x)", "format('%s', split(@s, ',', ' '))", "parsetime(timefmt(1e9, '%c'), '%c')", "geodistance(1,2,@s)"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := compute(text); err != nil && strings.ContainsAny(err.Error(), "\r\n") {
			t.Errorf("%q", err)
		}
	})
}
