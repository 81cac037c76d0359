package server_test

import (
	"testing"

	"hyperkv/bench"
	"hyperkv/internal/testkit"
)

// What the server does most. `make profile` has the compiler learn from it.
func BenchmarkWorkloads(b *testing.B) {
	target := bench.Target{Network: "tcp", Address: open(b, testkit.ServerOptions{Shards: 2}).Addresses()[0]}
	keys := uint64(100_000)
	run := func(name string, op bench.Op, pipeline int) {
		b.Run(name, func(b *testing.B) {
			w := bench.Workload{Ops: []bench.Op{op}, Pipeline: pipeline, Requests: int64(b.N), Keys: bench.Keys{Count: keys}}
			result, err := bench.Run(b.Context(), target, w)
			if err != nil || result.Errors > 0 {
				b.Fatal(err, result.Errors)
			}
		})
	}
	for _, name := range []string{
		"set", "get", "incr", "mset", "mget", "del", "expire", "lpush", "rpop", "sadd", "spop", "hset", "hget", "zadd", "zpopmin", "xadd", "lrange_100",
	} {
		op, err := bench.Builtin(name, 1)
		if err != nil {
			b.Fatal(err)
		}
		run(name, op, 16)
		if name == "set" || name == "get" {
			run(name+"-alone", op, 1)
		}
	}
	for name, command := range map[string]string{
		"script":    `EVAL "local n = redis.call('incr', KEYS[1]) if n % 2 == 0 then return {n, ARGV[1]} end return redis.call('get', KEYS[1])" 1 n:__rand_int__ x`,
		"hashes":    "HSET h:__rand_int__ f:__rand_int__ __data__",
		"sets":      "SADD s:__rand_int__ m:__rand_int__",
		"lists":     "LPUSH l:__rand_int__ __data__",
		"publish":   "PUBLISH news __data__",
		"json":      `EVAL "local t = cjson.decode(ARGV[1]) t.n = (t.n or 0) + 1 redis.call('hset', KEYS[1], 'v', cjson.encode(t)) return #t.list" 1 job:__rand_int__ "{\"list\":[1,2,3],\"name\":\"x\"}"`,
		"two-lists": `LMOVE a{t} b{t} LEFT RIGHT`,
	} {
		op, err := bench.Template(command, 1)
		if err != nil {
			b.Fatal(err)
		}
		run(name, op, 16)
	}
	set, err := bench.Builtin("set", 1)
	if err != nil {
		b.Fatal(err)
	}
	c := testkit.ConnectTo(b, target.Network, target.Address)
	keys = 1 << 30
	for _, policy := range []string{"lru", "lfu"} {
		testkit.Must(b, c, "FLUSHALL")
		testkit.Must(b, c, "CONFIG", "SET", "maxmemory", "8mb", "maxmemory-policy", policy)
		run("set-"+policy, set, 16)
	}
}
