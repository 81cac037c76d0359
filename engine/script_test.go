package engine

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/clock"
	"hyperkv/internal/effect"
	"hyperkv/resp"
	"hyperkv/shard"
)

// toyScripts are scripts that are written on one line: RUN numkeys [key ...] command ; command …
// They answer what their last command does. SPIN millis keeps running for so long, if nobody ends it,
// and HOLD keeps running while scriptsHeld is set.
func toyScripts() Family {
	wide := new(atomic.Bool)
	return Family{Name: "scripts", Commands: []Command{{
		Name: "RUN", Arity: -2, Flags: NoScript | MayReplicate,
		Keys:   []KeySpec{{Access: "RW", First: 1, Counted: true, FirstKey: 1, Step: 1}},
		Wide:   func([][]byte) bool { return wide.Load() },
		Script: func(r *ScriptRun) error { return runToy(r, wide) },
	}}}
}

var scriptsHeld atomic.Bool

func runToy(r *ScriptRun, wide *atomic.Bool) error {
	keys, _ := parseCount(r.Args[1])
	args := cloneArgs(r.Args[2+keys:])
	reply := []byte("+nothing\r\n")
	for len(args) > 0 {
		words := args
		if i := indexOf(args, ";"); i >= 0 {
			words, args = args[:i], args[i+1:]
		} else {
			args = nil
		}
		if string(words[0]) == "HOLD" {
			for scriptsHeld.Load() {
				if err := r.Pause(); err != nil {
					return err
				}
			}
			continue
		}
		if string(words[0]) == "SPIN" {
			millis, _ := parseCount(words[1])
			for start, over := clock.Monotonic(), false; !over; {
				over = clock.Monotonic()-start >= int64(millis)*int64(time.Millisecond)
				if err := r.Pause(); err != nil {
					return err
				}
			}
			continue
		}
		c, err := r.Find(words)
		if err != nil {
			return err
		}
		if reply, err = r.Do(c, words, 2, MayWrite); err != nil {
			wide.Store(true)
			return err
		}
	}
	if reply[0] == '-' {
		r.Fail(resp.Error(reply[1:]), true)
	}
	r.Reply.Raw(reply)
	return nil
}

func indexOf(args [][]byte, word string) int {
	for i, arg := range args {
		if string(arg) == word {
			return i
		}
	}
	return -1
}

func newScriptEngine(t testing.TB, shards int, settings ...string) *Engine {
	all := onShards(shards)
	for i := 0; i < len(settings); i += 2 {
		all[settings[i]] = settings[i+1]
	}
	return newEngine(t, Options{Families: []Family{toyScripts()}}, all)
}

func script(keys []string, body string) []string {
	return append(append([]string{"RUN", strconv.Itoa(len(keys))}, keys...), strings.Fields(body)...)
}

// killScript is SCRIPT KILL or FUNCTION KILL, and where its answer comes.
func killScript(e *Engine, function bool) <-chan error {
	answer := make(chan error, 1)
	e.killScript(function, killScope{}, func(err error) { answer <- err })
	return answer
}

func TestScripts(t *testing.T) {
	for _, shards := range []int{1, 3} {
		for _, inline := range []string{"yes", "no"} {
			e := newScriptEngine(t, shards, "shard_inline", inline)
			p := connect(t, e)
			f := func(want string, keys []string, body string) {
				t.Helper()
				p.ask(want, script(keys, body)...)
			}
			f("+nothing\r\n", nil, "")
			f("+OK\r\n", []string{"a"}, "SET a 1")
			f("$1\r\n1\r\n", []string{"a"}, "GET a")
			f("$1\r\n2\r\n", []string{"a", "b", "c"}, "SET a 1 ; SET b 2 ; SET c 3 ; GET b")
			f("$1\r\nx\r\n", nil, "HERE x")
			f("-"+string(ErrScriptUnknown)+"\r\n", nil, "NOSUCH")
			f("-"+string(ErrScriptArity)+"\r\n", nil, "GET")
			f("-"+string(ErrScriptForbidden)+"\r\n", nil, "RUN 0")
			f("-WRONGTYPE Operation against a key holding the wrong kind of value\r\n", []string{"a"}, "FAIL a")
			// Keys that were not named, on whatever shard.
			for i := range 8 {
				f("$1\r\n"+strconv.Itoa(i)+"\r\n", nil, fmt.Sprintf("SET u%d %d ; GET u%d", i, i, i))
			}
			f(":11\r\n", nil, "DBSIZE")
			p.feed(transaction([]string{"SET", "a", "9"}, script(nil, "GET a"), script(nil, "SET b 8"), []string{"GET", "b"}))
			p.expect("+OK\r\n" + strings.Repeat("+QUEUED\r\n", 4) + "*4\r\n+OK\r\n$1\r\n9\r\n+OK\r\n$1\r\n8\r\n")
			if st := e.CommandStats(e.Table.Find("run").id); st.Calls == 0 || st.Failed != 4 {
				t.Errorf("%+v", st)
			}
		}
	}
}

