package cli

import (
	"strings"
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
)

func commandTable(t *testing.T) *engine.Table {
	t.Helper()
	table, err := engine.NewTable(embedded.Families()...)
	if err != nil {
		t.Fatal(err)
	}
	return table
}

func TestHints(t *testing.T) {
	table := commandTable(t)
	f := func(line, want string) {
		t.Helper()
		if have := hint(table, line); have != want {
			t.Errorf("%q: %q, want %q", line, have, want)
		}
	}
	f("", "")
	f("nosuch ", "")
	f("hget", "key field")
	f("HGET h", "key field")
	f("hget h ", "field")
	f(`hget "a b `, "key field")
	f(`3 hget 'a b' `, "field")
	f("hget h f ", "")
	f("hget h f more ", "")
	f("expire nx 5 ", "[NX | XX | GT | LT]")
	f("scan 0 count ", "count [MATCH pattern] [TYPE type]")
	f("scan 0 count 5 match * ", "[TYPE type]")
	f("zadd z ch 1 ", "member [score member [score member ...]]")
	f("blpop a b ", "[key [key ...]] timeout")
	f("config get ", "parameter [parameter ...]")
	f("config nosuch ", "")
	f("slowlog ", "GET | LEN | RESET | HELP")
}

func TestCompletions(t *testing.T) {
	table := commandTable(t)
	f := func(line, want string) {
		t.Helper()
		if have := strings.Join(completions(table, line), " "); have != want {
			t.Errorf("%q: %q, want %q", line, have, want)
		}
	}
	f("hgeta", "hgetall")
	f("HEL", "HELLO HELP")
	f("Hgeta", "Hgetall")
	f("config re", "resetstat rewrite")
	f("set k v e", "ex exat")
	f("set k e", "")
	f("set k v ex 5 n", "nx")
	f("set k v nx x", "")
	f("lmove a b ", "LEFT RIGHT")
	f("help @str", "@stream @string")
	f("help client setn", "setname")
	f("nosuch a", "")
	f("é", "")
}

// Each command has its help, its hint and its completion by being in the table.
func TestEveryCommandIsKnown(t *testing.T) {
	table := commandTable(t)
	for _, c := range table.All() {
		if len(c.Subcommands) > 0 {
			continue
		}
		name, syntax := strings.ToUpper(strings.ReplaceAll(c.FullName(), "|", " ")), engine.Usage(c.Arguments())
		if have := hint(table, name+" "); have != syntax {
			t.Errorf("%s: hint %q, want %q", name, have, syntax)
		}
		if matches := completions(table, name); len(matches) == 0 || matches[0] != c.Name {
			t.Errorf("%s is completed to %q", name, matches)
		}
		for _, topic := range []string{name, groupOf(c)} {
			var out strings.Builder
			err := printHelp(Options{Table: func() (*engine.Table, error) { return table, nil }, Out: &out}, strings.Fields(topic))
			if err != nil || !strings.Contains(out.String(), strings.TrimSpace(name+" "+syntax)+"\n  summary: "+c.Summary) {
				t.Errorf("help %s does not describe %s: %v", topic, name, err)
			}
		}
	}
}
