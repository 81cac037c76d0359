package scripting_test

import (
	"testing"

	"hyperkv/internal/testkit"
)

// What the server lacks keeps scripts from running, or from what they want to do, as in Redis: with a
// first line that says what they do, and without.
func TestRules(t *testing.T) {
	judge, ours := testkit.Redis(t).Dial(t), serve(t, map[string]string{"worker_threads": "2"}).Dial(t)
	both := func(args ...string) {
		t.Helper()
		if want, got := testkit.Ask(t, judge, args...), testkit.Ask(t, ours, args...); got != want {
			t.Errorf("%q:\ngot  %s\nwant %s", args, got, want)
		}
	}
	both("FLUSHALL")
	both("FUNCTION", "FLUSH")
	both("SET", "k", "v")
	both("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('writes', function() return 1 end)\n"+
		"redis.register_function{function_name='reads', flags={'no-writes'}, callback=function(keys) return redis.call('get', keys[1]) end}")
	for _, lack := range []struct{ name, without, with string }{
		{"maxmemory", "1", "0"}, {"min-replicas-to-write", "2", "0"},
	} {
		both("CONFIG", "SET", lack.name, lack.without)
		for _, source := range []string{
			"return redis.call('set', KEYS[1], 'v')",
			"return redis.call('get', KEYS[1])",
			"redis.call('del', KEYS[1]) return redis.call('set', KEYS[1], 'v')",
			"#!lua\nreturn redis.call('set', KEYS[1], 'v')",
			"#!lua\nreturn 1",
			"#!lua flags=allow-oom\nreturn redis.call('set', KEYS[1], 'v')",
			"#!lua flags=no-writes\nreturn redis.call('get', KEYS[1])",
		} {
			both("EVAL", source, "1", "k")
			both("EVAL_RO", source, "1", "k")
		}
		both("FCALL", "writes", "1", "k")
		both("FCALL", "reads", "1", "k")
		both("FCALL_RO", "reads", "1", "k")
		both("CONFIG", "SET", lack.name, lack.with)
	}
}
