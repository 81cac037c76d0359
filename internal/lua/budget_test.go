package lua_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"hyperkv/internal/lua"
	"hyperkv/internal/lua/stdlib"
)

func compile(t testing.TB, source string) *lua.Program {
	t.Helper()
	p, err := lua.Compile(source, "=s", nil)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// Whatever a script does, it ends when the interrupt says so, and nothing catches that.
func TestInterruptEndsEverything(t *testing.T) {
	enough := errors.New("enough")
	f := func(source string) {
		t.Helper()
		m := lua.New()
		stdlib.Open(m)
		left := 20
		m.SetInterrupt(1000, func() error {
			if left--; left < 0 {
				return enough
			}
			return nil
		})
		if _, err := m.Run(m.Load(compile(t, source))); err != enough {
			t.Errorf("%s\nended with %v", source, err)
		}
		left = 20
		if v, err := m.Run(m.Load(compile(t, "return 1 + 1"))); err != nil || v[0].Num() != 2 {
			t.Errorf("%s\nleft a machine that gives %v, %v", source, v, err)
		}
	}
	f("while true do end")
	f("repeat until false")
	f("for i = 1, 1e300 do end")
	f("for i = 2, 1, 0 do end")
	f("local function f() return f() end f()")
	f("for k in function() return 1 end do end")
	f("for k in pairs({1}) do while true do end end")
	f("local t = {} for k in next, t do end for i = 1, 1e9 do t[1] = i end")
	f("while true do pcall(function() while true do end end) end")
	f("while true do pcall(error) end")
	f("while true do xpcall(function() while true do end end, function() while true do end end) end")
	f("local c = coroutine.wrap(function() while true do end end) while true do pcall(c) end")
	f("while true do coroutine.resume(coroutine.create(function() while true do end end)) end")
	f("local c = coroutine.wrap(function() while true do coroutine.yield() end end) while true do c() end")
	f("local t = setmetatable({}, {__index = function(t, k) return t[k + 1] end}) while true do pcall(function() return t[1] end) end")
	f("local t = setmetatable({}, {__lt = function() while true do end end}) return t < t")
	f("load(function() return 'x' end)")
	f("while true do loadstring('return 1') end")
	f("while true do string.rep('x', 1000) end")
	f("local function f() return pcall(f) end while true do f() end")
	f("table.sort({3, 2, 1}, function() while true do end end)")
	f("string.gsub('x', 'x', function() while true do end end)")
}

// What takes long counts as many steps, so the time between two interrupts does not grow with a script's data.
func TestInterruptCountsWork(t *testing.T) {
	const every = 1000
	enough := errors.New("enough")
	f := func(body string, roundsMax int) {
		t.Helper()
		m := lua.New()
		stdlib.Open(m)
		if _, err := m.Run(m.Load(compile(t, `s, same = string.rep('x', 2^20), string.rep('x', 2^20)
			comment, digits = '--' .. s, string.rep('0', 2^20) .. '1'
			t, list, rounds = {[s] = 1}, {}, 0 for i = 1, 7000 do list[i] = i end`))); err != nil {
			t.Fatal(err)
		}
		m.SetInterrupt(every, func() error { return enough })
		if _, err := m.Run(m.Load(compile(t, "while true do rounds = rounds + 1 "+body+" end"))); err != enough {
			t.Fatalf("%s\nended with %v", body, err)
		}
		if rounds := int(m.Globals().GetStr("rounds").Num()); rounds < 1 || rounds > roundsMax {
			t.Errorf("%s\nran %d times before the first interrupt, want at most %d", body, rounds, roundsMax)
		}
	}
	f("", every+1)
	f("pcall(error)", every)
	for _, body := range []string{
		"local v = t[same]", "t[same] = 1", "local v = s == same", "local v = s < same", "local v = s <= same", "local v = s .. 'x'",
		"rawget(t, same)", "rawset(t, same, 1)", "rawequal(s, same)", "next(t, same)", "local v = {[s] = 1}",
		"string.rep('x', 2^20)", "s:upper()", "s:reverse()", "s:find('y', 1, true)", "s:find('x*y')", "s:gsub('x', 'y')",
		"string.format('%s', s)", "table.concat({s, s})", "table.concat(list)", "table.sort(list)", "unpack(list)",
		"table.insert(list, 1, 0)", "table.maxn(list)", "loadstring(comment)", "s:byte(1, 7000)",
		"tonumber(digits)", "tonumber(digits, 16)", "local v = digits + 0", "local v = 0 + digits", "local v = -digits",
		"for i = digits, 0 do end", "pcall(math.abs, digits)",
	} {
		f(body, 10)
	}
}

// An interrupt may come at every single step, and nothing changes if it lets the script go on.
func TestInterruptAtEveryStep(t *testing.T) {
	program := compile(t, `
		local t, log = setmetatable({}, {__index = function(_, k) return k * 2 end}), {}
		for i = 1, 5 do
			local c = coroutine.wrap(function(...) for j = 1, 3 do coroutine.yield(i * j, ...) end end)
			log[#log + 1] = c(i) + t[i] + select(2, c(i))
			pcall(function() error(log) end)
		end
		for _, v in ipairs(log) do t.sum = (rawget(t, 'sum') or 0) + v end
		return t.sum`)
	steps := 0
	m := lua.New()
	m.SetInterrupt(1, func() error { steps++; return nil })
	want, err := m.Run(m.Load(program))
	if err != nil || want[0].Num() != 60 {
		t.Fatalf("the script gives %v, %v", want, err)
	}
	if steps < 30 {
		t.Fatalf("it took only %d steps", steps)
	}
	for stop := range steps {
		m, n, enough := lua.New(), 0, errors.New("enough")
		m.SetInterrupt(1, func() error {
			if n++; n > stop {
				return enough
			}
			return nil
		})
		if _, err := m.Run(m.Load(program)); err != enough {
			t.Fatalf("stopped at step %d it ended with %v", stop, err)
		}
		m.SetInterrupt(1, nil)
		if v, err := m.Run(m.Load(program)); err != nil || v[0].Num() != 60 {
			t.Fatalf("after a stop at step %d the machine gives %v, %v", stop, v, err)
		}
	}
}

// Between scripts nobody is interrupted, also after one was stopped.
func TestNoInterruptBetweenScripts(t *testing.T) {
	m := lua.New()
	m.SetMemoryLimit(1 << 20)
	enough := errors.New("enough")
	m.SetInterrupt(1, func() error { return enough })
	if _, err := m.Run(m.Load(compile(t, "while true do end"))); err != enough {
		t.Fatal(err)
	}
	for range 100 {
		table := m.NewTable(0, 0)
		for i := 1; i <= 2000; i++ {
			if err := m.SetInt(table, i, m.NewTable(1, 1).Value()); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// A script moves to another goroutine while it waits in an interrupt.
func TestInterruptMovesTheScript(t *testing.T) {
	m := lua.New()
	paused, resumed := make(chan struct{}), make(chan struct{})
	m.SetInterrupt(1000, func() error {
		paused <- struct{}{}
		<-resumed
		return nil
	})
	result := make(chan float64)
	go func() {
		v, err := m.Run(m.Load(compile(t, "local n = 0 for i = 1, 10000 do n = n + i end return n")))
		if err != nil {
			t.Error(err)
		}
		result <- v[0].Num()
	}()
	for pauses := 0; ; pauses++ {
		select {
		case <-paused:
			m.Globals().GetStr("print") // the machine is ours while it waits
			resumed <- struct{}{}
		case got := <-result:
			if got != 50005000 || pauses < 9 {
				t.Errorf("got %v after %d pauses", got, pauses)
			}
			return
		}
	}
}

// What grows without end meets the limit, which is an error that scripts can catch.
func TestMemoryIsBounded(t *testing.T) {
	const limit = 4 << 20
	f := func(source string) {
		t.Helper()
		m := lua.New()
		stdlib.Open(m)
		m.SetMemoryLimit(limit)
		steps := 0
		m.SetInterrupt(1e3, func() error {
			// No script below keeps less than 8 bytes for each step.
			if steps += 1e3; steps > limit/8 {
				return errors.New("it has gone on beyond the limit")
			}
			return nil
		})
		_, err := m.Run(m.Load(compile(t, source)))
		if err == nil || !strings.Contains(err.Error(), "not enough memory") {
			t.Errorf("%s\nended with %v", source, err)
		}
		v, err := m.Run(m.Load(compile(t, "collectgarbage() local kb = collectgarbage('count') t = {} for i = 1, 1000 do t[i] = i end return kb")))
		if err != nil {
			t.Errorf("%s\nleft a machine without memory: %v", source, err)
		} else if kb := v[0].Num(); kb > limit/1024/4 {
			t.Errorf("%s\nleft %v KB behind", source, kb)
		}
	}
	f("local t = {} for i = 1, 1e9 do t[i] = i end")
	f("local t = {} for i = 1, 1e9 do t[i .. 'x'] = i end")
	f("local t = {} for i = 1, 1e9 do t[i] = {} end")
	f("local t = {} for i = 1, 1e9 do t[i] = function() return t, i end end")
	f("local t = {} for i = 1, 1e9 do t[i] = coroutine.create(function() end) end")
	f("local function f(n) if n == 0 then coroutine.yield() end return 1 + f(n - 1) end local t = {} for i = 1, 1e9 do t[i] = coroutine.wrap(f) t[i](1000) end")
	f("local s = 'x' while true do s = s .. s end")
	f("local s = 'x' while true do s = s .. 'yyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyy' .. s end")
	f("local t = {} while true do t = {t} end")
	f("local t = {} while true do t = setmetatable({}, {__index = t}) end")
	f("string.rep('x', 1e9)")
	f("local t = {} for i = 1, 1e9 do t[i] = string.rep('x', 1000) end")
	f("local t = {} for i = 1, 1e9 do t[i] = string.sub(string.rep(i, 300), 2) end")
	f("local t = {} for i = 1, 7000 do t[i] = i end local function f(...) return f(unpack(t)) + select('#', ...) end f()")
	f("local s = 'x = {' .. string.rep('1,', 1e5) .. '}' local t = {} for i = 1, 1e9 do t[i] = assert(loadstring(s)) end")
}

// Garbage does not count, nor does what is referred to many times.
func TestGarbageIsNoMemory(t *testing.T) {
	f := func(source string) {
		t.Helper()
		m := lua.New()
		stdlib.Open(m)
		m.SetMemoryLimit(4 << 20)
		if _, err := m.Run(m.Load(compile(t, source))); err != nil {
			t.Errorf("%s\nended with %v", source, err)
		}
	}
	f("for i = 1, 1e5 do local t = {1, 2, 3, x = i} end")
	f("for i = 1, 3e4 do local s = string.rep('x', 1000) .. i end")
	f("for i = 1, 1e5 do local f = function() return i end end")
	f("for i = 1, 1e4 do coroutine.wrap(function() coroutine.yield() end)() end")
	f("local s, t = string.rep('x', 1e6), {} for i = 1, 1e4 do t[i] = s end")
	f("local s, t = {}, {} for i = 1, 1e3 do s[i] = i end for i = 1, 1e4 do t[i] = s end")
	f("local ok = pcall(string.rep, 'x', 1e9) assert(not ok) local t = {} for i = 1, 1e4 do t[i] = i end")
}

// A machine without a limit knows what it uses, more or less.
func TestMemoryIsMeasured(t *testing.T) {
	m := lua.New()
	run := func(source string) int {
		t.Helper()
		if _, err := m.Run(m.Load(compile(t, source))); err != nil {
			t.Fatal(err)
		}
		return m.Memory()
	}
	if n := run("for i = 1, 1e6 do local t = {i, i} end"); n > 40<<20 {
		t.Errorf("garbage counts as %d bytes", n)
	}
	if n := run("kept = {} for i = 1, 1e5 do kept[i] = {i, i} end collectgarbage()"); n < 8<<20 || n > 32<<20 {
		t.Errorf("10⁵ tables count as %d bytes", n)
	}
	if n := run("kept = nil collectgarbage()"); n > 1<<20 {
		t.Errorf("nothing counts as %d bytes", n)
	}
}

// Depth of any kind ends in an error.
func TestDepthIsBounded(t *testing.T) {
	f := func(source, want string) {
		t.Helper()
		m := lua.New()
		stdlib.Open(m)
		p, err := lua.Compile(source, "=s", nil)
		if err == nil {
			_, err = m.Run(m.Load(p))
		}
		if err == nil && want != "" || err != nil && (want == "" || !strings.Contains(err.Error(), want)) {
			t.Errorf("%.60s ended with %.200v, not with %q", source, err, want)
		}
	}
	many := func(format string, n int) string {
		before, after, _ := strings.Cut(format, "#")
		left, middle, _ := strings.Cut(after, "#")
		inner, right, _ := strings.Cut(middle, "#")
		right, end, _ := strings.Cut(right, "#")
		return before + strings.Repeat(left, n) + inner + strings.Repeat(right, n) + end
	}
	f("local function f() return 1 + f() end f()", "stack overflow")
	f("local function f() f() end f()", "stack overflow")
	f("local t = setmetatable({}, {__index = function(t, k) return t[k] end}) return t.x", "stack overflow")
	f("local t = {} setmetatable(t, {__index = t}) return t.x", "loop in gettable")
	f("local t = {} setmetatable(t, {__newindex = t}) t.x = 1", "loop in settable")
	f("local t = {} for i = 1, 1e5 do t = setmetatable({}, {__index = t}) end return t.x", "loop in gettable")
	f("local t = setmetatable({}, {__tostring = function(t) return tostring(t) end}) tostring(t)", "stack overflow")
	f("local t = setmetatable({}, {__add = function(a, b) return a + b end}) return t + 1", "stack overflow")
	f("local t = setmetatable({}, {__eq = function(a, b) return a == b end}) return t == setmetatable({}, getmetatable(t))", "stack overflow")
	f("local t = setmetatable({}, {}) getmetatable(t).__call = t t()", "attempt to call")
	f("local function f() return coroutine.wrap(f)() end f()", "stack overflow")
	f("local function f() coroutine.resume(coroutine.create(f)) end f()", "")
	f("local function f() table.sort({1, 2, 3}, f) end f()", "stack overflow")
	f("local t = {} for i = 1, 1e5 do t = {t} end", "")
	f(many("return #(#1#)#", 150), "")
	f(many("return #(#1#)#", 1e5), "too many syntax levels")
	f(many("#do #x = 1# end#", 1e5), "too many syntax levels")
	f(many("return #-(#1#)#", 1e5), "too many syntax levels")
	f(many("return #{#1#}#", 1e5), "too many syntax levels")
	f(many("return #function() return #1# end#", 1e5), "too many syntax levels")
	f(many("return 1#+1##", 1e4), "")
	f(many("return 1#+x##", 1e6), "too many syntax levels")
	f(many("return x#.x##", 1e6), "too many syntax levels")
	f(many("return x#()##", 1e6), "too many syntax levels")
	f(many("return ''#..''##", 150), "")
	f(many("return ''#..''##", 1e5), "too many syntax levels")
	f(many("if x then #elseif x then ###end", 1e4), "")
	f("local a "+many("#local a ##", 198), "")
	f("local a "+many("#local a ##", 200), "main function has more than 200 local variables")
	f("local a0"+numbered(", a%d", 100)+" return function() return a0"+numbered(" + a%d", 100)+" end", "function at line 1 has more than 60 upvalues")
	f("return f("+strings.Repeat("1,", 300)+"1)", "function or expression too complex")
	f("local t = {"+strings.Repeat("1,", 1e5)+"1} assert(#t == 100001)", "")
	f("local t = {}"+numbered(" t.a%d = 1", 3e4), "")
}

func numbered(format string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i+1)
	}
	return b.String()
}

// Machines share programs, and nothing else.
func TestMachinesShareAProgram(t *testing.T) {
	p := compile(t, `
		local t = {x = 1, y = 2}
		local function get(k) return t[k] or t.x end
		for i = 1, 200 do t.x = t.x + get('y'); global = (global or 0) + 1; t['k' .. i] = i end
		return t.x, global`)
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			m := lua.New()
			f := m.Load(p)
			for run := 1; run <= 20; run++ {
				v, err := m.Run(f)
				if err != nil || v[0].Num() != 401 || v[1].Num() != float64(200*run) {
					t.Errorf("run %d gives %v, %v", run, v, err)
				}
			}
		})
	}
	all.Wait()
}

// The manual forbids to add keys to a table while a loop goes through it. Where a script does
// it nevertheless, the loop sees what was there before, and ends.
func TestLoopThatAddsKeysEnds(t *testing.T) {
	m := lua.New()
	m.SetInterrupt(1e5, func() error { return errors.New("it does not end") })
	v, err := m.Run(m.Load(compile(t, `
		local t, n = {a = 1, b = 2, c = 3}, 0
		for k in pairs(t) do t[k .. k] = 0; n = n + 1 end
		local all = 0
		for k in pairs(t) do all = all + 1 end
		return n, all`)))
	if err != nil || v[0].Num() != 3 || v[1].Num() != 6 {
		t.Errorf("%v, %v", v, err)
	}
}
