package scripting_test

import (
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/internal/config"
	"hyperkv/internal/effect"
	"hyperkv/internal/testkit"
	"hyperkv/shard"
)

const scriptMemory = 2 << 20

func dialLimited(t *testing.T) testkit.Client {
	t.Helper()
	return serve(t, map[string]string{"script_memory_max": strconv.Itoa(scriptMemory), "worker_threads": "1"}).Dial(t)
}

// expectRefused sends a command that must fail, without the process allocating much more than the limit for it.
func expectRefused(t *testing.T, c testkit.Doer, want string, args ...string) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	got := testkit.Ask(t, c, args...)
	runtime.ReadMemStats(&after)
	if !strings.HasPrefix(got, "(error)") || !strings.Contains(got, want) {
		t.Errorf("%.150q: %.200s, want an error with %q", args, got, want)
	}
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 20*scriptMemory {
		t.Errorf("%.150q: %d MiB were allocated", args, allocated>>20)
	}
}

func TestReplyWithinMemoryLimit(t *testing.T) {
	c := dialLimited(t)
	const text = "local s, t = string.rep('x', 1e6), {} "
	for _, fill := range []string{
		"t[i] = s", "t[i] = {ok = s}", "t[i] = {err = s}", "t[i] = {big_number = s}", "t[i] = {{{s}}}",
		"t[i] = {verbatim_string = {format = 'txt', string = s}}", "t[i] = {map = {[s] = 1}}", "t[i] = {set = {[s] = true}}",
	} {
		expectRefused(t, c, "script_memory_max", "EVAL", text+"for i = 1, 200 do "+fill+" end return t", "0")
	}
	expectRefused(t, c, "script_memory_max", "EVAL", "local a, b = {}, {} for i = 1, 5000 do a[i], b[i] = i, a end return b", "0")
	testkit.Must(t, c, "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() "+text+"return {s, s, s} end)")
	expectRefused(t, c, "script_memory_max", "FCALL", "f", "0")

	// What fits is answered whole, and its errors count once.
	testkit.Must(t, c, "CONFIG", "RESETSTAT")
	v := testkit.Must(t, c, "EVAL", text+"return {{err = 'FIRST x'}, s, 7, {ok = s}, {err = 'LAST x'}}", "0")
	if len(v.Elems) != 5 || len(v.Elems[1].Text()) != 1e6 || len(v.Elems[3].Text()) != 1e6 {
		t.Errorf("%.200v", v)
	}
	if stats := testkit.Must(t, c, "INFO", "errorstats").Text(); !strings.Contains(stats, "FIRST:count=1\r") || !strings.Contains(stats, "LAST:count=1\r") {
		t.Error(stats)
	}
	if got := testkit.Must(t, c, "EVAL", "return ARGV[1]", "0", strings.Repeat("a", 2*scriptMemory)).Text(); len(got) != 2*scriptMemory {
		t.Errorf("%d bytes of an argument", len(got))
	}
}

func TestMessagesWithinMemoryLimit(t *testing.T) {
	c := dialLimited(t)
	const text = "local s, t = string.rep('x', 1e5), {} "
	expectRefused(t, c, "not enough memory", "EVAL", text+"for i = 1, 2000 do redis.call('publish', 'c', s) end", "0")
	testkit.Expect(t, c, "(integer) 0", "EVAL", text+"for i = 1, 9 do redis.call('publish', 'c', s) end return 0", "0")
}

func TestCompilingWithinMemoryLimit(t *testing.T) {
	c := dialLimited(t)
	for _, source := range []string{
		"local a = 0 " + strings.Repeat("a=a+1 ", 1e5),
		"local t = {" + strings.Repeat("1,", 3e5) + "}",
		"local a if a then " + strings.Repeat("elseif a then ", 5e4) + "end",
		strings.Repeat("do end ", 1e5),
		"local f " + strings.Repeat("f=function()end ", 4e4),
		"local a " + strings.Repeat("a=a.b.c.d.e ", 5e4),
	} {
		expectRefused(t, c, "script_memory_max", "EVAL", source, "0")
		expectRefused(t, c, "script_memory_max", "SCRIPT", "LOAD", source)
		expectRefused(t, c, "script_memory_max", "FUNCTION", "LOAD", "#!lua name=l\n"+source)
		expectRefused(t, c, "not enough memory", "EVAL", "assert(loadstring(ARGV[1]))", "0", source)
	}
	// The source of a library runs within the limit too, also with what only its functions have.
	expectRefused(t, c, "not enough memory", "FUNCTION", "LOAD", "#!lua name=l\nlocal s = ('x'):rep(1e8)")
	expectRefused(t, c, "not enough memory", "FUNCTION", "LOAD",
		"#!lua name=l\nfor i = 1, 1000 do local s = ('x'):rep(1e5) redis.register_function('f' .. i, function() return s end) end")
	expectRefused(t, c, "not enough memory", "FUNCTION", "LOAD",
		"#!lua name=l\nfor i = 1, 1000 do redis.register_function{function_name = 'f' .. i, callback = function() end, description = ('x'):rep(1e5)} end")
	// The constants of loaded chunks count.
	expectRefused(t, c, "not enough memory", "EVAL",
		"local s, t = 'return [[' .. ('x'):rep(5e4), {} for i = 1, 2000 do t[i] = assert(loadstring(s .. i .. ']]', '=s')) end", "0")

	fits := "local a = 0 " + strings.Repeat("a=a+1 ", 1000) + "return a --" + strings.Repeat("x", 5e5)
	testkit.Expect(t, c, "(integer) 1000", "EVAL", fits, "0")
	testkit.Expect(t, c, "(integer) 1000", "EVAL", "return loadstring(ARGV[1])()", "0", fits)
}

