package lua_test

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os/exec"
	"strings"
	"testing"

	"hyperkv/internal/lua"
	"hyperkv/internal/testkit"
)

// A table agrees with a Go map after every change, whatever the keys are.
func TestTableAgainstMap(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		m := lua.New()
		table, model := m.NewTable(r.IntN(5), r.IntN(5)), map[any]float64{}
		key := func() (lua.Value, any) {
			n := r.IntN(1 + r.IntN(60))
			switch r.IntN(8) {
			case 0:
				return lua.String(fmt.Sprint("k", n)), fmt.Sprint("k", n)
			case 1:
				s := strings.Repeat("long ", 10) + fmt.Sprint(n)
				return lua.String(s), s
			case 2:
				return lua.Number(float64(n) + 0.5), float64(n) + 0.5
			case 3:
				return lua.Bool(n%2 == 0), n%2 == 0
			case 4:
				return lua.Number(float64(-n)), float64(-n) + 0
			}
			return lua.Number(float64(n)), float64(n)
		}
		for i := 1; i <= 300; i++ {
			k, name := key()
			if r.IntN(4) == 0 {
				if err := m.Set(table, k, lua.Nil); err != nil {
					t.Fatal(err)
				}
				delete(model, name)
			} else {
				if err := m.Set(table, k, lua.Number(float64(i))); err != nil {
					t.Fatal(err)
				}
				model[name] = float64(i)
			}
			k, name = key()
			if want, ok := model[name]; ok != !table.Get(k).IsNil() || ok && table.Get(k).Num() != want {
				t.Fatalf("seed %d, change %d: %v is %v, not %v", seed, i, name, table.Get(k), want)
			}
			if n := table.Len(); n > 0 && table.GetInt(n).IsNil() || !table.GetInt(n+1).IsNil() {
				t.Fatalf("seed %d, change %d: %d is no border", seed, i, n)
			}
		}
		seen := 0
		for k := lua.Nil; ; seen++ {
			next, value, ok, err := table.Next(k)
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			if !ok {
				break
			}
			if !lua.Equal(table.Get(next), value) {
				t.Fatalf("seed %d: Next gives %v for %v, Get %v", seed, value, next, table.Get(next))
			}
			if err := m.Set(table, next, lua.Nil); err != nil { // as loops may
				t.Fatal(err)
			}
			k = next
		}
		if seen != len(model) {
			t.Fatalf("seed %d: Next found %d entries of %d", seed, seen, len(model))
		}
	}
}

// Where a table has holes, # finds the same border as in C. When its hash part has lost
// keys, that also depends on how C hashes, so these tables lose none or have no hash part
// of their own.
func TestBorders(t *testing.T) {
	reference := testkit.Program(t, "lua5.1")
	var b strings.Builder
	r := rand.New(rand.NewPCG(1, 1))
	for i := range 1000 {
		shrinks := i % 2
		var items []string
		for range r.IntN(1 + r.IntN(40)) {
			items = append(items, []string{"1", "1", "1", "nil", "x = 1"}[r.IntN(5-shrinks)])
		}
		fmt.Fprintf(&b, "do local t, s = {%s}, '' s = s .. #t ", strings.Join(items, ", "))
		for range r.IntN(20) {
			switch n := r.IntN(3); {
			case n == 0:
				fmt.Fprintf(&b, "t[#t + 1] = 1 ")
			case n == 1 && shrinks == 0:
				fmt.Fprintf(&b, "t[%d] = 1 ", 1+r.IntN(30))
			case shrinks == 0:
				fmt.Fprintf(&b, "t.k%d = 1 ", r.IntN(10))
			default:
				fmt.Fprintf(&b, "if #t > 0 then t[#t] = nil end ")
			}
			fmt.Fprintf(&b, "s = s .. ' ' .. #t ")
		}
		fmt.Fprintf(&b, "print(s) end\n")
	}
	cmd := exec.Command(reference, "-")
	cmd.Stdin = strings.NewReader(b.String())
	want, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	compare(t, run(b.String()), string(want))
}

func TestValues(t *testing.T) {
	m := lua.New()
	f := func(v lua.Value, kind lua.Kind, name, text string, truth bool) {
		t.Helper()
		s, ok := v.ToString()
		if v.Kind() != kind || v.TypeName() != name || v.Truth() != truth || ok != (text != "-") || ok && s != text {
			t.Errorf("%s with kind %d, %s, %q, %v", name, v.Kind(), v.TypeName(), s, v.Truth())
		}
		if v.Kind() != lua.KindNumber && !lua.Equal(v, v) {
			t.Errorf("%s %s is not itself", name, text)
		}
	}
	f(lua.Nil, lua.KindNil, "nil", "-", false)
	f(lua.Bool(false), lua.KindBool, "boolean", "-", false)
	f(lua.Bool(true), lua.KindBool, "boolean", "-", true)
	f(lua.Number(0), lua.KindNumber, "number", "0", true)
	f(lua.Number(-1.5e300), lua.KindNumber, "number", "-1.5e+300", true)
	f(lua.String(""), lua.KindString, "string", "", true)
	f(lua.String("x"), lua.KindString, "string", "x", true)
	f(lua.Bytes([]byte(strings.Repeat("x", 1000))), lua.KindString, "string", strings.Repeat("x", 1000), true)
	f(m.NewTable(0, 0).Value(), lua.KindTable, "table", "-", true)
	f(m.Function("f", nil), lua.KindFunction, "function", "-", true)
	f(lua.Null, lua.KindUserdata, "userdata", "-", true)
	// NaNs come from outside with any bits, and none of them is another type.
	for low := range uint64(16) {
		f(lua.Number(math.Float64frombits(^low)), lua.KindNumber, "number", "-nan", true)
		f(lua.Number(math.Float64frombits(0x7ff0<<48+1+low)), lua.KindNumber, "number", "nan", true)
		if v := lua.Number(math.Float64frombits(low)); v.Kind() != lua.KindNumber || v.Table() != nil {
			t.Errorf("the smallest numbers are of kind %d", v.Kind())
		}
	}
}

