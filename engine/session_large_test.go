package engine

import (
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/resp"
)

// trickle sends a command as the network brings it, 64 KiB at a time.
func (p *peer) trickle(args ...string) {
	p.t.Helper()
	request := resp.AppendCommandString(nil, args...)
	for len(request) > 0 && !p.closed {
		n := min(len(request), 64<<10)
		piece := append([]byte(nil), request[:n]...)
		p.session.Feed(piece)
		clear(piece) // it was borrowed
		request = request[n:]
	}
}

// Large commands do what small ones do, whoever runs them.
func TestLargeCommands(t *testing.T) {
	const size = 1_500_000
	value := func(c string) string { return strings.Repeat(c, size) }
	bulk := func(v string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(v), v) }
	for _, busyShards := range []bool{false, true} {
		e := newEngine(t, Options{}, onShards(2))
		p := connect(t, e)
		a, b := keyOn(e, 0, 0), keyOn(e, 1, 0)
		// ask has the command arrive while its shards are busy, or not.
		ask := func(want string, args ...string) {
			t.Helper()
			if !busyShards {
				p.trickle(args...)
				p.expect(want)
				return
			}
			first, second := busy(t, e, 0), busy(t, e, 1)
			p.trickle(args...)
			if e.memory() < int64(len(args[len(args)-1])) && args[0] != "ECHO" {
				t.Errorf("%s waits and is not counted: %d bytes", args[0], e.memory())
			}
			first()
			second()
			p.expect(want)
		}
		ask("+OK\r\n", "SET", a, value("a"))
		ask("+OK\r\n", "MSET", a, value("b"), b, value("c"))
		ask("*3\r\n$-1\r\n"+bulk(value("c"))+bulk(value("b")), "MGET", value("x"), b, a)
		ask(bulk(value("e")), "ECHO", value("e"))
		ask("$-1\r\n", "GET", value("x"))

		var many []string
		want := "*120002\r\n" + bulk(value("b")) + bulk(value("c")) + strings.Repeat("$-1\r\n", 120_000)
		many = append(many, "MGET", a, b)
		for i := range 120_000 {
			many = append(many, fmt.Sprint("absent ", i))
		}
		ask(want, many...)

		p.ask("+OK\r\n", "MULTI")
		p.trickle("SET", a, value("d"))
		p.expect("+QUEUED\r\n")
		p.trickle("MGET", a, value("x"))
		p.expect("+QUEUED\r\n")
		if info := p.session.Info(); info.MultiBytes < 2*size || info.HeldBytes < 2*size || e.memory() < 4*size {
			t.Errorf("%d bytes are queued, %d held", info.MultiBytes, info.HeldBytes)
		}
		ask("*2\r\n+OK\r\n*2\r\n"+bulk(value("d"))+"$-1\r\n", "EXEC")
		if held := p.session.Info().HeldBytes; held > 2*inputTrustBytes {
			t.Errorf("%d bytes are held by a client that waits for nothing", held)
		}

		// Behind a large command, others follow as usual.
		request := string(resp.AppendCommandString(nil, "SET", a, value("f"))) + string(resp.AppendCommandString(nil, "GET", a)) + "*1\r\n$4"
		p.feed(request[:70_000])
		if arriving := p.session.Info().ArgvBytes; arriving < 60_000 {
			t.Errorf("%d bytes of a command that arrives", arriving)
		}
		p.feed(request[70_000:])
		p.feed("\r\nMGET\r\n")
		p.wait("replies", func() bool { return strings.HasPrefix(string(p.out), "+OK\r\n"+bulk(value("f"))+"-ERR wrong number") })
		p.take()

		// One that is cut off, and one that is wrong in the middle, leave nothing.
		p.feed(request[:70_000])
		p.session.Closed(nil)
		p = connect(t, e)
		p.feed("*3\r\n$3\r\nSET\r\n$3000000\r\n" + value("k") + value("k") + "\r\nX")
		p.feed("\r\n")
		p.expect("-ERR Protocol error: expected '$', got 'X'\r\n")
		p.session.Closed(nil)
		quiet(t, e)
	}
}

// A command costs memory and work in proportion to its size, whatever it consists of, and also if it has to wait for its shard.
func TestLargeCommandIsCopiedOnce(t *testing.T) {
	for _, busyShards := range [][]int{{}, {0}, {1}, {0, 1}} {
		t.Run(fmt.Sprint("busy shards ", busyShards), func(t *testing.T) { checkCopiedOnce(t, busyShards) })
	}
}