// A library that is stored loads whatever the limit is now.
func TestStoredLibraryIgnoresMemoryLimit(t *testing.T) {
	s := serve(t, map[string]string{"script_memory_max": strconv.Itoa(scriptMemory)})
	source := "#!lua name=l\nlocal a = 0 " + strings.Repeat("a=a+1 ", 1e4) + "redis.register_function('f', function() return a end)"
	if err := s.Engine.Scripting().AddLibrary([]byte(source)); err != nil {
		t.Fatal(err)
	}
	testkit.Expect(t, s.Dial(t), "(integer) 10000", "FCALL", "f", "0")
}

func TestFunctionStatsNamesAFunctionBeforeTheServerIsBusy(t *testing.T) {
	s := serve(t, map[string]string{"busy_reply_threshold": "3600000"})
	caller, observer := s.Dial(t), s.Dial(t)
	testkit.Must(t, caller, "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('spin', function() while true do end end)")
	if err := caller.Send("FCALL", "spin", "0"); err != nil {
		t.Fatal(err)
	}
	testkit.AwaitReply(t, observer, `"spin"`, "FUNCTION", "STATS")
	kill(t, caller, observer, "FUNCTION")
	if stats := testkit.Ask(t, observer, "FUNCTION", "STATS"); strings.Contains(stats, "spin") {
		t.Errorf("after FUNCTION KILL: %s", stats)
	}
}

// kill ends what a client has sent, as soon as there is something to kill, and returns the client's reply.
func kill(t *testing.T, victim, killer testkit.Client, family string) string {
	t.Helper()
	testkit.KillScript(t, killer, family)
	v, err := victim.Receive(testkit.Patience)
	if err != nil {
		t.Fatal(err)
	}
	return v.String()
}

// A script that never ends once it runs is killed, but before it has come to its first line.
func TestKillWhileCompiling(t *testing.T) {
	testkit.Slow(t)
	s := serve(t, map[string]string{"worker_threads": "1", "busy-reply-threshold": "1"})
	victim, killer := s.Dial(t), s.Dial(t)
	const killed = "(error) ERR Script killed by user with SCRIPT KILL..."
	round := 0
	// Whether the killer comes in time is up to the scheduler. Without pauses in the compiler it never does.
	testkit.Eventually(t, "a kill while compiling", func() bool {
		round++
		source := fmt.Sprintf("local a = %d while true do end %s", round, strings.Repeat("a=a+1 ", 1e5))
		if err := victim.Send("EVAL", source, "0"); err != nil {
			t.Fatal(err)
		}
		return kill(t, victim, killer, "SCRIPT") == killed // a script that runs says where it was
	})
}

// A machine runs the source of a library before it calls one of its functions for the first time.
func TestKillWhileLibraryLoads(t *testing.T) {
	testkit.Slow(t)
	s := serve(t, map[string]string{"worker_threads": "1", "busy-reply-threshold": "1"})
	victim, killer := s.Dial(t), s.Dial(t)
	const source = "#!lua name=l\nfor i = 1, 1e7 do end redis.register_function('f', function() while true do end end)"
	if err := s.Engine.Scripting().AddLibrary([]byte(source)); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "a kill while the library loads", func() bool { // each kill costs the machine
		if err := victim.Send("FCALL", "f", "0"); err != nil {
			t.Fatal(err)
		}
		return kill(t, victim, killer, "FUNCTION") == "(error) ERR Script killed by user with SCRIPT KILL..."
	})
}

