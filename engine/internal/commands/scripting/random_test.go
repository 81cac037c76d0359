package scripting_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// Random scripts with random commands answer what Redis answers, and leave the same data.
func TestRandomScripts(t *testing.T) {
	seed := testkit.Seed(t)
	g := generator{r: rand.New(rand.NewPCG(seed, 1))}
	judge := testkit.Redis(t).Dial(t)
	var targets []testkit.Client
	for _, shards := range []string{"1", "3"} {
		targets = append(targets, serve(t, map[string]string{"worker_threads": shards, "enable_debug_command": "yes"}).Dial(t))
	}
	testkit.Must(t, judge, "FLUSHALL")
	const scriptsMin, succeededMin, scriptsMax = 400, 100, 2000
	succeeded := 0
	for i := 0; i < scriptsMin || succeeded < succeededMin && i < scriptsMax; i++ {
		args := []string{"EVAL", g.script(), "2", g.key(), g.key(), g.word(), g.word()}
		want := testkit.Ask(t, judge, args...)
		if !strings.HasPrefix(want, "(error)") {
			succeeded++
		}
		for n, c := range targets {
			if got := testkit.Ask(t, c, args...); got != want {
				t.Fatalf("seed %d, script %d on target %d: %s\n%q\ngot  %s\nwant %s", seed, i, n, args[1], args[3:], got, want)
			}
		}
	}
	if succeeded < succeededMin {
		t.Errorf("seed %d: only %d of %d scripts succeed, which says little", seed, succeeded, scriptsMax)
	}
	want := testkit.Digest(t, judge)
	for n, c := range targets {
		if got := testkit.Digest(t, c); got != want {
			t.Errorf("seed %d, target %d: the data is %s, want %s", seed, n, got, want)
		}
	}
}

var randomKeys = []string{"a", "b", "c", "d", "e", "f"}

// A generator writes scripts. Each value is a string, a number, a table or false, and is used as
// whatever comes next wants it, so that many scripts end in an error.
type generator struct{ r *rand.Rand }

func (g *generator) of(words ...string) string { return words[g.r.IntN(len(words))] }
func (g *generator) key() string               { return g.of(randomKeys...) }
func (g *generator) word() string              { return g.of("0", "1", "2", "7", "-3", "x", "", "10") }

func (g *generator) script() string {
	var b strings.Builder
	b.WriteString("local a, b, c = KEYS[1], ARGV[1], 3\n")
	for range 1 + g.r.IntN(6) {
		g.statement(&b, 0)
	}
	fmt.Fprintf(&b, "return %s", g.result())
	return b.String()
}

func (g *generator) name() string { return g.of("a", "b", "c") }

func (g *generator) statement(b *strings.Builder, depth int) {
	indent := strings.Repeat("  ", depth)
	switch n := g.r.IntN(10); {
	case n < 5 || depth > 2:
		fmt.Fprintf(b, "%s%s = %s\n", indent, g.name(), g.value())
	case n < 6:
		fmt.Fprintf(b, "%s%s\n", indent, g.command("call"))
	case n < 8:
		fmt.Fprintf(b, "%sif %s then\n", indent, g.value())
		g.statement(b, depth+1)
		fmt.Fprintf(b, "%selse\n", indent)
		g.statement(b, depth+1)
		fmt.Fprintf(b, "%send\n", indent)
	default:
		fmt.Fprintf(b, "%sfor i = 1, %d do\n", indent, g.r.IntN(4))
		g.statement(b, depth+1)
		fmt.Fprintf(b, "%send\n", indent)
	}
}

func (g *generator) value() string {
	switch g.r.IntN(14) {
	case 0:
		return g.name() + " .. ''"
	case 1:
		return fmt.Sprintf("(tonumber(%s) or 0) + %d", g.name(), g.r.IntN(5))
	case 2:
		return fmt.Sprintf("{%s, %s}", g.name(), g.name())
	case 3:
		return fmt.Sprintf("type(%s) == 'table' and %s[1]", g.name(), g.name())
	case 4:
		return fmt.Sprintf("#%s", g.name())
	case 5:
		return fmt.Sprintf("string.%s(%s, %d)", g.of("sub", "rep", "byte"), g.name(), g.r.IntN(4))
	case 6:
		return fmt.Sprintf("table.concat(%s, ',')", g.name())
	case 7:
		return fmt.Sprintf("cjson.encode({type(%s)})", g.name())
	case 8:
		return fmt.Sprintf("select(2, pcall(redis.call, %s))", g.arguments())
	case 9, 10:
		return g.command("pcall")
	default:
		return g.command("call")
	}
}

func (g *generator) result() string {
	return g.of("a", "b", "c", "{a, b, c}", "{a, {b}, c}", "redis.status_reply(tostring(type(a)))", "redis.error_reply('MINE ' .. type(b))")
}

func (g *generator) command(how string) string { return "redis." + how + "(" + g.arguments() + ")" }

func (g *generator) arguments() string {
	key := g.of("KEYS[1]", "KEYS[2]", "'"+g.key()+"'")
	value := g.of("ARGV[1]", "ARGV[2]", "b", "c", "'v'", "5")
	form := g.of("'get', %K", "'set', %K, %V", "'incr', %K", "'incrby', %K, %V", "'append', %K, %V", "'strlen', %K", "'del', %K", "'exists', %K", "'type', %K",
		"'rpush', %K, %V", "'rpush', %K, %V, 'w'", "'lpop', %K", "'lrange', %K, 0, -1", "'llen', %K", "'hset', %K, 'f', %V", "'hget', %K, 'f'",
		"'zadd', %K, %V, 'm'", "'zscore', %K, 'm'", "'zrange', %K, 0, -1, 'WITHSCORES'", "'sadd', %K, %V", "'scard', %K", "'sismember', %K, %V",
		"'mget', %K, 'a', 'b'", "'expire', %K, 1000", "'persist', %K", "'rename', %K, 'f'", "'nope', %K", "'get'", "'setnx', %K, %V")
	return strings.NewReplacer("%K", key, "%V", value).Replace(form)
}
