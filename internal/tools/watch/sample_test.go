package watch

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// The command on which the panels of keys rest.
func TestSample(t *testing.T) {
	t.Parallel()
	s := testkit.StartBinary(t, "--worker-threads", "3")
	c := testkit.Connect(t, s)
	for line, want := range map[string]string{
		"HOT 0 1": "from 1 to 10000", "HOT 1 100001": "from 1 to 100000", "KEYS 16 0 1": "out of range", "KEYS 0 x 1": "invalid cursor",
		"KEYS 0 0 0": "from 1 to 100000", "KEYS 0 18446744073709551615 10": `"cursor"`,
		"NAMES 16 0 1 *": "out of range", "NAMES 0 x 1 *": "invalid cursor", "NAMES 0 0 0 *": "from 1 to 100000", "NAMES 0 18446744073709551615 10 *": "(empty array)",
	} {
		if got := testkit.Ask(t, c, strings.Fields("SAMPLE "+line)...); !strings.Contains(got, want) {
			t.Errorf("SAMPLE %s: %s", line, got)
		}
	}

	// A walk in small steps sees each key once, with the size that MEMORY USAGE tells.
	var keys, bytes, wantBytes int64
	for i := range 500 {
		testkit.Must(t, c, "SET", fmt.Sprint(i), strings.Repeat("x", i))
	}
	for i := range 500 {
		wantBytes += testkit.Must(t, c, "MEMORY", "USAGE", fmt.Sprint(i)).Int
	}
	for cursor, before := "0", int64(0); ; before = keys {
		v := testkit.Must(t, c, "SAMPLE", "KEYS", "0", cursor, "20")
		ofStrings := v.Elems[3].Elems[0].Elems
		if keys, bytes = keys+ofStrings[1].Int, bytes+ofStrings[2].Int; keys-before > 100 {
			t.Fatalf("a step over %d keys", keys-before)
		}
		if cursor = v.Elems[1].Text(); cursor == "0" {
			break
		}
	}
	if keys != 500 || bytes != wantBytes {
		t.Errorf("%d keys of %d bytes, want %d", keys, bytes, wantBytes)
	}

	// A tally ends at its count, also inside a command.
	repeat(t, s, "MGET", "a", "a", "b")
	v := testkit.Must(t, c, "SAMPLE", "HOT", "10000", "7")
	got := fmt.Sprint(v.Elems[1].Int)
	for _, k := range v.Elems[5].Elems {
		got += fmt.Sprint(" ", k.Elems[1].Text(), k.Elems[3].Int)
	}
	if got != "3 a5 b2" {
		t.Errorf("commands and reads are %s", got)
	}
}
