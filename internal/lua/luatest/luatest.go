// Package luatest asks what expressions of Lua give: our machine, the program lua5.1, which
// is the judge of the language and its standard libraries, and redis-server, which is the
// judge of what scripts have besides.
//
// All three run the same program, show.lua, so an answer can be compared as text.
package luatest

import (
	_ "embed"
	"os"
	"os/exec"
	"strings"
	"testing"

	"hyperkv/internal/lua"
	"hyperkv/internal/testkit"
)

// An Interpreter evaluates expressions, each by itself, and shows the values or the error.
type Interpreter func(expressions ...string) []string

//go:embed show.lua
var show string

// program is a chunk that evaluates the expressions.
func program(expressions []string) string {
	var b strings.Builder
	b.WriteString("local expressions = {")
	for _, e := range expressions {
		b.WriteByte('"')
		for i := range len(e) {
			if c := e[i]; c < ' ' || c > '~' || c == '"' || c == '\\' {
				b.WriteString(`\` + string([]byte{'0' + c/100, '0' + c/10%10, '0' + c%10}))
			} else {
				b.WriteByte(c)
			}
		}
		b.WriteString(`",`)
	}
	b.WriteString("}\n")
	b.WriteString(show)
	return b.String()
}

// Machine is a machine of ours.
func Machine(t testing.TB, m *lua.Machine) Interpreter {
	return func(expressions ...string) []string {
		t.Helper()
		p, err := lua.Compile(program(expressions), "@show.lua", nil)
		if err != nil {
			t.Fatal(err)
		}
		results, err := m.Run(m.Load(p))
		if err != nil {
			t.Fatal(err)
		}
		shown := make([]string, len(expressions))
		for i := range shown {
			shown[i] = results[0].Table().GetInt(i + 1).Str()
		}
		return shown
	}
}

// Lua51 is the program lua5.1, or nil if it is not installed.
func Lua51(t testing.TB) Interpreter {
	path, err := exec.LookPath("lua5.1")
	if err != nil {
		t.Logf("no judge: %v", err)
		return nil
	}
	return func(expressions ...string) []string {
		t.Helper()
		cmd := exec.Command(path, "-")
		cmd.Stdin = strings.NewReader("for _, line in ipairs((function() " + program(expressions) + " end)()) do print(line) end")
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return strings.Split(strings.TrimSuffix(string(out), "\n"), "\n")
	}
}

// Redis is a redis-server that lives as long as the test, or nil if none is installed. It
// evaluates in scripts.
func Redis(t testing.TB) Interpreter {
	s := testkit.StartRedis(t)
	if s == nil {
		return nil
	}
	c, err := testkit.Dial(s.Network, s.Addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return func(expressions ...string) []string {
		t.Helper()
		v, err := c.Do("EVAL", program(expressions), "0")
		if err == nil {
			err = v.Err()
		}
		if err != nil {
			t.Fatal(err)
		}
		shown := make([]string, len(v.Elems))
		for i := range shown {
			shown[i] = v.Elems[i].Text()
		}
		return shown
	}
}

// Check reads a file of expressions, each with what it gives in the line below it, indented,
// and compares that with the answers of ours, and with those of the judge if there is one.
// Lines that begin with -- are comments.
func Check(t testing.TB, ours, judge Interpreter, file string) {
	t.Helper()
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var expressions, wanted []string
	for line := range strings.Lines(string(content)) {
		line = strings.TrimSuffix(line, "\n")
		if want, ok := strings.CutPrefix(line, "    "); ok {
			wanted = append(wanted, want)
		} else if line != "" && !strings.HasPrefix(line, "--") {
			expressions = append(expressions, line)
		}
		if len(expressions)-len(wanted) < 0 || len(expressions)-len(wanted) > 1 {
			t.Fatalf("%s: %q is out of place", file, line)
		}
	}
	compare := func(name string, answer Interpreter) {
		for i, got := range answer(expressions...) {
			if got != wanted[i] {
				t.Errorf("%s\n%s %.300s\n want %.300s", expressions[i], name, got, wanted[i])
			}
		}
	}
	compare("gives", ours)
	if judge != nil {
		compare("judge", judge)
	}
}

// disagreementsMax is how many disagreements are shown.
const disagreementsMax = 20

// Compare has the judge answer the same expressions.
func Compare(t testing.TB, ours, judge Interpreter, expressions []string) {
	t.Helper()
	if judge == nil {
		t.Skip("no judge")
	}
	got, want := ours(expressions...), judge(expressions...)
	n := 0
	for i := range expressions {
		if got[i] == want[i] {
			continue
		}
		if n++; n <= disagreementsMax {
			t.Errorf("%s\n gives %.300s\n judge %.300s", expressions[i], got[i], want[i])
		}
	}
	if n > disagreementsMax {
		t.Errorf("and %d more of %d", n-disagreementsMax, len(expressions))
	}
}
