package cluster

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// followedFlags are those of a cluster that servers follow.
const followedFlags = "--cluster-election-timeout 2000 --cluster-proxy all --repl-diskless-sync-delay 0 "

// A follower is a Redis, a Valkey or a HyperKV that follows the cluster of its story.
type follower struct {
	client
	server *testkit.Server
}

// follow has a server follow the cluster through a node, and waits for its first synchronization.
func (s story) follow(server *testkit.Server, collector int) follower {
	s.Helper()
	s.Cleanup(func() {
		if s.Failed() {
			s.Logf("the follower at %s:\n%s", server.Addr, server.Log())
		}
	})
	f := follower{client{s, testkit.Connect(s, server)}, server}
	systemtest.Follow(s, f.Conn, s.Nodes[collector].Addr)
	f.awaitLink()
	return f
}

func (f follower) awaitLink() {
	f.Helper()
	testkit.AwaitReply(f, f.Conn, "master_link_status:up", "INFO", "replication")
}

// catchUp runs "hyperkv cluster stream wait", which must name the follower.
func (f follower) catchUp() {
	f.Helper()
	f.awaitLink()
	_, port, _ := net.SplitHostPort(f.server.Addr)
	systemtest.Contains(f, f.operate(a, "stream wait"), ":"+port)
}

// expectOnlyFirstSync wants a follower that has loaded one snapshot, and has run each command of its stream.
func (f follower) expectOnlyFirstSync() {
	f.Helper()
	log := f.server.Log()
	if got := strings.Count(log, "the primary's snapshot is loaded") + strings.Count(log, "sync: Finished with success"); got != 1 {
		f.Errorf("the follower at %s has loaded %d snapshots", f.server.Addr, got)
	}
	if strings.Contains(log, "== CRITICAL ==") || strings.Contains(f.ask("INFO replication"), "replica_diverged:1") {
		f.Errorf("a command has failed on the follower at %s", f.server.Addr)
	}
}

// expectKeys compares all values and TTLs.
func (f follower) expectKeys(want map[string]string) {
	f.Helper()
	got, all := f.describeKeys(), maps.Clone(want)
	maps.Copy(all, got)
	differing := slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(key string) bool { return got[key] == want[key] })
	for _, key := range differing[:min(len(differing), 5)] {
		f.Errorf("%s, one of %d keys that differ at %s:\n got: %.600s\nwant: %.600s", key, len(differing), f.server.Addr, got[key], want[key])
	}
	f.expect("DBSIZE", strconv.Itoa(len(want))) // which counts keys that have expired too
}

// readers have @ in the place of the key.
var readers = map[string]string{
	"string": "GET @", "list": "LRANGE @ 0 -1", "set": "SORT_RO @ ALPHA", "zset": "ZRANGE @ 0 -1 WITHSCORES",
	"hash": "HLEN @;HMGET @ f0 f1 f2 f3 n;HPEXPIRETIME @ FIELDS 4 f0 f1 f2 f3", "stream": "XRANGE @ - +;XPENDING @ g",
}

// describeKeys returns the value and the TTL of each key, in words that Redis, Valkey and HyperKV agree on.
func (c client) describeKeys() map[string]string {
	c.Helper()
	described := map[string]string{}
	for kind, reader := range readers {
		for _, key := range c.keysOf(kind) {
			described[key] = c.ask(strings.ReplaceAll("PEXPIRETIME @;"+reader, "@", key))
		}
	}
	return described
}

func (c client) keysOf(kind string) (keys []string) {
	c.Helper()
	for cursor := "0"; ; {
		page := testkit.Must(c, c.Conn, "SCAN", cursor, "COUNT", "1000", "TYPE", kind)
		for _, key := range page.Elems[1].Elems {
			keys = append(keys, key.Text())
		}
		if cursor = page.Elems[0].Text(); cursor == "0" {
			return keys
		}
	}
}

