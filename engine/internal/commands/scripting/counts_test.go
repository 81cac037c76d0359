package scripting_test

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// Errors inside scripts are counted as in Redis: once, by the command that has met them, or by the script
// if it has made them itself.
func TestErrorsAreCountedOnce(t *testing.T) {
	judge, ours := testkit.Redis(t).Dial(t), serve(t, map[string]string{"worker_threads": "2"}).Dial(t)
	counted := regexp.MustCompile(`(?m)^(errorstat_\w+:count=\d+|total_error_replies:\d+|cmdstat_\w+:calls=\d+|(rejected|failed)_calls=\d+)`)
	count := func(c testkit.Client, args ...string) string {
		testkit.Must(t, c, "CONFIG", "RESETSTAT")
		if _, err := c.Do(args...); err != nil {
			t.Fatal(err)
		}
		var lines []string
		for _, section := range []string{"errorstats", "stats", "commandstats"} {
			for line := range strings.SplitSeq(testkit.Must(t, c, "INFO", section).Text(), "\r\n") {
				if strings.HasPrefix(line, "cmdstat_config") || strings.HasPrefix(line, "cmdstat_info") {
					continue
				}
				if found := counted.FindAllString(strings.ReplaceAll(line, ",", "\n"), -1); found != nil {
					lines = append(lines, strings.Join(found, " "))
				}
			}
		}
		slices.Sort(lines)
		return strings.Join(lines, "\n")
	}
	both := func(args ...string) {
		t.Helper()
		if got, want := count(ours, args...), count(judge, args...); got != want {
			t.Errorf("%q counts\n%s\nwant\n%s", args, got, want)
		}
	}
	for _, c := range []testkit.Client{judge, ours} {
		testkit.Must(t, c, "FLUSHALL")
		testkit.Must(t, c, "SET", "text", "x")
	}
	scripts := []string{
		"return redis.call('select', 99)",
		"return redis.pcall('select', 99)",
		"redis.pcall('select', 99) return 1",
		"return redis.call('incr', KEYS[1])",
		"return redis.pcall('incr', KEYS[1])",
		"redis.pcall('incr', KEYS[1]) return 1",
		"return redis.call('nope')",
		"redis.pcall('nope') return 1",
		"return redis.call('get')",
		"redis.pcall('get') return 1",
		"redis.pcall('multi') return 1",
		"redis.pcall('set', KEYS[1], 'x') return 1",
		"return redis.call('set', KEYS[1], 'x')",
		"return redis.error_reply('MY x')",
		"return {err='MY y'}",
		"return {1, {err='MY y'}, {err='MY z'}}",
		"return {1, redis.pcall('incr', KEYS[1])}",
		"error('x')",
		"error({err='MY z'})",
		"local ok, e = pcall(redis.call, 'incr', KEYS[1]) return redis.error_reply(e)",
		"local e = redis.pcall('incr', KEYS[1]) error(e)",
		"return 1 +",
	}
	for _, source := range scripts {
		both("EVAL", source, "1", "text")
		both("EVAL_RO", source, "1", "text")
	}
	both("EVALSHA", "0", "0")
	both("FCALL", "nope", "0")
	for _, c := range []testkit.Client{judge, ours} {
		testkit.Must(t, c, "CONFIG", "SET", "maxmemory", "1")
	}
	for _, source := range scripts {
		both("EVAL", source, "1", "text")
	}
	both("EVAL", "#!lua\nreturn 1", "0")
}

