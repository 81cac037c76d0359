package console

import (
	"fmt"
	"strings"
	"testing"
)

func TestSplitCommands(t *testing.T) {
	multi := false
	isCommand := func(name string) bool { return strings.EqualFold(name, "GET") }
	f := func(database int, text, want string) {
		t.Helper()
		commands, err := splitText(pastedText{text, database, &multi}, isCommand)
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
	f(3, "FT.DROPINDEX a dd\nSELECT 4\nFT.DROP b", "FT.DROPINDEX a dd|SELECT 4|FT.DROP b[FT.DROPINDEX in db3 FT.DROP in db4]")
	f(3, "FT.DROPINDEX a\nFT.DROP b KEEPDOCS", "FT.DROPINDEX a|FT.DROP b KEEPDOCS[]")

	// Indented lines.
	f(0, "FT.CREATE i ON HASH\r\n  # why\n\n  SCHEMA\n\ta TEXT\n  b TAG\nGET a", "FT.CREATE i ON HASH SCHEMA a TEXT b TAG|GET a[]")
	f(0, "  FT.DROPINDEX i\n    DD\n  GET a", "FT.DROPINDEX i DD|GET a[FT.DROPINDEX in db0]")
	f(0, "HSET k\n  a 1\n  get 2", "HSET k a 1 get 2[]")
	f(0, "XREADGROUP GROUP g c STREAMS s\n  >", "XREADGROUP GROUP g c STREAMS s >[]")
	f(0, "SORT l\n  'GET' #", "SORT l 'GET' #[]")
	f(0, "GET a\n    GET b\n    GET c", "GET a|GET b|GET c[]")
	f(0, "MULTI\n  GET a\n  GET b\nEXEC", "MULTI|GET a|GET b|EXEC[]")
	f(0, "DEL old\n  GET keep", "Line 2 is indented, but begins with the command GET")
	f(0, "DEL old\n  older\n  GET keep", "Line 3 is indented")
	f(0, "  SET k v\n  EX 10", "Line 2 begins with no command")
	f(0, "SET k \"two\n  lines\"", "Line 1 has quotes that do not match")
	f(0, "db0> SET k v\n  EX 10", "Line 2 has no prompt")
	f(0, "db0> RPUSH l a\n  \"b\"", "Line 2 may continue the command")

	// Copied sessions.
	f(9, "db9> GET a\n\"FLUSHALL\"\ndb9> SELECT 2\nOK\ndb2> MULTI\ndb2(TX)> MGET a\n1) (nil)\ndb2>", "GET a|SELECT 2|MULTI|MGET a[]")
	f(0, "db0(TX)> DEL a\nQUEUED\ndb0(TX)> DISCARD", "Line 1 has the prompt of a transaction")
	f(0, "MULTI\nEXEC\n127.0.0.1:6379(TX)> DEL a", "Line 3 has the prompt of a transaction")
	f(0, "MULTI\nSELECT 2\nDISCARD\ndb2> DEL a", "Line 4 has the prompt of db2")
	multi = true
	f(0, "db0(TX)> DEL a\ndb0(TX)> DISCARD\ndb0(TX)>", "DEL a|DISCARD[]")
	f(0, "db0(TX)> DISCARD\ndb0(TX)> DEL a", "Line 2 has the prompt of a transaction")
	multi = false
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
	f(0, "DEL old // keep stays", "Line 1 has a // outside quotes")
	for _, line := range []string{"DEL a; GET keep", "DEL a ; get keep", "DEL a;GET keep", "DEL a; b; GET;"} {
		f(0, line, "Line 1 has a ; before")
	}
	for _, line := range []string{`DEL "//" http://a //b`, `DEL "a;" GET`, `DEL a; "GET"`, "RPUSH l a; b;", "SET k a;get"} {
		f(0, line, line+"[]")
	}
	f(0, "DEL a \\\n  b", "Line 1 ends in a backslash")
	f(0, strings.Repeat("PING\n", commandsMax+1), "Line 10001 is beyond the limit")
}
