package scripting_test

import (
	"strconv"
	"strings"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
)

func serve(t *testing.T, settings map[string]string) *familykit.Server {
	t.Helper()
	return familykit.Serve(t, settings, embedded.Families()...)
}

// Whatever a script is in the middle of, SCRIPT KILL ends it, and no pcall keeps it alive.
func TestKill(t *testing.T) {
	target := serve(t, map[string]string{"worker_threads": "2"})
	victim, killer := target.Dial(t), target.Dial(t)
	const list = "local t = {} for i = 1, 1e5 do t[i] = i end "
	for _, source := range []string{
		"while true do end",
		"while true do pcall(function() while true do end end) end",
		"while true do xpcall(function() while true do end end, function() while true do end end) end",
		"coroutine.wrap(function() while true do end end)()",
		"local function f() return f() end f()",
		"while true do redis.call('ping') end",
		"while true do redis.pcall('nope') end",
		"while true do redis.sha1hex('x') end",
		"while true do tostring(1.5) end",
		"string.find(string.rep('a', 1e6), string.rep('a?', 1e4) .. 'b')",
		"string.gsub(string.rep('a', 1e6), '.-b', '')",
		"while true do string.rep('x', 1e6) end",
		"while true do string.format('%d', 1) end",
		"setmetatable({}, {__index = function() while true do end end}).x()",
		list + "while true do table.sort(t, function(a, b) return a > b end) table.sort(t) end",
		list + "while true do table.concat(t) end",
		list + "while true do table.insert(t, 1, 1) table.remove(t, 1) end",
		list + "while true do cjson.decode(cjson.encode(t)) end",
		list + "while true do cmsgpack.unpack(cmsgpack.pack(t)) end",
		list + "while true do struct.pack('s', table.concat(t)) end",
		list + "while true do unpack(t, 1, 5000) end",
		"local t = {} t[1], t[2] = t, t return t", // what it returns never ends
	} {
		if err := victim.Send("EVAL", source, "0"); err != nil {
			t.Fatal(err)
		}
		testkit.KillScript(t, killer, "SCRIPT")
		v, err := victim.Receive(testkit.Patience)
		if err != nil || v.Err() == nil || !strings.HasPrefix(v.Err().Error(), "ERR Script killed by user with SCRIPT KILL...") {
			t.Errorf("%s: %v, %v", source, v, err)
		}
	}
	testkit.Expect(t, victim, "(integer) 1", "EVAL", "return 1", "0")
}

// Scripts that want too much get an error, and the server goes on.
func TestBounds(t *testing.T) {
	target := serve(t, map[string]string{"script_memory_max": strconv.Itoa(8 << 20)})
	c := target.Dial(t)
	for source, want := range map[string]string{
		"local t = {} for i = 1, 1e9 do t[i] = i end":                                         "not enough memory",
		"local s = 'x' while true do s = s .. s end":                                          "not enough memory",
		"return #string.rep('x', 1e10)":                                                       "",
		"local t = {} for i = 1, 1e5 do t[i] = string.rep('x', 1e4) end":                      "not enough memory",
		"local function f() return 1 + f() end return f()":                                    "stack overflow",
		"local t = setmetatable({}, {__index = function(t, k) return t[k] end}) return t.x":   "stack overflow",
		"local f f = function() return coroutine.wrap(f)() end return f()":                    "stack overflow",
		"return cjson.decode(string.rep('[', 1e6))":                                           "nested",
		"local t = {} for i = 1, 5000 do t = {t} end return cjson.encode(t)":                  "nesting",
		"local t = {} for i = 1, 10 do t[i] = redis.call('echo', string.rep('x', 1e6)) end":   "not enough memory",
		"local c = {} for i = 1, 1e6 do c[i] = coroutine.create(print or function() end) end": "",
		"local t = {} t[1], t[2] = t, t return t":                                             "too long",
	} {
		v, err := c.Do("EVAL", source, "0")
		if err != nil || v.Err() == nil || !strings.Contains(v.Err().Error(), want) {
			t.Errorf("%s: %.200v, %v", source, v, err)
		}
	}
	testkit.Expect(t, c, "(integer) 1", "EVAL", "return 1", "0")
}

