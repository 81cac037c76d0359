package cli

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"hyperkv/resp"
)

func printed(t *testing.T, p printer, isText bool, wire string) string {
	t.Helper()
	v, n, err := resp.ReadValue([]byte(wire))
	if n != len(wire) {
		t.Fatalf("%q: %v", wire, err)
	}
	var out strings.Builder
	if err := p.print(&out, isText, v); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestRepliesCannotControlTheTerminal(t *testing.T) {
	const text = "a\x1b]0;title\x07\x9b\u009b\u202e\x08\x7fz"
	bulk := fmt.Sprintf("$%d\r\n%s\r\n", len(text)+1, text+"\r")
	for _, wire := range []string{
		"+" + text + "\r\n", "-" + text + "\r\n", bulk, "%1\r\n" + bulk + "*1\r\n" + bulk, fmt.Sprintf("=%d\r\ntxt:%s\r\n", len(text)+4, text),
	} {
		for format := Auto; format <= CSV; format++ {
			for _, isText := range []bool{false, true} {
				out := printed(t, printer{format: format, terminal: true}, isText, wire)
				if strings.ContainsFunc(out, func(r rune) bool { return r != '\n' && (r < ' ' || r > '~') }) || !strings.Contains(out, "title") {
					t.Errorf("%q in format %d: %q", wire, format, out)
				}
			}
		}
	}
	if out := printed(t, printer{}, false, bulk); out != text+"\r\n" {
		t.Errorf("a pipe gets %q", out)
	}
	if out := printed(t, printer{format: Raw, terminal: true}, false, "$7\r\né\ta\r\nb\r\n"); out != "é\ta\nb\n" {
		t.Errorf("plain text becomes %q", out)
	}
}

// These are the replies for which redis-cli prints something that is no JSON.
func TestJSONIsValid(t *testing.T) {
	for wire, want := range map[string]string{
		"-ERR \"x\"\r\n":                   `{"error":"ERR \"x\""}`,
		"*3\r\n,inf\r\n,nan\r\n,1e+30\r\n": `["inf","nan",1e+30]`,
		"%2\r\n:1\r\n#t\r\n*0\r\n_\r\n":    `{"1":true,"[]":null}`,
		"+\U000e0001\r\n":                  `"\udb40\udc01"`,
	} {
		if out := printed(t, printer{format: JSON}, false, wire); out != want+"\n" || !json.Valid([]byte(out)) {
			t.Errorf("%q: %s", wire, out)
		}
	}
	if out := printed(t, printer{format: QuotedJSON}, false, "$2\r\n\"\xff\r\n"); out != `"\\\"\\xff"`+"\n" {
		t.Errorf("a quote in quoted JSON: %s", out)
	}
}
