package watch

import (
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

func TestPrompt(t *testing.T) {
	t.Parallel()
	s := testkit.StartBinary(t)
	c, p := testkit.Connect(t, s), NewPrompt(dialer(t, s, "", ""))
	defer p.Close()
	f := func(line, want string) {
		t.Helper()
		a := p.Run(line, false)
		if got := strings.Join(append(a.Lines, a.Prompt), "\n"); !strings.Contains(got, want) || len(got) > answerBytesMax+10_000 {
			t.Errorf("%.100s: %d bytes, want %q in %.300q", line, len(got), want, got)
		}
	}
	f("SELECT 2", "OK\ndb2>")
	f(`SET k "é\x1b]0;\"\n\xc2\x9b"`, "OK")
	f("GET k", `"é\x1b]0;\"\n\xc2\x9b"`)
	f(`GET "k`, "quotes")
	f("INFO keyspace", "# Keyspace\ndb2:keys=1")
	f("MULTI", "db2(TX)>")
	f("MGET a b", "QUEUED")
	f("SUBSCRIBE news", "use redis-cli")
	f("EXEC", "1) 1) (nil)\n   2) (nil)\ndb2>")
	f("client reply off", "use redis-cli")
	f("FLUSHDB", "cannot be undone")
	f("ft.dropindex books dd", "FT.DROPINDEX cannot be undone")
	f("FT.DROP KEEPDOCS", "FT.DROP cannot be undone") // of an index with that name
	f("FT.DROPINDEX DD", "Unknown Index name")
	f("FT.DROP books keepdocs", "Unknown Index name")

	// Long replies.
	f("SETRANGE long 2000000 x", "2000001")
	f("GET long", "longer than 1 MiB")
	f("GETRANGE long 0 500000", "… (cut)")
	f("MGET"+strings.Repeat(" a", 1500), "(500 more lines are left out)")

	// A transaction does not go on where it has not begun.
	id := strings.TrimPrefix(p.Run("CLIENT ID", false).Lines[0], "(integer) ")
	f("MULTI", "OK")
	testkit.Must(t, c, "CLIENT", "KILL", "ID", id)
	testkit.Eventually(t, "the connection ends", func() bool { return !p.conn.Quiet() })
	f("DEL k", "Not sent")

	// What does not end.
	repeat(t, s, "PUBLISH", "news", "hello")
	p.Wait = patience
	f("SUBSCRIBE news", `3) "hello"`+"\n(stopped listening after 100 messages)")
	f("MONITOR", `"PUBLISH" "news" "hello"`+"\n(stopped listening after 100 messages)")
	f("PING", "PONG")
	p.Wait = 100 * time.Millisecond
	p.conn.SetPatience(p.Wait)
	f("BLPOP queue 0", "No reply within 100ms")
	p.Wait = patience
	f("EXISTS k", "(integer) 1\ndb2>")
	p.Wait = 100 * time.Millisecond
	f("SUBSCRIBE silent", "(stopped listening after 100ms)")
	p.Wait = patience
	p.Run("FLUSHDB", true)
	f("DBSIZE", "(integer) 0")
}

// Whatever a key is, it is shown in visible characters, and as the command line takes it.
func FuzzWord(f *testing.F) {
	for _, text := range []string{"", "plain", "a b", "\x1b[31m\r\n\x00", "\xff\xc2\x9b\u202e\u2028\ufffd", `"\x41'`, "鍵"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		written := word(text)
		back, ok := resp.SplitArgs([]byte(written), nil)
		if !ok || len(back) != 1 || string(back[0]) != text || Printable(written) != written || strings.ContainsAny(written, "\x1b\r\n\x00\u009b\u202e") {
			t.Errorf("%q is written %q, and read as %q", text, written, back)
		}
	})
}
