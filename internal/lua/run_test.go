package lua_test

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"hyperkv/internal/lua"
	"hyperkv/internal/lua/stdlib"
)

// machine returns a machine whose print and io.write go to a buffer.
func machine() (*lua.Machine, *strings.Builder) {
	m, out := lua.New(), &strings.Builder{}
	toText := m.Globals().GetStr("tostring")
	print := func(between, end string) lua.GoFunction {
		return func(c *lua.Call) error {
			for i := 1; i <= c.N(); i++ {
				s, err := c.CallOne(toText, c.Arg(i))
				if err != nil {
					return err
				}
				if i > 1 {
					out.WriteString(between)
				}
				out.WriteString(s.Str())
			}
			out.WriteString(end)
			return nil
		}
	}
	io := m.NewTable(0, 1)
	for _, err := range []error{
		m.SetStr(io, "write", m.Function("write", print("", ""))),
		m.SetStr(m.Globals(), "io", io.Value()),
		m.SetStr(m.Globals(), "print", m.Function("print", print("\t", "\n"))),
	} {
		if err != nil {
			panic(err)
		}
	}
	return m, out
}

func run(source string) string {
	m, out := machine()
	p, err := lua.Compile(source, "=s", nil)
	if err != nil {
		return err.Error() + "\n"
	}
	if _, err := m.Run(m.Load(p)); err != nil {
		fmt.Fprintln(out, err)
	}
	return out.String()
}

// The programs of testdata/programs.txt print what stands below them, here and with the C
// implementation.
func TestPrograms(t *testing.T) {
	data, err := os.ReadFile("testdata/programs.txt")
	if err != nil {
		t.Fatal(err)
	}
	reference, missing := exec.LookPath("lua5.1")
	for _, part := range strings.Split(string(data), "\n====\n") {
		title, rest, _ := strings.Cut(part, "\n")
		source, want, ok := strings.Cut(rest, "\n----\n")
		if !ok {
			t.Fatalf("%s: no output", title)
		}
		want = strings.TrimSuffix(want, "\n") + "\n"
		t.Run(strings.TrimPrefix(title, "# "), func(t *testing.T) {
			compare(t, run(source), want)
			if missing != nil {
				t.Skip("lua5.1 is not installed, so the output is not compared with it")
			}
			cmd := exec.Command(reference, "-e", "local f, e = loadstring(io.read('*a'), '=s') if not f then print(e) else local ok, e = pcall(f) if not ok then print(e) end end")
			cmd.Stdin = strings.NewReader(source)
			got, err := cmd.CombinedOutput()
			if err != nil {
				t.Fatal(err)
			}
			compare(t, string(got), want)
		})
	}
}

// The results of testdata/expressions.lua differ between implementations of Lua; these are
// the ones of Lua 5.1.
func TestExpressions(t *testing.T) {
	source, err := os.ReadFile("testdata/expressions.lua")
	if err != nil {
		t.Fatal(err)
	}
	want, err := os.ReadFile("testdata/expressions.txt")
	if err != nil {
		t.Fatal(err)
	}
	m, out := machine()
	stdlib.Open(m)
	p, err := lua.Compile(string(source), "=s", nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := m.Run(m.Load(p)); err != nil {
		t.Fatal(err)
	}
	compare(t, out.String(), string(want))
}

func compare(t *testing.T, got, want string) {
	t.Helper()
	g, w := strings.Split(got, "\n"), strings.Split(want, "\n")
	for i := range max(len(g), len(w)) {
		a, b := "(nothing)", "(nothing)"
		if i < len(g) {
			a = g[i]
		}
		if i < len(w) {
			b = w[i]
		}
		if a != b {
			t.Errorf("line %d:\n got %s\nwant %s", i+1, a, b)
		}
	}
}
