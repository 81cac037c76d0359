package server_test

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"

	"hyperkv/bench"
	"hyperkv/internal/testkit"
)

// A workload is a load that the compiler's profile is taken under.
type workload struct {
	name string
	// commands are templates, or names of the generator's tests.
	commands []string
	// pipeline is 16 unless given.
	pipeline int
	// inOrder sends the commands one after the other, and not as a random mix.
	inOrder bool
	// valueBytesMax makes values of 16 to so many bytes; 0 is 32 bytes.
	valueBytesMax int
}

// builtinLoads are tests of the generator, each by itself.
func builtinLoads(names ...string) (loads []workload) {
	for _, name := range names {
		loads = append(loads, mixLoad(name, name))
	}
	return loads
}

func mixLoad(name string, commands ...string) workload {
	return workload{name: name, commands: commands}
}

var (
	unpipelinedLoads = []workload{{name: "set-alone", commands: []string{"set"}, pipeline: 1}, {name: "get-alone", commands: []string{"get"}, pipeline: 1}}
	transactionLoad  = workload{name: "multi", commands: []string{"MULTI", "incr", "SET __key__ __data__ EX 60", "EXEC"}, inOrder: true}
	mixedSizesLoad   = workload{name: "sizes", commands: []string{"get", "set", "SET __key__ __data__ PX 200"}, valueBytesMax: 4096}
	counterLoad      = mixLoad("script", `EVAL "local n = redis.call('incr', KEYS[1]) if n % 2 == 0 then return {n, ARGV[1]} end return redis.call('get', KEYS[1])" 1 n:__rand_int__ x`)
	collectionsLoad  = mixLoad("collections", "HSET h:__rand_int__ f:__rand_int__ __data__", "SADD s:__rand_int__ m:__rand_int__",
		"LPUSH l:__rand_int__ __data__", "RPOP l:__rand_int__", "ZADD z:__rand_int__ __int__ m:__rand_int__")
	multiKeyLoad = mixLoad("multi-key", "DEL __key__ __key__", "EXISTS __key__ __key__ __key__", "MSETNX __key__ __data__ __key__ __data__",
		"LMOVE l:__rand_int__ l:__rand_int__ LEFT RIGHT", "SINTER s:__rand_int__ s:__rand_int__")
)

// commandWorkloads go through the families of commands.
func commandWorkloads() []workload {
	loads := builtinLoads("set", "get", "incr", "mset", "mget", "expire", "del", "lpush", "lrange_100", "rpop", "sadd", "spop", "hset", "hget", "zadd", "zpopmin")
	return append(append(loads, unpipelinedLoads...), collectionsLoad, multiKeyLoad, transactionLoad, mixedSizesLoad, counterLoad,
		mixLoad("ttl", "SET __key__ __data__ EX 60", "SET __key__ __data__ NX PX 50", "GETEX __key__ PX 100", "TTL __key__", "get"),
		mixLoad("sessions", "HSET u:__rand_int__ name __data__ seen __int__", "HGETALL u:__rand_int__", "HINCRBY u:__rand_int__ visits 1", "EXPIRE u:__rand_int__ 60"),
		mixLoad("streams", "XADD events MAXLEN ~ 10000 * field __data__", "XREADGROUP GROUP workers one COUNT 2 NOACK STREAMS events >", "XREVRANGE events + - COUNT 5"),
		mixLoad("leaderboard", "ZINCRBY board 7 __field__", "ZSCORE board __field__", "ZREVRANK board __field__", "ZREM board __field__",
			"ZREVRANGE board 0 9 WITHSCORES", "ZRANGEBYSCORE board 7 +inf LIMIT 0 10", "ZRANGE z:__rand_int__ 0 -1", "ZINCRBY z:__rand_int__ 1 m"),
		mixLoad("fields", "HSETEX fields EX 60 FIELDS 1 __field__ __data__", "HEXPIRE u:__rand_int__ 60 FIELDS 1 seen", "HTTL fields FIELDS 1 __field__",
			"HDEL fields __field__", "HMGET u:__rand_int__ name seen", "HSCAN fields 0", "SISMEMBER s:__rand_int__ m", "SREM s:__rand_int__ m"),
		mixLoad("whole-values", "ZRANGESTORE top board 0 29", "ZINTERCARD 2 top top", "ZUNION 2 top z:__rand_int__", "DUMP top", "DUMP u:__rand_int__",
			"SUNIONSTORE both s:__rand_int__ s:__rand_int__", "COPY u:__rand_int__ copy REPLACE", "GEOSEARCH top FROMLONLAT -180 -85 BYRADIUS 50 km ASC"),
		workload{name: "queue", commands: []string{"RPUSH jobs __data__", "BLMOVE jobs taken LEFT RIGHT 1", "BLPOP taken 1", "PING"}, inOrder: true},
		mixLoad("publish", "PUBLISH news __data__"),
		mixLoad("json", `EVAL "local t = cjson.decode(ARGV[1]) t.n = (t.n or 0) + 1 redis.call('hset', KEYS[1], 'v', cjson.encode(t)) return #t.list" 1 job:__rand_int__ "{\"list\":[1,2,3],\"name\":\"x\"}"`),
		mixLoad("function", "FCALL take 2 tokens:__rand_int__ taken:__rand_int__ 5"),
	)
}

