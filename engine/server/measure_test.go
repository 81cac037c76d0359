package server

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"

	"hyperkv/engine"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// logged returns each entry of a log as its size and its arguments, the oldest first.
func logged(t *testing.T, c *engine.Client, kind string) (entries string) {
	t.Helper()
	for _, entry := range do(t, c, "COMMANDLOG GET -1 "+kind).Elems {
		line := fmt.Sprint(entry.Elems[2].Int)
		for _, arg := range entry.Elems[3].Elems {
			line += " " + arg.Text()
		}
		entries = line + ";" + entries
	}
	return entries
}

func TestCommandlog(t *testing.T) {
	c := connect(t, testEngine(t, map[string]string{
		"worker_threads": "8", "commandlog_request_larger_than": "128", "commandlog_reply_larger_than": "108",
		"slowlog_entry_max_argc": "4", "slowlog_entry_max_string_len": "5",
	}))
	f := func(kind, want string, commands ...string) {
		t.Helper()
		do(t, c, "COMMANDLOG RESET "+kind)
		for _, command := range commands {
			do(t, c, command)
		}
		if got := logged(t, c, kind); got != want {
			t.Errorf("%s:\ngot  %s\nwant %s", kind, got, want)
		}
	}
	value := strings.Repeat("v", 100)
	f("large-request", "128 SET a vvvvv... (95 more bytes);", "SET b "+value[1:], "SET a "+value)
	f("large-request", "128 SET a vvvvv... (95 more bytes);", "MULTI", "SET a "+value, "EXEC")
	f("large-reply", "108 GET a;", "GET b", "GET a")
	// A read of several shards is one entry, however it runs.
	f("large-reply", "227 MGET a b ... (3 more arguments);", "MGET a b c d e")
	f("large-reply", "6115 MGET a c ... (1999 more arguments);", "MGET a"+strings.Repeat(" c", 2000))
	f("large-request", "163 CONFI... (1 more bytes) SET maste... (5 more bytes) (reda... (5 more bytes);", "CONFIG SET masterauth "+value+"0123456789012")

	f("large-reply", "108 GET a;", "CONFIG SET commandlog-large-reply-max-len 1", "MGET a b", "GET a")
	f("large-reply", "", "CONFIG SET commandlog-reply-larger-than -1", "GET a")

	do(t, c, "CONFIG SET commandlog-execution-slower-than 0 commandlog-slow-execution-max-len 2")
	do(t, c, "GET a")
	do(t, c, "GET a")
	if a, b := do(t, c, "COMMANDLOG LEN slow").Int, do(t, c, "SLOWLOG LEN").Int; a != 2 || b != 2 {
		t.Errorf("the slow log has %d and %d entries", a, b)
	}
	for command, want := range map[string]string{"COMMANDLOG LEN fast": "ERR type should be", "COMMANDLOG GET -2 slow": "ERR count should be"} {
		if got := do(t, c, command).Text(); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %s", command, got)
		}
	}
}

// hotField returns a field of HOTKEYS GET.
func hotField(t *testing.T, c *engine.Client, name string) resp.Value {
	t.Helper()
	fields := do(t, c, "HOTKEYS GET").Elems[0].Elems
	for i := 0; i < len(fields); i += 2 {
		if fields[i].Text() == name {
			return fields[i+1]
		}
	}
	t.Fatalf("HOTKEYS GET has no %s", name)
	return resp.Value{}
}

// Every byte counts once, on whichever shard or loop its command has run.
func TestHotKeysOfManyClients(t *testing.T) {
	e := testEngine(t, map[string]string{"worker_threads": "64"})
	c := connect(t, e)
	do(t, c, "HOTKEYS START METRICS 2 CPU NET COUNT 2")
	const clients, rounds = 4, 200
	var wg sync.WaitGroup
	for range clients {
		client := connect(t, e)
		wg.Go(func() {
			for range rounds {
				for _, command := range [][]string{{"GET", "a"}, {"MGET", "a", "b"}, {"HOTKEYS", "RESET"}} {
					if _, err := client.Do(command...); err != nil {
						t.Error(err)
					}
				}
			}
		})
	}
	wg.Wait()
	const get, halfOfMGET = 20 + 3, (28 + 10) / 2 // in RESP3
	top := hotField(t, c, "by-net-bytes").Elems
	got := fmt.Sprint(top[0].Text(), top[1].Int, top[2].Text(), top[3].Int)
	if want := fmt.Sprint("a", clients*rounds*(get+halfOfMGET), "b", clients*rounds*halfOfMGET); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if n := len(hotField(t, c, "by-cpu-time-us").Elems); n != 4 {
		t.Errorf("by-cpu-time-us has %d elements", n)
	}
	m := stateOf(e).meter
	cost := engine.Measurement{Command: e.Table.Find("get"), Args: [][]byte{[]byte("GET"), []byte("a")}}
	if n := testing.AllocsPerRun(100, func() { m.record(cost) }); n != 0 {
		t.Errorf("tracking a command allocates %v times", n)
	}
}

func TestHotKeysDuration(t *testing.T) {
	t.Parallel()
	e := testEngine(t, map[string]string{"commandlog_request_larger_than": "-1", "commandlog_reply_larger_than": "-1"})
	c := connect(t, e)
	do(t, c, "HOTKEYS START METRICS 1 CPU DURATION 1")
	testkit.Eventually(t, "the tracking ends, and commands are not measured any more", func() bool {
		return strings.Contains(do(t, c, "INFO hotkeys").Text(), "hotkeys-tracking-active:0") && e.Shards.MeasuredBytes.Load() == math.MaxInt64
	})
	if millis := hotField(t, c, "collection-duration-ms").Int; millis < 1000 {
		t.Errorf("the tracking has ended after %d ms", millis)
	}
}

// Keys with a thousandth of the weight each are found among keys that come once.
func TestHeavyKeysAmongMany(t *testing.T) {
	var h heavyKeys
	add := func(key string) {
		digest := sha256.Sum256([]byte(key)) // the same in every run
		h.add(binary.LittleEndian.Uint64(digest[:]), []byte(key), 10)
	}
	const hot, rounds, cold = 20, 200, 980
	for round := range rounds {
		for i := range cold {
			add(fmt.Sprint("cold", round*cold+i))
		}
		for i := range hot {
			add(fmt.Sprint("hot", i))
		}
	}
	sums := heavySums{}
	sums.add(&h)
	for _, key := range sums.top(hot) {
		if !strings.HasPrefix(key.name, "hot") || key.sum > rounds*10 || key.sum < rounds*10/2 {
			t.Errorf("%+v", key)
		}
	}
}
