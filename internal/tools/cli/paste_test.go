package cli

import (
	"strings"
	"testing"
)

// Each byte outside brackets costs the editor a repaint.
func TestPastedTextGetsBrackets(t *testing.T) {
	long := strings.Repeat("xé", 20)
	symbols := strings.NewReplacer("L", long, "<", pasteBegin, ">", pasteEnd)
	for reads, want := range map[string]string{
		"get k\r":                         "get k\r",
		"L\r":                             "<L>\r",
		"L|L|x|\r":                        "<LLx>\r",
		"hg\t":                            "hg\t",
		"hg\ta":                           "hg\ta",
		"set k 'a\t":                      "<set k 'a\t>",
		"set\tk\tv\r":                     "<set\tk\tv>\r",
		"caf\xe9 x":                       "<caf\xe9 x>",
		"L\tL\x7fab\rL":                   "<L\tL>\x7fab\r<L>",
		"<L\rL|L>\r":                      "<L\rLL>\r",
		"\x1b[2|00~L|\x1b[20|1~\rabcdefL": "<L>\r<abcdefL>",
		"L\x1b[D|x":                       "<L>\x1b[Dx",
		"\x1b[1;5DL":                      "\x1b[1;5Dx<" + long[1:] + ">",
	} {
		var m pasteMarker
		var got []byte
		parts := strings.Split(symbols.Replace(reads), "|")
		for i, part := range parts {
			got = append(got, m.mark([]byte(part), func() bool { return i+1 < len(parts) })...)
		}
		if string(got) != symbols.Replace(want) {
			t.Errorf("%q: %q", reads, got)
		}
	}
}
