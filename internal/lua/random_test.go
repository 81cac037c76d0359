package lua_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/lua"
	"hyperkv/internal/testkit"
)

// author writes random programs, most of which make sense for a while. They always end:
// each loop and function calls tick, which fails in the end. They make no long strings,
// because cut shortens what .. gives, and they print no addresses. No iterator of theirs
// yields, which C does not allow.
type author struct {
	*rand.Rand
	strings.Builder
	vars   []named // in scope
	names  int
	indent int
	loops  int
	dots   bool // whether ... is allowed
}

// A named variable has values of one sort as a rule: 'n'umbers, 's'trings, 't'ables,
// 'f'unctions, 'b'ooleans.
type named struct {
	name string
	sort byte
}

func (a *author) pick(list ...string) string { return list[a.IntN(len(list))] }

func (a *author) sort() byte { return "nnnsstttfb"[a.IntN(10)] }

func (a *author) line(format string, v ...any) {
	fmt.Fprintf(a, "%s%s\n", strings.Repeat(" ", a.indent), fmt.Sprintf(format, v...))
}

func (a *author) variable(sort byte) string {
	for range 10 {
		if len(a.vars) == 0 {
			break
		}
		if v := a.vars[a.IntN(len(a.vars))]; v.sort == sort {
			return v.name
		}
	}
	return map[byte]string{'n': "N", 's': "S", 't': "T", 'f': "F", 'b': "B"}[sort]
}

func (a *author) fresh() string {
	if a.names++; len(a.vars) > 0 && a.IntN(8) == 0 {
		return a.vars[a.IntN(len(a.vars))].name // hides another one
	}
	return "v" + strconv.Itoa(a.names)
}

func (a *author) any(depth int) string { return a.expr(a.sort(), depth) }

func (a *author) expr(sort byte, depth int) string {
	if a.IntN(60) == 0 {
		sort = a.sort()
	}
	if a.IntN(100) == 0 {
		return a.pick("nil", "...")[:3]
	}
	if depth <= 0 || a.IntN(6) == 0 {
		if sort != 't' && sort != 'f' && a.IntN(3) == 0 {
			return a.constant(sort)
		}
		return a.variable(sort)
	}
	depth--
	switch a.IntN(9) {
	case 0:
		return fmt.Sprintf("(%s and %s or %s)", a.expr('b', depth), a.expr(sort, depth), a.expr(sort, depth))
	case 1:
		return fmt.Sprintf("(%s %s %s)", a.expr(sort, depth), a.pick("and", "or"), a.expr(sort, depth))
	case 2:
		return a.field(sort, depth)
	case 3:
		if call := a.call(depth); a.IntN(2) == 0 {
			return fmt.Sprintf("(%s or %s)", call, a.expr(sort, depth))
		}
	}
	switch sort {
	case 'n':
		switch a.IntN(8) {
		case 0:
			return fmt.Sprintf("(%s %s %s)", a.expr('n', depth), a.pick("+", "-", "*", "/", "%", "^"), a.pick("2", "3", "1", "10"))
		case 1:
			return fmt.Sprintf("(%s %s %s)", a.pick("2", "3", "1", "10"), a.pick("+", "-", "*", "/", "%"), a.variable('n'))
		case 2:
			return fmt.Sprintf("(-%s)", a.variable('n'))
		case 3:
			return fmt.Sprintf("#%s", a.expr('s', depth))
		}
		return fmt.Sprintf("(%s %s %s)", a.expr('n', depth), a.pick("+", "-", "*", "/", "%"), a.variable('n'))
	case 's':
		return fmt.Sprintf("cut(%s .. %s .. %s)", a.expr('s', depth), a.expr('n', depth), a.expr('s', depth))
	case 't':
		return a.table(depth)
	case 'f':
		if a.IntN(5) == 0 {
			return "coroutine.wrap(" + a.function(depth) + ")"
		}
		return a.function(depth)
	}
	switch a.IntN(4) {
	case 0:
		return fmt.Sprintf("(not %s)", a.any(depth))
	case 1:
		return fmt.Sprintf("(%s %s %s)", a.any(depth), a.pick("==", "~="), a.any(depth))
	case 2:
		return fmt.Sprintf("(%s %s %s)", a.expr('s', depth), a.pick("==", "~=", "<", "<=", ">", ">="), a.expr('s', depth))
	}
	return fmt.Sprintf("(%s %s %s)", a.expr('n', depth), a.pick("==", "~=", "<", "<=", ">", ">="), a.expr('n', depth))
}