// What a script has tried to change is for the next as it was, even after it was ended in the middle.
func TestNothingStays(t *testing.T) {
	c := serve(t, map[string]string{"worker_threads": "1"}).Dial(t)
	for _, source := range []string{
		"x = 1", "_G.x = 1", "rawset(_G, 'x', 1)", "setmetatable(_G, nil)", "getmetatable(_G).__index = nil", "redis.call = nil",
		"string.rep = nil", "getmetatable('').__index = nil", "getmetatable('').__add = function() return 1 end",
		"setfenv(1, {})", "setfenv(0, {}) KEYS = 1", "getfenv(redis.call).x = 1", "KEYS.x = 1 setmetatable(KEYS, {__index = function() return 1 end})",
		"math.randomseed(1)", "redis.setresp(3)", "table.insert(ARGV, 'more')", "redis.call('select', 5)", "coroutine.wrap(function() setfenv(0, {}) end)()",
		"cjson.encode_keep_buffer(true)", "cjson.encode_sparse_array(true)", "error({err = 'x'})",
	} {
		if _, err := c.Do("EVAL", source, "0"); err != nil {
			t.Fatal(err)
		}
		const clean = `
			if pcall(function() return x end) or pcall(function() return ('x') + 1 end) then return 'a global stays' end
			if #KEYS ~= 1 or #ARGV ~= 1 or KEYS.x or getmetatable(KEYS) then return 'arguments stay' end
			if ('ab'):rep(2) ~= 'abab' or type(redis.call) ~= 'function' then return 'a library has changed' end
			if type(redis.call('hgetall', 'none')) ~= 'table' or redis.call('hgetall', 'none').map then return 'RESP3 stays' end
			return redis.call('get', KEYS[1])`
		testkit.Must(t, c, "SET", "k", "v")
		if got := testkit.Ask(t, c, "EVAL", clean, "1", "k", "a"); got != `"v"` {
			t.Errorf("after %s: %s", source, got)
		}
	}
	const furnished = "local before = pcall(function() return x end) setfenv(1, {x = 1, pcall = pcall}) return before"
	for range 2 {
		testkit.Expect(t, c, "(nil)", "EVAL", furnished, "0")
	}
	first := testkit.Ask(t, c, "EVAL", "math.randomseed(1) return tostring(math.random())", "0")
	const chance = "return tostring(math.random())"
	one := testkit.Ask(t, c, "EVAL", chance, "0")
	if another := testkit.Ask(t, c, "EVAL", chance, "0"); another == one {
		t.Errorf("chance repeats itself: %s", one)
	}
	if again := testkit.Ask(t, c, "EVAL", "math.randomseed(1) return tostring(math.random())", "0"); again != first {
		t.Errorf("a seed gives %s, then %s", first, again)
	}
}

// EVAL's scripts go when there are too many, the longest unused first; those of SCRIPT LOAD stay.
func TestEviction(t *testing.T) {
	c := serve(t, map[string]string{"worker_threads": "1"}).Dial(t)
	loaded := testkit.Must(t, c, "SCRIPT", "LOAD", "return 'loaded'").Text()
	sha := func(source string) string {
		testkit.Must(t, c, "EVAL", source, "0")
		return testkit.Must(t, c, "EVAL", "return redis.sha1hex(ARGV[1])", "0", source).Text()
	}
	unused, used := sha("return 'unused'"), sha("return 'used'")
	for i := range 600 {
		testkit.Must(t, c, "EVAL", "return "+strconv.Itoa(i), "0")
		testkit.Must(t, c, "EVALSHA", used, "0")
	}
	testkit.Expect(t, c, "1) (integer) 1\n2) (integer) 0\n3) (integer) 1", "SCRIPT", "EXISTS", loaded, unused, used)
	info := testkit.Must(t, c, "INFO", "everything").Text()
	for _, want := range []string{"number_of_cached_scripts:501\r\n", "evicted_scripts:103\r\n"} {
		if !strings.Contains(info, want) {
			t.Errorf("INFO lacks %q", want)
		}
	}
}
