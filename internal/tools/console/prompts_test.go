package console_test

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/watch"
)

// A tab runs lines as the page does.
type tab struct {
	*visitor
	id    string
	state watch.PromptState
}

// run returns the lines of the answer, and the next prompt.
func (tab *tab) run(line string) string {
	tab.t.Helper()
	a := ask[struct {
		watch.Answer
		State watch.PromptState
	}](tab.visitor, "run", object{"line": line, "tab": tab.id, "state": tab.state})
	tab.state = a.State
	return strings.Join(append(a.Lines, a.Prompt), "\n")
}

func TestLineRunsInTheStateThatItNames(t *testing.T) {
	t.Parallel()
	_, c, v := loggedIn(t)
	one, two := &tab{visitor: v, id: "one"}, &tab{visitor: v, id: "two"}
	has(t, one.run("SELECT 9"), "db9>")
	has(t, two.run("SET k zero"), "OK\ndb0>")
	has(t, one.run("SET k nine"), "OK\ndb9>")
	has(t, one.run("MULTI"), "db9(TX)>")
	has(t, two.run("GET k"), `"zero"`)
	has(t, one.run("GET k"), "QUEUED")
	has(t, one.run("EXEC"), `"nine"`)

	// Replies that the page has not got.
	lost := *one
	has(t, lost.run("SELECT 0"), "db0>")
	has(t, one.run("GET k"), `"nine"`)
	has(t, lost.run("MULTI"), "db0(TX)>")
	has(t, one.run("DEL k"), "Not sent", "db0(TX)>")
	has(t, one.run("EXEC"), "(empty array)")

	// Tabs without a transaction share one connection, and transactions are bounded.
	connections := func(want int) {
		t.Helper()
		testkit.Eventually(t, fmt.Sprint(want, " connections"), func() bool { return strings.Count(testkit.Ask(t, c, "CLIENT", "LIST"), "name=console") == want })
	}
	for i := range 6 {
		has(t, (&tab{visitor: v, id: fmt.Sprint("reloaded", i)}).run("PING"), "PONG")
	}
	connections(1)
	has(t, one.run("WATCH k"), "OK")
	for i := range 6 {
		has(t, (&tab{visitor: v, id: fmt.Sprint("open", i)}).run("MULTI"), "OK")
	}
	connections(4)
	has(t, one.run("MULTI"), "Not sent", "WATCH")

	// A reply that is too long ends the connection, and the user hears what else has ended.
	testkit.Must(t, c, "SETRANGE", "long", "2000000", "x")
	has(t, two.run("WATCH k"), "OK")
	has(t, two.run("GET long"), "no key is watched")

	has(t, v.run("DEL other\nGET k"), "400 ", "one line")
	testkit.Expect(t, c, `"zero"`, "GET", "k")
}