// keepSending sends pipelines to a node until stop is called, with a new connection after each failure. In a pipeline, semicolons are
// between the commands. awaitMore waits for so many further pipelines without an error.
func (s story) keepSending(node int, pipeline func(*rand.Rand) string) (awaitMore func(int64), stop func()) {
	ctx, cancel := context.WithCancel(s.Context())
	r, addr := rand.New(rand.NewPCG(testkit.Seed(s), uint64(node))), s.Nodes[node].Addr
	var sending sync.WaitGroup
	var succeeded atomic.Int64
	var failure atomic.Value
	sending.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			conn, err := testkit.Dial("tcp", addr)
			if err != nil {
				continue
			}
			for ; err == nil && ctx.Err() == nil; time.Sleep(2 * time.Millisecond) {
				if err = sendPipeline(conn, pipeline(r)); err == nil {
					succeeded.Add(1)
				} else {
					failure.Store(err.Error())
				}
			}
			_ = conn.Close()
		}
	})
	stop = func() { cancel(); sending.Wait() }
	s.Cleanup(stop)
	return func(more int64) {
		s.Helper()
		more += succeeded.Load()
		what := testkit.Last(func() string { return fmt.Sprint("the writer to go on after ", failure.Load()) })
		testkit.Eventually(s, what, func() bool { return succeeded.Load() >= more })
	}, stop
}

// sendPipeline reads all replies, and returns the first error.
func sendPipeline(conn *testkit.Conn, commands string) (failed error) {
	var request []byte
	for command := range strings.SplitSeq(commands, ";") {
		request = resp.AppendCommandString(request, strings.Fields(command)...)
	}
	if err := conn.Write(request); err != nil {
		return err
	}
	for range strings.Count(commands, ";") + 1 {
		v, err := conn.Receive(patience)
		if err != nil {
			return err
		} else if failed == nil {
			failed = v.Err()
		}
	}
	return failed
}

// ordinaryWrites have @ in the place of a hash tag, # in that of a number, and ? in that of a digit up to 3.
var ordinaryWrites = []string{
	"APPEND @text ?", "SET @text # KEEPTTL", "SET @text # EX 9#", "SETRANGE @text ? #", "GETEX @text PX 9#000", "GETDEL @text", "PERSIST @text",
	"INCR @count", "INCRBYFLOAT @float ?.5", "SETBIT @bits # 1", "BITFIELD @bits INCRBY u8 ? #", "MSET @text # @count #", "SETEX @copy 9# #",
	"RPUSH @list # # #", "LPOP @list", "LMOVE @list @queue LEFT RIGHT", "LTRIM @queue -9 -1", "EXPIRE @list 9#", "RPUSH @list #;BLPOP @list 1",
	"SADD @set # # m#", "SPOP @set", "SUNIONSTORE @union @set @union", "SORT @set ALPHA STORE @sorted", "COPY @set @copy REPLACE", "UNLINK @union",
	"ZADD @zset # m? ?.25 m#", "ZINCRBY @zset ? m?", "ZPOPMIN @zset", "ZRANGESTORE @range @zset 0 2", "GEOADD @geo ?.5 ?.25 m?",
	"HSET @hash f? #", "HINCRBY @hash n #", "HDEL @hash f?", "HEXPIRE @hash 9# FIELDS 1 f?", "HPERSIST @hash FIELDS 1 f?", "PEXPIRE @hash 9#000",
	"XADD @stream MAXLEN ~ 5 * f #", "XTRIM @stream MAXLEN 3",
	"MULTI;XGROUP CREATE @jobs g 0 MKSTREAM;XADD @jobs * f #;XREADGROUP GROUP g c? COUNT 2 STREAMS @jobs >;XAUTOCLAIM @jobs g c? 0 0 COUNT 1;EXEC",
	"MULTI;INCR @count;RPUSH @list #;SET @new #;RENAME @new @renamed;EXEC",
	"EVAL redis.call('APPEND',KEYS[1],redis.call('TIME')[2])redis.call('SPOP',KEYS[2])redis.call('EXPIRE',KEYS[1],9#) 2 @text @set",
	"FCALL push 1 @list #",
}

const pushLibrary = "#!lua name=pushing\nredis.register_function('push', function(keys, args) return redis.call('LPUSH', keys[1], args[1]) end)"

// anyOf returns a pipeline for keepSending: ten of some writes, each to one of so many hash tags.
func anyOf(tags int, writes ...string) func(*rand.Rand) string {
	return func(r *rand.Rand) string {
		var text strings.Builder
		for range 10 {
			tag := r.IntN(tags)
			for _, letter := range ";" + writes[r.IntN(len(writes))] {
				switch letter {
				case '@':
					fmt.Fprintf(&text, "{%d}", tag)
				case '#':
					fmt.Fprint(&text, 100+r.IntN(900))
				case '?':
					fmt.Fprint(&text, r.IntN(4))
				default:
					text.WriteRune(letter)
				}
			}
		}
		return text.String()[1:]
	}
}