func (a *author) constant(sort byte) string {
	switch sort {
	case 'n':
		return a.pick("1", "2", "3", "7", "0.5", "100", "1e15", "'10'")
	case 's':
		return a.pick("'x'", "'yz'", "'k'", "5")
	}
	return a.pick("true", "false", "nil")
}

// fields have names that tell what they contain.
func (a *author) field(sort byte, depth int) string {
	t := a.variable('t')
	if depth > 0 && a.IntN(4) == 0 {
		t = a.field('t', depth-1)
	}
	switch a.IntN(4) {
	case 0:
		return fmt.Sprintf("%s['%c']", t, sort)
	case 1:
		if sort == 'n' {
			return fmt.Sprintf("%s[%s]", t, a.pick("1", "2", "3", a.variable('n')))
		}
	}
	return fmt.Sprintf("%s.%c", t, sort)
}

func (a *author) table(depth int) string {
	var items []string
	for _, sort := range []byte("nstfb") {
		if a.IntN(3) == 0 {
			items = append(items, fmt.Sprintf("%c = %s", sort, a.expr(sort, depth)))
		}
	}
	for range a.IntN(4) {
		items = append(items, a.expr('n', depth))
	}
	if a.IntN(4) == 0 {
		items = append(items, "["+a.pick("1", "2", "5", "'k'", "true", a.variable('n'))+"] = "+a.expr('n', depth))
	}
	if a.dots && a.IntN(3) == 0 {
		items = append(items, "...")
	}
	t := "{" + strings.Join(items, ", ") + "}"
	if a.IntN(5) == 0 {
		return fmt.Sprintf("setmetatable(%s, {__%s = %s, __%s = %s})", t,
			a.pick("index", "newindex", "index"), a.expr("ft"[a.IntN(2)], depth),
			a.pick("add", "sub", "unm", "lt", "le", "eq", "call", "concat", "mul"), a.expr('f', depth))
	}
	return t
}

func (a *author) list(depth, most int) string {
	items := make([]string, 1+a.IntN(most))
	for i := range items {
		items[i] = a.any(depth)
	}
	if a.IntN(5) == 0 {
		items[len(items)-1] = a.call(depth)
	}
	return strings.Join(items, ", ")
}

func (a *author) call(depth int) string {
	arguments := ""
	if a.IntN(4) > 0 {
		arguments = a.list(depth, 3)
	}
	switch a.IntN(8) {
	case 7:
		return fmt.Sprintf("coroutine.yield(%s)", arguments)
	case 0:
		return fmt.Sprintf("%s:f(%s)", a.variable('t'), arguments)
	case 1:
		return fmt.Sprintf("pcall(%s)", strings.Trim(a.expr('f', depth)+", "+arguments, ", "))
	case 2:
		return fmt.Sprintf("select(%s, %s)", a.pick("1", "2", "'#'", "-1"), a.list(depth, 3))
	case 3:
		return a.pick("type", "F") + "(" + a.variable('n') + ")"
	}
	return fmt.Sprintf("%s(%s)", a.variable('f'), arguments)
}

func (a *author) function(depth int) string {
	outer := *a
	a.Builder = strings.Builder{}
	var parameters []string
	a.vars = a.vars[:len(a.vars):len(a.vars)]
	for range a.IntN(3) {
		a.names++
		v := named{"p" + strconv.Itoa(a.names), a.sort()}
		a.vars = append(a.vars, v)
		parameters = append(parameters, v.name)
	}
	if a.dots = a.IntN(3) == 0; a.dots {
		parameters = append(parameters, "...")
	}
	a.loops = 0
	a.indent++
	a.line("tick()")
	a.block(depth)
	if a.IntN(3) > 0 {
		a.line("return %s", a.list(depth, 2))
	}
	a.indent--
	body := a.String()
	names := a.names
	*a = outer
	a.names = names
	return fmt.Sprintf("function(%s)\n%s%send", strings.Join(parameters, ", "), body, strings.Repeat(" ", a.indent))
}

