package progress

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"
)

func TestLines(t *testing.T) {
	var out strings.Builder
	m := start(&out, false, time.Hour)
	defer m.Stop()
	f := func(want string) {
		t.Helper()
		m.began = time.Now().Add(-100*time.Second - time.Millisecond)
		out.Reset()
		if m.show(); out.String() != want {
			t.Errorf("%q, want %q", out.String(), want)
		}
	}
	f("")
	m.Begin("copying", 0)
	f("copying: 0 bytes, 0 bytes/s, for 1m40s now\n")
	m.Expect(6 << 10)
	if _, err := io.Copy(io.Discard, m.Reader(strings.NewReader(strings.Repeat("x", 1<<10)))); err != nil {
		t.Fatal(err)
	}
	m.Watch(func() int64 { return 4 << 10 })
	m.AddKeys(300)
	f("copying: 300 keys (3 a second), 5 KiB of 6 KiB, 51 bytes/s, about 20s left\n")
	m.Rest()
	f("")
}

// On a terminal there is one line, which makes room for others and leaves nothing behind.
func TestTerminal(t *testing.T) {
	screen, out := io.Pipe()
	m := start(out, true, time.Millisecond)
	m.Begin("checking", 10)
	first := make([]byte, 100)
	n, _ := screen.Read(first)
	go func() {
		fmt.Fprintln(m.Beside(out), "a note")
		m.Stop()
		out.Close()
	}()
	rest, _ := io.ReadAll(screen)
	have := string(first[:n]) + string(rest)
	if !strings.Contains(have, "checking: 0 bytes") || !strings.Contains(have, "\r\x1b[Ka note\n") || strings.Count(have, "\n") != 1 ||
		!strings.HasSuffix(have, "\n") && !strings.HasSuffix(have, "\r\x1b[K") {
		t.Errorf("%q", have)
	}
}