// A script that takes long lets the loop go: its other clients, and the other shards, go on.
func TestLongScript(t *testing.T) {
	e := newScriptEngine(t, 2)
	here, there := keyOn(e, 0, 1), keyOn(e, 1, 1)
	l, wake := loopOf(e)
	defer l.Close()
	slow, other := connectTo(t, l, wake), connectTo(t, l, wake)
	defer slow.session.Closed(nil)
	defer other.session.Closed(nil)
	set(t, e, "busy-reply-threshold", "3600000")
	scriptsHeld.Store(true)
	defer scriptsHeld.Store(false)
	slow.send(script([]string{here}, "SET "+here+" 1 ; HOLD ; GET "+here)...)
	other.ask("+OK\r\n", "SET", there, "x")
	if len(slow.out) > 0 {
		t.Fatalf("the script is over: %q", slow.out)
	}
	other.send("GET", here) // which waits
	scriptsHeld.Store(false)
	slow.expect("$1\r\n1\r\n")
	other.expect("$1\r\n1\r\n")
}

// Once a script takes too long, everybody is told so, also who waits for its shard already; what it
// needs to be ended still works.
func TestBusyScript(t *testing.T) {
	const busyReply = "-" + string(resp.ErrBusyScript) + "\r\n"
	e := newScriptEngine(t, 2, "busy_reply_threshold", "20")
	key := keyOn(e, 0, 1)
	slow, waiting, exec, after := connect(t, e), connect(t, e), connect(t, e), connect(t, e)
	if err := <-killScript(e, false); err != resp.ErrNotBusy {
		t.Errorf("%v", err)
	}
	exec.ask("+OK\r\n", "MULTI") // before the script: once that is busy, nothing is queued
	exec.ask("+QUEUED\r\n", "GET", key)
	slow.send(script([]string{key}, "SPIN 60000")...)
	shown := make(chan bool)
	go func() { // somebody asks all the time
		for running, _ := e.LongScript(); running == nil; running, _ = e.LongScript() {
			time.Sleep(10 * time.Microsecond)
		}
		close(shown)
	}()
	waiting.send("GET", key)
	exec.send("EXEC")
	waiting.expect(busyReply)
	<-shown
	exec.expect("-" + string(resp.ExecAborted(resp.ErrBusyScript)) + "\r\n")
	after.ask(busyReply, "GET", keyOn(e, 1, 1))
	after.ask("+OK\r\n", "MULTI")
	after.ask("+OK\r\n", "DISCARD")
	if err := <-killScript(e, true); err != resp.ErrBusyScript {
		t.Errorf("a script is no function: %v", err)
	}
	if err := <-killScript(e, false); err != nil {
		t.Error(err)
	}
	slow.expect("-" + string(errKilled) + "\r\n")
	for _, p := range []*peer{waiting, exec, after, slow} {
		p.ask("$-1\r\n", "GET", key)
	}
}

// What a script has changed is taken back when it begins again with more shards, and when it is ended.
func TestUndoneScripts(t *testing.T) {
	for _, inMulti := range []bool{false, true} {
		var effects []string
		e := newEngine(t, Options{Families: []Family{toyScripts()}, Effects: func(_ []*shard.Shard, all []effect.Effect) {
			for _, x := range all {
				effects = append(effects, string(bytes.Join(x.Args, []byte(" "))))
			}
		}}, onShards(3))
		a, b, far := keyOn(e, 0, 1), keyOn(e, 0, 2), keyOn(e, 2, 1)
		p := connect(t, e)
		p.ask("+OK\r\n", "SET", a, "1")
		run := func(want string, body string) {
			t.Helper()
			command := script([]string{a, b}, body)
			if !inMulti {
				p.ask(want, command...)
				return
			}
			p.feed(transaction([]string{"SET", "before", "1"}, command))
			p.expect("+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n" + want)
		}
		// Renamed twice, the key would not be there.
		run("$-1\r\n", "RENAME "+a+" "+b+" ; GET "+far)
		p.ask("$1\r\n1\r\n", "GET", b)
		go func() {
			for <-killScript(e, false) != nil {
				time.Sleep(time.Millisecond)
			}
		}()
		run("-"+string(errKilled)+" What it had changed was undone.\r\n", "RENAME "+b+" "+a+" ; SET "+far+" 1 ; SPIN 60000")
		p.ask("*3\r\n$-1\r\n$1\r\n1\r\n$-1\r\n", "MGET", a, b, far)
		want := []string{"SET " + a + " 1", "RENAME " + a + " " + b}
		if inMulti {
			want = []string{want[0], "SET before 1", want[1], "SET before 1"}
		}
		if !slices.Equal(effects, want) {
			t.Errorf("in MULTI %v: effects %q, want %q", inMulti, effects, want)
		}
	}
}