func (a *author) block(depth int, vars ...named) {
	scope := len(a.vars)
	a.vars = append(a.vars, vars...)
	a.indent++
	for range 1 + a.IntN(4) {
		a.statement(depth)
	}
	a.indent--
	a.vars = a.vars[:scope]
}

func (a *author) loop(depth int, vars ...named) {
	a.loops++
	a.block(depth, vars...)
	a.loops--
}

func (a *author) statement(depth int) {
	if depth <= 0 {
		a.line("show(%s)", a.list(1, 2))
		return
	}
	depth--
	switch a.IntN(17) {
	case 0, 1, 2:
		var names, values []string
		var vars []named
		for range 1 + a.IntN(3) {
			v := named{a.fresh(), a.sort()}
			vars, names, values = append(vars, v), append(names, v.name), append(values, a.expr(v.sort, depth))
		}
		a.line("local %s = %s", strings.Join(names, ", "), strings.Join(values[:len(values)-a.IntN(len(values))/2], ", "))
		a.vars = append(a.vars, vars...)
	case 3, 4, 5, 6:
		var places, values []string
		for range 1 + a.IntN(3) {
			sort := a.sort()
			place := a.variable(sort)
			if a.IntN(2) == 0 {
				place = a.field(sort, 1)
			}
			places, values = append(places, place), append(values, a.expr(sort, depth))
		}
		a.line("%s = %s", strings.Join(places, ", "), strings.Join(values, ", "))
	case 7:
		a.line("if %s then", a.expr('b', depth))
		a.block(depth)
		if a.IntN(2) == 0 {
			a.line("elseif %s then", a.expr('b', depth))
			a.block(depth)
		}
		if a.IntN(2) == 0 {
			a.line("else")
			a.block(depth)
		}
		a.line("end")
	case 8:
		a.names++
		v := named{"i" + strconv.Itoa(a.names), 'n'}
		a.line("for %s = %s, %s, %s do tick()", v.name, a.pick("1", "3", a.variable('n')), a.pick("1", "3", "5", a.variable('n')), a.pick("1", "1", "2", "-1", "0.5"))
		a.loop(depth, v)
		a.line("end")
	case 9:
		a.names++
		k, v := named{"k" + strconv.Itoa(a.names), 'n'}, named{"e" + strconv.Itoa(a.names), 'n'}
		a.line("for %s, %s in %s do tick()", k.name, v.name, a.pick("ipairs("+a.expr('t', depth)+")", "ipairs({"+a.list(depth, 3)+"})", "next, {"+a.expr('n', depth)+"}", "F, "+a.variable('n')))
		a.loop(depth, k, v)
		a.line("end")
	case 10:
		a.line("while %s do tick()", a.expr('b', depth))
		a.loop(depth)
		a.line("end")
	case 11:
		a.line("repeat tick()")
		a.loop(depth)
		a.line("until %s", a.expr('b', depth))
	case 12:
		v := named{a.fresh(), 'f'}
		if a.IntN(2) == 0 {
			a.vars = append(a.vars, v)
			a.line("local function %s%s", v.name, strings.TrimPrefix(a.function(depth), "function"))
		} else {
			a.line("local %s = %s", v.name, a.function(depth))
			a.vars = append(a.vars, v)
		}
	case 13:
		a.line("show(pcall(%s))", a.function(depth))
	case 14:
		if a.loops > 0 {
			a.line("if %s then break end", a.expr('b', depth))
			return
		}
		a.line("do")
		a.block(depth)
		a.line("end")
	default:
		a.line("show(%s)", a.list(depth, 3))
	}
}

