package scripting_test

import (
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// A series of scripts looks ahead into an incomplete command, and then ends early, behind a long reply.
func TestSeriesBeforeIncompleteCommand(t *testing.T) {
	c := testkit.ConnectTo(t, "tcp", serve(t, map[string]string{"worker_threads": "2"}).Addr)
	whole := resp.AppendCommandString(nil, "EVAL", "return string.rep('x', 100000)", "0")
	whole = resp.AppendCommandString(whole, "EVAL", "return 'second'", "0")
	third := resp.AppendCommandString(nil, "EVAL", "return ARGV[2]", "0", strings.Repeat("y", 300), "third")
	for cut := 1; cut < len(third); cut += 7 {
		if got := answers(t, c, slices.Concat(whole, third[:cut]), 2)[1]; got != `"second"` {
			t.Fatalf("cut at %d: %s", cut, got)
		}
		if got := answers(t, c, third[cut:], 1)[0]; got != `"third"` {
			t.Fatalf("cut at %d: %s", cut, got)
		}
	}
}
