package resp_test

import (
	"fmt"
	"testing"

	"hyperkv/resp"
)

// A session parses a command again that has had to wait.
func TestInlineCommandIsParsedTwice(t *testing.T) {
	var p resp.Parser
	line := []byte(`SET "a key" 'it\'s' "\x41"` + "\r\n")
	for range 2 {
		args, n, err := p.Next(line, nil, nil)
		if got := fmt.Sprintf("%q", args); got != `["SET" "a key" "it's" "A"]` || n != len(line) || err != nil {
			t.Errorf("%s in %d bytes, %v", got, n, err)
		}
	}
}
