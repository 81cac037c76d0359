package stdlib_test

import (
	"errors"
	"strings"
	"testing"

	"hyperkv/internal/lua"
	"hyperkv/internal/lua/stdlib"
)

var errStopped = errors.New("stopped")

// run runs a program that would take long, or much memory, and is stopped after a number of
// steps.
func run(t *testing.T, source string, steps, bytes int) error {
	t.Helper()
	m := lua.New()
	stdlib.Open(m)
	p, err := lua.Compile(source, "@test", nil)
	if err != nil {
		t.Fatal(err)
	}
	left := steps / 1000
	m.SetInterrupt(1000, func() error {
		if left--; left < 0 {
			return errStopped
		}
		return nil
	})
	m.SetMemoryLimit(bytes)
	_, err = m.Run(m.Load(p))
	return err
}

func TestSteps(t *testing.T) {
	f := func(source string) {
		t.Helper()
		if err := run(t, source, 100000, 0); err != errStopped {
			t.Errorf("%s: %v", source, err)
		}
	}
	f(`return ('a'):rep(40):find(('a-'):rep(20) .. 'b')`)
	f(`return ('a'):rep(100000):find('.-.-.-b')`)
	f(`return ('a'):rep(100000):find('.*.*.*b')`)
	f(`return ('('):rep(100000):find('%b()')`)
	f(`return ('a'):rep(10000):find('(.*)%1b')`)
	f(`return ('ab'):rep(100000):gsub('a*', '')`)
	f(`return ('a'):rep(100000):gsub('', 'x')`)
	f(`for _ in ('a'):rep(1000000):gmatch('a') do end`)
	f(`return ('a'):rep(200000000)`)
	f(`local t = {} for i = 1, 10000 do t[i] = i % 7 end table.sort(t)`)
	f(`local t = {} for i = 1, 30000 do t[i] = 'x' end for i = 1, 100 do table.concat(t) end`)
	f(`local t = {} for i = 1, 30000 do t[i] = 'x' end for i = 1, 100 do table.insert(t, 1, 'x') end`)
	f(`local t = {} for i = 1, 30000 do t[i] = 'x' end for i = 1, 100 do table.remove(t, 1) end`)
	f(`local t = {} table.insert(t, -1e15, 1)`)
	f(`local t = {} for i = 1, 30000 do t[i] = 'x' end for i = 1, 100 do table.maxn(t) end`)
}

func TestMemory(t *testing.T) {
	f := func(source string) {
		t.Helper()
		if err := run(t, source, 1<<40, 1<<20); err == nil || !strings.Contains(err.Error(), "not enough memory") {
			t.Errorf("%s: %v", source, err)
		}
	}
	f(`return ('a'):rep(1e15)`)
	f(`return ('a'):rep(1e9)`)
	f(`return ('a'):rep(1000):gsub('', ('x'):rep(10000))`)
	f(`local s = ('a'):rep(100000) return table.concat({s, s, s, s, s, s, s, s, s, s, s, s})`)
	f(`local s = ('a'):rep(100000) return ('%s%s%s%s%s%s%s%s%s%s%s%s'):format(s, s, s, s, s, s, s, s, s, s, s, s)`)
	f(`local s = ('a'):rep(800000) return s:upper()`)
}

// No pattern makes Go's stack grow, and one with very many parts is refused.
func TestLargePatterns(t *testing.T) {
	f := func(source, want string) {
		t.Helper()
		if err := run(t, source, 1<<40, 0); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", source, err)
		}
	}
	f(`assert(('a'):rep(50000):match(('a?'):rep(50000)) == ('a'):rep(50000))`, "")
	f(`assert(('a'):rep(1000000):match('(' .. ('a'):rep(1000000) .. ')'))`, "")
	f(`return ('a'):rep(100):match(('a?'):rep(1000000))`, "pattern too complex")
}

// An order that contradicts itself ends with an error or some order, and in time.
func TestContradictingOrders(t *testing.T) {
	for _, order := range []string{"true", "a ~= b", "math.random() < 0.5", "(a < b) == (math.random() < 0.9)", "(a * 7 + b) % 3 == 0"} {
		err := run(t, `for n = 2, 60 do for i = 1, 20 do
			local t = {} for i = 1, n do t[i] = i * 7 % 10 end
			local ok, why = pcall(table.sort, t, function(a, b) a, b = a or 0, b or 0 return `+order+` end)
			assert(ok or why:find('invalid order function for sorting', 1, true), why)
			if ok then assert(#t == n) end
		end end`, 1<<40, 0)
		if err != nil {
			t.Errorf("%s: %v", order, err)
		}
	}
}