const workloadLibrary = `#!lua name=workloads
redis.register_function('take', function(keys, args)
  local used = tonumber(redis.call('get', keys[1]) or '0')
  if used >= tonumber(args[1]) then return 0 end
  redis.call('set', keys[1], used + 1, 'px', 1000)
  return redis.call('hincrby', keys[2], 'count', 1)
end)`

const (
	// workloadVector is printable, and as FLOAT32 has 8 numbers within the range of the documents' vectors.
	workloadVector   = "aaa@aaaAzzz@zzzA000@000AmmmAmmm@"
	workloadDocument = `{"title":"word%d and term%d","kind":"kind%d","price":%d,"owner":{"name":"x"},"v":[%d,%d,%d,%d,%d,%d,%d,%d]}`
	workloadIndex    = `FT.CREATE documents ON JSON PREFIX 1 doc: SCHEMA $.title AS title TEXT $.kind AS kind TAG $.price AS price NUMERIC
		$.v AS v VECTOR HNSW 6 TYPE FLOAT32 DIM 8 DISTANCE_METRIC L2`
)

// BenchmarkWorkloads is what the server does most. `make profile` has the compiler learn from it.
// Each workload runs for the same time, so the number of workloads on a path is its weight.
func BenchmarkWorkloads(b *testing.B) {
	const keys = 100_000
	serve := func(b *testing.B, shards int, flags map[string]string) string {
		return open(b, testkit.ServerOptions{Shards: shards, Inline: true, Flags: flags}).Addresses()[0]
	}
	b.Run("memory", func(b *testing.B) {
		address := serve(b, 2, map[string]string{"aof_enabled": "no"})
		c := dial(b, "tcp", address)
		testkit.Must(b, c, "XGROUP", "CREATE", "events", "workers", "0", "MKSTREAM")
		testkit.Must(b, c, "FUNCTION", "LOAD", workloadLibrary)
		discardingSubscriber(b, address, "SUBSCRIBE news")
		discardingSubscriber(b, address, "PSUBSCRIBE n*")
		testkit.Eventually(b, "both subscribers listen", func() bool { return testkit.Must(b, c, "PUBLISH", "news", "").Text() == "2" })
		runWorkloads(b, address, keys, commandWorkloads()...)
		for _, policy := range []string{"lru", "lfu"} {
			testkit.Must(b, c, "FLUSHALL")
			testkit.Must(b, c, "CONFIG", "SET", "maxmemory", "8mb", "maxmemory-policy", policy)
			runWorkloads(b, address, 1<<30, mixLoad("set-"+policy, "set"))
		}
	})
	b.Run("aof", func(b *testing.B) {
		runWorkloads(b, serve(b, 2, nil), keys, append(builtinLoads("set", "mset"), unpipelinedLoads[0], collectionsLoad, transactionLoad, mixedSizesLoad)...)
	})
	b.Run("aof-always", func(b *testing.B) {
		runWorkloads(b, serve(b, 2, map[string]string{"aof_fsync_policy": "always"}), keys, builtinLoads("set")...)
	})
	b.Run("aof-64-shards", func(b *testing.B) {
		runWorkloads(b, serve(b, 64, nil), keys, append(builtinLoads("set", "get", "mset", "mget"), unpipelinedLoads[1], collectionsLoad, multiKeyLoad, transactionLoad, counterLoad)...)
	})
	b.Run("replica", func(b *testing.B) {
		primary := serve(b, 4, nil)
		replica := dial(b, "tcp", serve(b, 4, map[string]string{"replicaof": strings.Replace(primary, ":", " ", 1)}))
		testkit.Eventually(b, "the replica has synced", func() bool {
			return strings.Contains(testkit.Must(b, replica, "INFO", "replication").Text(), "master_link_status:up")
		})
		runWorkloads(b, primary, keys, append(builtinLoads("set", "mset"), collectionsLoad, transactionLoad)...)
	})
	b.Run("sites", func(b *testing.B) {
		ports := []int{testkit.FreePort(b), testkit.FreePort(b)}
		var sites []string
		for i, port := range ports {
			sites = append(sites, serve(b, 2, map[string]string{
				"site_id": strconv.Itoa(1 + i), "site_port": strconv.Itoa(port), "site_peers": fmt.Sprintf("%d=127.0.0.1:%d", 2-i, ports[1-i]),
			}))
		}
		for _, address := range sites {
			testkit.AwaitReply(b, dial(b, "tcp", address), "state=connected", "INFO", "crdt")
		}
		runWorkloads(b, sites[0], keys, append(builtinLoads("set", "incr", "sadd", "hset"), mixedSizesLoad, collectionsLoad)...)
	})
	b.Run("documents", func(b *testing.B) {
		address := serve(b, 2, nil)
		c := dial(b, "tcp", address)
		const documents = 10_000
		for i := range documents {
			testkit.Must(b, c, "JSON.SET", fmt.Sprintf("doc:%012d", i), "$", fmt.Sprintf(workloadDocument, i%97, i%1009, i%7, i, i%11, i%13, i%17, i%19, i%23, i%29, i%31, i%37))
		}
		runWorkloads(b, address, documents, mixLoad("members", "JSON.GET doc:__rand_int__ $.title", `JSON.SET doc:__rand_int__ $.owner.name '"__field__"'`, "JSON.GET doc:__rand_int__"))
		testkit.Must(b, c, strings.Fields(workloadIndex)...)
		testkit.Must(b, c, "FT.SEARCH", "documents", "*")
		runWorkloads(b, address, documents,
			mixLoad("search", `FT.SEARCH documents "word5 @kind:{kind3} @price:[100 9000]"`, "FT.SEARCH documents term77", "JSON.NUMINCRBY doc:__rand_int__ $.price 1"),
			mixLoad("knn", `FT.SEARCH documents "*=>[KNN 10 @v $q EF_RUNTIME 40]" RETURN 1 __v_score DIALECT 2 PARAMS 2 q `+workloadVector))
	})
}

func runWorkloads(b *testing.B, address string, keys uint64, loads ...workload) {
	for _, load := range loads {
		mix := bench.Mix{Commands: load.commands, InOrder: load.inOrder, Pipeline: cmp.Or(load.pipeline, 16), Keys: keys}
		if load.valueBytesMax > 0 {
			mix.DataMin, mix.DataMax = 16, load.valueBytesMax
		}
		b.Run(load.name, func(b *testing.B) {
			if err := mix.Send(b.Context(), address, int64(b.N)); err != nil {
				b.Fatal(err)
			}
		})
	}
}

// discardingSubscriber opens a connection that sends an inline command and discards all that it receives.
func discardingSubscriber(b *testing.B, address, command string) {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { conn.Close() })
	if _, err := io.WriteString(conn, command+"\r\n"); err != nil {
		b.Fatal(err)
	}
	go io.Copy(io.Discard, conn)
}