func TestReadOnlyTables(t *testing.T) {
	m, out := machine()
	table := m.NewTable(3, 0)
	for i := 1; i <= 3; i++ {
		if err := m.SetInt(table, i, lua.Number(float64(i))); err != nil {
			t.Fatal(err)
		}
	}
	if err := m.SetStr(table, "x", lua.Number(5)); err != nil {
		t.Fatal(err)
	}
	table.SetReadOnly(true)
	if err := m.SetStr(m.Globals(), "t", table.Value()); err != nil {
		t.Fatal(err)
	}
	source := `
		local function try(f, ...) print(select(2, pcall(f, ...))) end
		for i = 1, 2 do try(function() t.x = 6 end) end
		try(function() t.y = 6 end) try(function() t[1] = 6 end) try(function() t[4] = 6 end)
		try(function() local k = 1 t[k] = nil end) try(function() t[true] = 6 end)
		try(rawset, t, 'x', 1) try(setmetatable, t, {})
		print(t.x, t.y, t[1], #t)`
	if _, err := m.Run(m.Load(compile(t, source))); err != nil {
		t.Fatal(err)
	}
	const text = "Attempt to modify a readonly table\n"
	compare(t, out.String(), "s:3: "+text+"s:3: "+text+"s:4: "+text+"s:4: "+text+"s:4: "+text+"s:5: "+text+"s:5: "+text+text+text+"5\tnil\t1\t3\n")
}

// Errors of libraries reach the script as they are, and those of scripts the caller.
func TestErrorsCrossTheBorder(t *testing.T) {
	m := lua.New()
	fail := m.Function("fail", func(c *lua.Call) error {
		switch c.Arg(1).Str() {
		case "plain":
			return errors.New("plain")
		case "placed":
			return c.Errorf("placed %d", 1)
		}
		v, err := c.CallOne(c.Arg(2), c.Arg(1))
		c.Push(v)
		return err
	})
	if err := m.SetStr(m.Globals(), "fail", fail); err != nil {
		t.Fatal(err)
	}
	f := func(source, want string, line int) {
		t.Helper()
		_, err := m.Run(m.Load(compile(t, source)))
		thrown := &lua.Error{}
		if !errors.As(err, &thrown) || thrown.Error() != want || thrown.Source != "s" || thrown.Line != line {
			t.Errorf("%s\nfailed with %#v", source, err)
		}
	}
	f("\nfail('plain')", "plain", 2)
	f("\n\nfail('placed')", "s:3: placed 1", 3)
	f("fail('x', function(v)\nerror(v) end)", "s:2: x", 2)
	f("\nerror({})", "(error object is a table value)", 2)
	f("local ok, e = pcall(fail, 'plain')\nerror(e, 0)", "plain", 2)
}

// A script that ran before allocates nothing when it runs again.
func TestRunAllocatesNothing(t *testing.T) {
	m := lua.New()
	redis, keys := m.NewTable(0, 1), m.NewTable(1, 0)
	reply := lua.String("value")
	for _, err := range []error{
		m.SetStr(redis, "call", m.Function("call", func(c *lua.Call) error { c.Push(reply); return nil })),
		m.SetInt(keys, 1, lua.String("key")),
		m.SetStr(m.Globals(), "redis", redis.Value()),
		m.SetStr(m.Globals(), "KEYS", keys.Value()),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	f := m.Load(compile(t, "local n = 0 for i, k in ipairs(KEYS) do n = n + #k end return redis.call('GET', KEYS[1])"))
	if n := testing.AllocsPerRun(100, func() {
		if v, err := m.Run(f); err != nil || v[0].Str() != "value" {
			t.Fatalf("%v, %v", v, err)
		}
	}); n != 0 {
		t.Errorf("it allocates %v times", n)
	}
}

// Whatever the source is, it is refused or it runs, and ends.
func FuzzRun(f *testing.F) {
	for seed := range uint64(20) {
		f.Add(write(seed))
	}
	f.Add("for k, v in pairs({1, 2, x = 3}) do local f = function(...) return k, ... end f(v) end")
	f.Add("local t = setmetatable({}, {__index = function(t, k) return k end}) return t.x .. [[y]], 0x1p4, '\\65'")
	f.Add("repeat local x = ... until x or (not x and 1) goto = 1 return -x ^ 2 % #'a'")
	enough := errors.New("enough")
	f.Fuzz(func(t *testing.T, source string) {
		p, err := lua.Compile(source, "=s", nil)
		if err != nil {
			if thrown := (*lua.Error)(nil); !errors.As(err, &thrown) || !strings.HasPrefix(err.Error(), "s:") {
				t.Fatalf("refused with %v", err)
			}
			return
		}
		m, _ := machine()
		m.SetMemoryLimit(1 << 20)
		pauses := 0
		m.SetInterrupt(1000, func() error {
			if pauses++; pauses > 10 {
				return enough
			}
			return nil
		})
		if _, err := m.Run(m.Load(p)); pauses > 10 && err != enough {
			t.Fatalf("ended with %v after it was stopped", err)
		}
	})
}