func write(seed uint64) string {
	a := &author{Rand: rand.New(rand.NewPCG(seed, 0))}
	for range 8 {
		if a.IntN(2) == 0 {
			a.line("show(pcall(%s))", a.function(4))
		} else {
			a.statement(4)
		}
	}
	return a.String()
}

// prelude is what random programs need, in terms of raw, which adds to the output, and of
// cut.
const prelude = `
local ticks = 0
function tick() ticks = ticks + 1 if ticks > 300 then error('enough', 0) end end
N, S, B = 4, 'S', true
function F(...) tick() return ... end
T = {n = 5, s = 's', b = false, t = {n = 1, f = F}, f = F, 10, 20, 30}
function show(...)
  for i = 1, select('#', ...) do
    local v = select(i, ...)
    if v ~= v then raw('nan') elseif type(v) == 'table' or type(v) == 'function' then raw(type(v)) else raw(tostring(v)) end
  end
  raw('\n')
end
`

// Random programs do the same here and with the C implementation.
func TestRandomPrograms(t *testing.T) {
	reference := testkit.Program(t, "lua5.1")
	first, count := uint64(1), uint64(300)
	if s := os.Getenv("LUA_SEED"); s != "" { // with LUA_COUNT, for long searches
		first, _ = strconv.ParseUint(s, 10, 64)
		count, _ = strconv.ParseUint(os.Getenv("LUA_COUNT"), 10, 64)
		count = max(count, 1)
	}
	var all strings.Builder
	for seed := first; seed < first+count; seed++ {
		all.WriteString(write(seed) + "\x01")
	}
	cmd := exec.Command(reference, "-e", `
		local sub = string.sub
		local cut = function(s) return type(s) == 'string' and sub(s, 1, 20) or s end
		local start = loadstring(io.read('*l'):gsub('\2', '\n'))
		local programs = io.read('*a'):gmatch('[^\1]+')
		debug.setmetatable('', nil)
		for program in programs do
			local env = {cut = cut, raw = function(s) io.write(s, ' ') end}
			for _, name in ipairs{'coroutine', 'error', 'ipairs', 'next', 'pcall', 'select', 'setmetatable', 'tostring', 'type'} do env[name] = _G[name] end
			setfenv(start, env)()
			local f, e = loadstring(program, '=s')
			local ok
			if f then ok, e = pcall(setfenv(f, env)) end
			env.show(ok, e)
			io.write('\1')
		end`)
	cmd.Stdin = strings.NewReader(strings.ReplaceAll(prelude, "\n", "\x02") + "\n" + all.String())
	output, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	want := strings.Split(string(output), "\x01")
	failed := 0
	for i := range count {
		seed := first + i
		if got := runRandom(write(seed)); got != want[i] {
			t.Errorf("seed %d\n got %s\nwant %s", seed, got, want[i])
			if count == 1 {
				t.Log(write(seed))
			}
			if failed++; failed == 5 {
				t.Fatal("and perhaps more")
			}
		}
	}
}

func runRandom(program string) string {
	m, out := machine()
	set := func(name string, f lua.GoFunction) {
		if err := m.SetStr(m.Globals(), name, m.Function(name, f)); err != nil {
			panic(err)
		}
	}
	set("cut", func(c *lua.Call) error {
		v := c.Arg(1)
		if v.Kind() == lua.KindString {
			v = lua.String(v.Str()[:min(len(v.Str()), 20)])
		}
		c.Push(v)
		return nil
	})
	set("raw", func(c *lua.Call) error {
		out.WriteString(c.Arg(1).Str() + " ")
		return nil
	})
	p, err := lua.Compile(prelude+"return function(source) local f, e = loadstring(source, '=s') local ok if f then ok, e = pcall(f) end show(ok, e) end", "=p", nil)
	if err != nil {
		panic(err)
	}
	start, err := m.Run(m.Load(p))
	if err == nil {
		_, err = m.Run(start[0], lua.String(program))
	}
	if err != nil {
		return "failed: " + err.Error()
	}
	return out.String()
}