func TestErrorKindsAreBounded(t *testing.T) {
	c := serve(t, map[string]string{"worker_threads": "2"}).Dial(t)
	stats := func() string { return testkit.Must(t, c, "INFO", "errorstats").Text() }
	for _, word := range []string{strings.Repeat("X", 65), "A\nB", "\xff", "A\x01"} {
		testkit.Ask(t, c, "EVAL", "return {err = ARGV[1] .. ' x'}", "0", word)
	}
	if got := stats(); got != "# Errorstats\r\nerrorstat_ERR:count=4\r\n" {
		t.Errorf("%q", got)
	}
	for i := range 100 {
		for j, script := range []string{"return redis.error_reply(ARGV[1])", "error({err = ARGV[1]})", "return {{err = ARGV[1]}}"} {
			testkit.Ask(t, c, "EVAL", script, "0", fmt.Sprintf("ORDER%d-%d is unknown", i, j))
		}
	}
	testkit.Ask(t, c, "EVALSHA", strings.Repeat("f", 40), "0")
	testkit.Ask(t, c, "EVAL", "return {err = 'ORDER0-0 again'}", "0")
	got := stats()
	for _, want := range []string{"errorstat_ERR:count=177\r", "errorstat_NOSCRIPT:count=1\r", "errorstat_ORDER0-0:count=2\r"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in %q", want, got)
		}
	}
	if n := strings.Count(got, "errorstat_"); n != 129 {
		t.Errorf("%d kinds", n)
	}
	testkit.Must(t, c, "CONFIG", "RESETSTAT")
	testkit.Ask(t, c, "EVAL", "return {err = 'NEW x'}", "0")
	if got := stats(); !strings.Contains(got, "errorstat_NEW:count=1") {
		t.Errorf("after CONFIG RESETSTAT: %q", got)
	}
}

// Scripts cannot have all of max_memory, and keys are not evicted for them.
func TestCachedScriptsAreBounded(t *testing.T) {
	s := serve(t, map[string]string{"maxmemory": "32mb", "maxmemory-policy": "allkeys-lru"})
	c := s.Dial(t)
	testkit.Must(t, c, "SET", "k", "v")
	source := func(i int) string { return fmt.Sprintf("return %d --%s", i, strings.Repeat("x", 500_000)) }
	for i := range 80 {
		testkit.Expect(t, c, fmt.Sprint("(integer) ", i), "EVAL", source(i), "0")
	}
	if stats := s.Engine.Scripting().ScriptStats(); stats.Scripts != 16 {
		t.Errorf("%+v", stats)
	}
	for i := range 16 {
		testkit.Must(t, c, "SCRIPT", "LOAD", source(100+i))
	}
	if got := testkit.Ask(t, c, "SCRIPT", "LOAD", source(200)); !strings.HasPrefix(got, "(error) OOM") {
		t.Error(got)
	}
	testkit.Must(t, c, "SCRIPT", "LOAD", source(100)) // which is there
	testkit.Must(t, c, "SET", "other", "v")
	testkit.Expect(t, c, `"v"`, "GET", "k")
	testkit.Must(t, c, "SCRIPT", "FLUSH")
	testkit.Must(t, c, "SCRIPT", "LOAD", source(200))
}

// repeatsAt starts a server for which so many bytes beyond the dataset are repetition.
func repeatsAt(t *testing.T, bytes int) testkit.Doer {
	t.Helper()
	cfg, err := config.FromMap(map[string]string{"script_memory_max": strconv.Itoa(scriptMemory), "worker_threads": "1"})
	if err != nil {
		t.Fatal(err)
	}
	e, err := engine.New(engine.Options{Config: cfg, Families: embedded.Families(), Effects: func([]*shard.Shard, []effect.Effect) {}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Close)
	e.Shards.RepeatedBytesMax = bytes
	c, err := e.NewClient()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// What a script writes is kept for the AOF until the script is over.
func TestRecordOfScriptIsBounded(t *testing.T) {
	c := repeatsAt(t, 1<<20)
	const text = "local s = string.rep('x', 1e5) "
	expectRefused(t, c, "not enough memory", "EVAL", text+"for i = 1, 2000 do redis.call('set', 'k', s) end", "0")
	testkit.Expect(t, c, "(integer) 100", "EVAL", text+"for i = 1, 100 do redis.call('set', i, s) end return 100", "0")
}

// The replies of a transaction leave as one, so those of its scripts are bounded together.
func TestRepliesOfScriptsInTransaction(t *testing.T) {
	c := repeatsAt(t, 1<<20)
	testkit.Must(t, c, "MULTI")
	for range 20 {
		testkit.Must(t, c, "EVAL", "redis.call('incr', 'n') return string.rep('x', 1e6)", "0")
	}
	replies := testkit.Must(t, c, "EXEC").Elems
	if len(replies[0].Text()) != 1e6 || replies[19].Err() == nil {
		t.Errorf("%.50v ... %.50v", replies[0], replies[19])
	}
	testkit.Expect(t, c, `"20"`, "GET", "n")
}