// SCRIPT KILL says OK only of a script that ends by it, whatever the command under way does.
func TestKillDuringCommand(t *testing.T) {
	reached, goOn := make(chan bool), make(chan bool)
	family := toyScripts()
	family.Commands = append(family.Commands, Command{Name: "HALT", Arity: 1, Session: func(c *Context) error {
		reached <- true
		<-goOn
		return c.Reply.OK()
	}})
	settings := onShards(2)
	settings["script_undo_limit"] = "1kb"
	e := newEngine(t, Options{Families: []Family{family}}, settings)
	key, far, large := keyOn(e, 0, 1), keyOn(e, 1, 1), strings.Repeat("x", 2000)
	p := connect(t, e)
	halting := func(body string) []string { return script([]string{key}, "SPIN 2 ; HALT ; "+body) }
	kill := func(want error) {
		t.Helper()
		<-reached
		answer := killScript(e, false)
		goOn <- true
		if got := <-answer; got != want {
			t.Errorf("SCRIPT KILL: %v, want %v", got, want)
		}
	}
	const undone = "-" + string(errKilled) + " What it had changed was undone.\r\n"

	p.send(halting("SET " + key + " 1 ; SPIN 60000")...)
	kill(nil)
	p.expect(undone)

	// It changes too much.
	p.ask("+OK\r\n", "SET", key, large)
	p.send(halting("SET " + key + " 2 ; SPIN 2 ; GET " + key)...)
	kill(errUnkillable)
	p.expect("$1\r\n2\r\n")

	// It comes to its end.
	p.send(halting("SET " + key + " " + large)...)
	kill(resp.ErrNotBusy)
	p.expect("+OK\r\n")

	// Each script of a transaction counts by itself.
	p.feed(transaction(script([]string{key}, "SET "+key+" 3"), halting("SET "+key+" 4 ; SPIN 5000"), script([]string{key}, "SPIN 2 ; GET "+key)))
	kill(nil)
	p.expect("+OK\r\n" + strings.Repeat("+QUEUED\r\n", 3) + "*3\r\n+OK\r\n" + undone + "$1\r\n3\r\n")

	// It gives up its shard, to begin again with all.
	p.send(halting("SET " + far + " 1 ; SPIN 60000")...)
	kill(resp.ErrNotBusy)
	kill(nil)
	p.expect(undone)
}

// Clients may leave while their scripts run.
func TestScriptOfNobody(t *testing.T) {
	e := newScriptEngine(t, 1)
	p := connect(t, e)
	p.send(script([]string{"a"}, "SPIN 50 ; SET a 1")...)
	p.session.Closed(nil)
	other := connect(t, e)
	other.ask("$1\r\n1\r\n", "GET", "a")
	p.wait("end", func() bool { return p.session.input.buffer == nil && p.session.suspended == notSuspended })
}

func TestCoroutine(t *testing.T) {
	c := newCoroutine()
	defer c.end()
	var told bytes.Buffer
	for i := range 3 {
		body := func() {
			fmt.Fprint(&told, i)
			c.pause()
			fmt.Fprint(&told, i)
		}
		if c.start(body) {
			t.Fatal("it does not pause")
		}
		over := make(chan bool)
		go func() { over <- c.goOn() }()
		if !<-over {
			t.Fatal("it does not end")
		}
	}
	if told.String() != "001122" {
		t.Errorf("%s", told.String())
	}
}

func BenchmarkCoroutine(b *testing.B) {
	c := newCoroutine()
	defer c.end()
	n := 0
	body := func() { n++ }
	for b.Loop() {
		c.start(body)
	}
	if n > math.MaxInt32 {
		b.Fatal(n)
	}
}
