package console

import (
	"fmt"
	"strings"
	"testing"
)

func TestSplitCommands(t *testing.T) {
	f := func(database int, text, want string) {
		t.Helper()
		commands, err := new(session).splitCommands(t.Context(), pastedText{text, database})
		got := strings.Join(commands.Lines, "|") + fmt.Sprint(commands.Drastic)
		if err != nil {
			got = err.Error()
		}
		if got != want && (err == nil || !strings.HasPrefix(got, "Nothing has run. "+want)) {
			t.Errorf("%.80q: %.200q, want %q", text, got, want)
		}
	}
	f(0, "\ufeffDEL old\r\n\r\n  # why\rGET keep \n", "DEL old|GET keep[]")
	f(0, `SET "a\xff # “b”" 'C:\new'`+"\nKEYS a\\*\nSORT l GET #\nSET k \"\u00a0\"", `SET "a\xff # “b”" 'C:\new'|KEYS a\*|SORT l GET #|`+"SET k \"\u00a0\"[]")
	f(3, "flushdb\nSELECT 4\nFLUSHDB\n'FLUSHALL'", "flushdb|SELECT 4|FLUSHDB|'FLUSHALL'[FLUSHDB in db3 FLUSHDB in db4 FLUSHALL]")

	// Copied sessions.
	f(9, "db9> GET a\n\"FLUSHALL\"\ndb9> SELECT 2\nOK\ndb2(TX)> MGET a\n1) (nil)\ndb2>", "GET a|SELECT 2|MGET a[]")
	f(2, "127.0.0.1:6379[2]> PING\nredis> PING\n> PING", "PING|PING|PING[]")
	f(0, "db9> DEL a", "Line 1 has the prompt of db9, but would run in db0")
	f(9, "127.0.0.1:6379> DEL a", "Line 1 has the prompt of db0, but would run in db9")
	f(0, "db0> GET a\nSHUTDOWN", "Line 2 has no prompt")

	// What would run as something else than it seems.
	f(0, "DEL a\nSET k \"two\nlines\"", "Line 2 has quotes that do not match")
	f(0, "DEL a\x00b", "Line 1 has a NUL byte")
	f(0, "DEL a\u00a0", "Line 1 has the invisible character U+00A0")
	f(0, "DEL a\u2028GET b", "Line 1 has the invisible character U+2028")
	f(0, `DEL a\xff`, `Line 1 has \xff outside quotes`)
	f(0, "DEL “a b”", "Line 1 has a typographic quote")
	f(0, "DEL old # keep stays", "Line 1 has a # after the command")
	f(0, "DEL a \\\n  b", "Line 1 ends in a backslash")
	f(0, strings.Repeat("PING\n", commandsMax+1), "Line 10001 is beyond the limit")
}