// Time stands still inside a script and inside EXEC, so that what they reckon with it is true of all that
// they do.
func TestTimeStandsStill(t *testing.T) {
	c := serve(t, map[string]string{"worker_threads": "2", "enable_debug_command": "yes"}).Dial(t)
	const twice = `
		local before = redis.call('time')
		for i = 1, 1e5 do end
		local after = redis.call('time')
		return {before[1] .. '.' .. before[2], after[1] .. '.' .. after[2]}`
	seen := map[string]bool{}
	same := func(times ...string) {
		t.Helper()
		for _, at := range times {
			if at != times[0] {
				t.Errorf("time goes on: %q", times)
			}
		}
		if seen[times[0]] {
			t.Errorf("%s comes again", times[0])
		}
		seen[times[0]] = true
	}
	for range 3 {
		v := testkit.Must(t, c, "EVAL", twice, "0")
		same(v.Elems[0].Text(), v.Elems[1].Text())
	}
	for _, pause := range []string{"PING", "EVAL"} {
		testkit.Must(t, c, "MULTI")
		testkit.Must(t, c, "TIME")
		if pause == "EVAL" {
			testkit.Must(t, c, "EVAL", twice, "0")
		} else {
			testkit.Must(t, c, "DEBUG", "SLEEP", "0.001")
		}
		testkit.Must(t, c, "TIME")
		v := testkit.Must(t, c, "EXEC")
		first, last := v.Elems[0].Elems, v.Elems[2].Elems
		times := []string{first[0].Text() + "." + first[1].Text(), last[0].Text() + "." + last[1].Text()}
		if pause == "EVAL" {
			times = append(times, v.Elems[1].Elems[0].Text(), v.Elems[1].Elems[1].Text())
		}
		same(times...)
	}
}

// The sources that a server keeps count towards the limit of memory, and no more when they are gone.
func TestSourcesAreMemory(t *testing.T) {
	c := serve(t, map[string]string{"worker_threads": "2", "max_memory": "1mb"}).Dial(t)
	full := func(want bool) {
		t.Helper()
		v, err := c.Do("SET", "k", "v")
		if err != nil || (v.Err() != nil) != want {
			t.Errorf("%v, %v; full is %t", v, err, want)
		}
	}
	// Many, for what a client sends at once is memory, too.
	const many = 600
	comment := "\n--" + strings.Repeat("x", 2<<10)
	load := func() {
		for i := range many {
			name := "f" + strconv.Itoa(i)
			if v, err := c.Do("FUNCTION", "LOAD", "#!lua name="+name+"\nredis.register_function('"+name+"', function() end)"+comment); err != nil || v.Err() != nil {
				return
			}
		}
		t.Error("there is memory for any number of libraries")
	}
	full(false)
	for i := range many {
		testkit.Must(t, c, "SCRIPT", "LOAD", "return "+strconv.Itoa(i)+comment)
	}
	full(true)
	testkit.Must(t, c, "SCRIPT", "FLUSH")
	full(false)
	load()
	full(true)
	testkit.Must(t, c, "FUNCTION", "DELETE", "f0")
	full(false)
	load()
	testkit.Must(t, c, "FUNCTION", "FLUSH")
	full(false)
}

// What a script calls server is what it calls redis, and errors name it as the script does.
func TestServerIsRedis(t *testing.T) {
	c := serve(t, nil).Dial(t)
	for source, want := range map[string]string{
		"return server.call('set', KEYS[1], 'v')":                   "OK",
		"return server.pcall('get', KEYS[1])":                       `"v"`,
		"return {server.LOG_WARNING, server.sha1hex('')}":           "1) (integer) 3\n2) \"da39a3ee5e6b4b0d3255bfef95601890afd80709\"",
		"return select(2, pcall(server.setresp))":                   `"ERR server.setresp() requires one argument."`,
		"return select(2, pcall(redis.setresp))":                    `"ERR redis.setresp() requires one argument."`,
		"return select(2, pcall(server.acl_check_cmd, 'nope'))":     `"ERR Invalid command passed to server.acl_check_cmd()"`,
		"return select(2, pcall(server.log))":                       `"ERR server.log() requires two arguments or more."`,
		"return select(2, pcall(server.call, 'nope redis.call x'))": `"ERR Unknown Redis command called from script"`,
	} {
		defer testkit.Expect(t, c, want, "EVAL", source, "1", "k")
	}
	testkit.Must(t, c, "SET", "k", "v")
	testkit.Expect(t, c, "(error) ERR Error registering functions: ERR wrong number of arguments to server.register_function",
		"FUNCTION", "LOAD", "#!lua name=l\nserver.register_function()")
}