func checkCopiedOnce(t *testing.T, busyShards []int) {
	e := newEngine(t, Options{}, onShards(2))
	p := connect(t, e)
	f := func(name string, count, size int) {
		t.Helper()
		request := resp.AppendCommandString(nil, append([]string{"DEL"}, strings.Fields(strings.Repeat(strings.Repeat("k", size)+" ", count))...)...)
		var releases []func()
		for _, index := range busyShards {
			releases = append(releases, busy(t, e, index))
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for sent := 0; sent < len(request); sent += 64 << 10 {
			p.session.Feed(request[sent:min(len(request), sent+64<<10)])
		}
		for _, release := range releases {
			release()
		}
		p.expect(":0\r\n")
		runtime.ReadMemStats(&after)
		// Besides the bytes, every argument has a place, a hash and so on.
		most := uint64(len(request) + len(request)/2 + 200*count + 4<<20)
		if took := after.TotalAlloc - before.TotalAlloc; took > most {
			t.Errorf("%s: %d bytes were allocated for %d", name, took, len(request))
		}
	}
	f("many large arguments", 20, 1_000_000)
	f("one very large argument", 1, 20_000_000)
	f("many small arguments", 100_000, 20)
}

// The memory of a large command serves the next one of any client of the loop, and goes when
// there is none for a while.
func TestLargeCommandsShareMemory(t *testing.T) {
	l, wake := loopOf(newEngine(t, Options{}, onShards(2)))
	defer l.Close()
	const size = 3_000_000
	begin := resp.AppendCommandString(nil, "SET", "k", strings.Repeat("v", size))
	begin, end := begin[:len(begin)-1], begin[len(begin)-1:]
	f := func(clients, least, most int) {
		t.Helper()
		var peers []*peer
		for range clients {
			p := connectTo(t, l, wake)
			p.feed(string(begin))
			peers = append(peers, p)
		}
		for _, p := range peers {
			p.feed(string(end))
			p.expect("+OK\r\n")
			p.session.Closed(nil)
		}
		if n := l.spareLarge.bytes; n < least*size || n > most*size+most*size/4 {
			t.Errorf("after %d clients %d bytes are kept, want those of %d to %d commands", clients, n, least, most)
		}
	}
	f(1, 1, 1)
	f(1, 1, 1)
	f(3, 3, 3)
	l.Tick(time.Now())
	f(2, 3, 3)
	l.Tick(time.Now()) // two were of use
	f(0, 2, 2)
	l.Tick(time.Now())
	f(0, 0, 0)
	f(40, 10, spareLargeBytes/size)
}

// What clients have sent and what has not run counts towards max_memory.
func TestQueuedCommandsCountAsMemory(t *testing.T) {
	e := newEngine(t, Options{}, onShards(2))
	set(t, e, "maxmemory", "20000000")
	p, other := connect(t, e), connect(t, e)
	p.ask("+OK\r\n", "MULTI")
	value := strings.Repeat("v", 1_000_000)
	const oom = "-OOM command not allowed when used memory > 'maxmemory'.\r\n"
	queued := 0
	for ; queued < 30; queued++ {
		if p.trickle("SET", "k", value); string(p.out) != "+QUEUED\r\n" {
			break
		}
		p.take()
	}
	p.expect(oom)
	if queued < 15 || queued > 20 {
		t.Errorf("%d commands of 1 MB were queued with a limit of 20 MB", queued)
	}
	set(t, e, "maxmemory", strconv.Itoa(queued*len(value))) // the refused command has left its room
	other.ask(oom, "SET", "a", "1")
	set(t, e, "maxmemory", "20000000")
	aborted := func() {
		t.Helper()
		p.send("EXEC")
		p.wait("the reply to EXEC", func() bool { return strings.HasSuffix(string(p.out), "\r\n") })
		if reply := p.take(); !strings.HasPrefix(reply, "-EXECABORT ") {
			t.Errorf("EXEC: %q", reply)
		}
	}
	aborted()
	other.ask("+OK\r\n", "SET", "a", "1")

	// Many small ones count as what they take.
	p.ask("+OK\r\n", "MULTI")
	for queued = 0; queued < 300_000; queued++ {
		if p.send("SET", "k", ""); string(p.out) != "+QUEUED\r\n" {
			break
		}
		p.take()
	}
	p.expect(oom)
	if queued < 50_000 {
		t.Errorf("%d small commands were queued", queued)
	}
	p.ask("+OK\r\n", "DISCARD")

	// A client that leaves takes its own with it.
	p.ask("+OK\r\n", "MULTI")
	p.trickle("SET", "k", strings.Repeat("v", 25_000_000))
	p.expect(oom)
	aborted()
	p.ask("+OK\r\n", "MULTI")
	p.trickle("SET", "k", strings.Repeat("v", 15_000_000))
	p.expect("+QUEUED\r\n")
	p.session.Closed(nil)
	other.trickle("SET", "a", strings.Repeat("v", 15_000_000))
	other.expect("+OK\r\n")
	other.session.Closed(nil)
	quiet(t, e)
}

// The bytes that a client may have sent are bounded over all that has not run.
func TestInputLimit(t *testing.T) {
	e := newEngine(t, Options{}, onShards(2))
	set(t, e, "client-query-buffer-limit", "5000000")
	value := strings.Repeat("v", 3_000_000)
	p := connect(t, e)
	p.trickle("SET", "k", value)
	p.expect("+OK\r\n")
	p.trickle("MSET", "k", value, "l", value)
	if !p.closed {
		t.Error("a command of 6 MB was taken with a limit of 5")
	}
	p = connect(t, e)
	p.ask("+OK\r\n", "MULTI")
	p.trickle("SET", "k", value)
	p.expect("+QUEUED\r\n")
	p.trickle("SET", "k", value)
	if !p.closed {
		t.Error("a transaction of 6 MB was taken with a limit of 5")
	}
	// Arguments without bytes cost as well.
	p = connect(t, e)
	p.feed("*1000000\r\n$3\r\nDEL\r\n")
	for range 100 {
		p.feed(strings.Repeat("$0\r\n\r\n", 9_999))
	}
	if !p.closed {
		t.Error("a million empty arguments were taken with a limit of 5 MB")
	}
}
