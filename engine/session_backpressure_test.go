package engine

import (
	"strings"
	"testing"
	"time"
)

// A socketPeer is a peer whose input stays unread while reading is paused.
type socketPeer struct {
	*peer
	replicaWaits               int
	paused                     bool
	uncommitted, withoutCommit int
}

func connectSocket(t *testing.T, e *Engine) *socketPeer {
	p := &socketPeer{peer: connect(t, e)}
	p.session.socket = p
	return p
}

func (p *socketPeer) NoteReplicaWait() { p.replicaWaits++ }
func (p *socketPeer) PauseReading()    { p.paused = true }
func (p *socketPeer) ResumeReading()   { p.paused = false }
func (p *socketPeer) Uncommitted() int { return p.uncommitted }
func (p *socketPeer) WriteWithoutCommit(b []byte) {
	p.withoutCommit += len(b)
	p.Write(b)
}

// offer feeds input until reading is paused, and returns the rest.
func (p *socketPeer) offer(input string) (rest string) {
	for input != "" && !p.paused {
		n := min(len(input), 64<<10)
		p.feed(input[:n])
		input = input[n:]
	}
	return input
}

func (p *socketPeer) tick() { p.session.loop.Tick(time.Now()) }

// Whatever the server itself makes a session wait for, the session holds little input, and runs all of it afterwards.
func TestFastSenderIsPaused(t *testing.T) {
	for name, begin := range map[string]func(*Engine, *socketPeer) (end func()){
		"a busy shard": func(e *Engine, _ *socketPeer) func() { return busy(t, e, 0) },
		"a transaction": func(e *Engine, p *socketPeer) func() {
			defer p.feed(repeat(1, "MULTI") + repeat(1, "GET", "a") + repeat(1, "EXEC"))
			return busy(t, e, 0)
		},
		"a lagging AOF": func(e *Engine, _ *socketPeer) func() {
			e.SetJournalLagging(true)
			return func() { e.SetJournalLagging(false) }
		},
		"uncommitted replies": func(_ *Engine, p *socketPeer) func() {
			p.uncommitted = outputHoldBytes + 1
			return func() { p.uncommitted = 0; p.read() }
		},
	} {
		for _, size := range []int{1000, 100_000, 2 * readAheadBytes} {
			e := newEngine(t, Options{}, onShards(1))
			p := connectSocket(t, e)
			end, count := begin(e, p), 4<<20/size
			input := repeat(count, "SET", "a", strings.Repeat("v", size)) + repeat(1, "ECHO", "end")
			rest := input
			for range 2 * stalledTicksMax {
				rest = p.offer(rest)
				p.tick()
			}
			if taken := len(input) - len(rest); taken >= 1<<20 {
				t.Errorf("%s, values of %d bytes: %d bytes were read", name, size, taken)
			}
			end()
			p.wait(name, func() bool {
				rest = p.offer(rest)
				return strings.HasSuffix(string(p.out), strings.Repeat("+OK\r\n", count)+"$3\r\nend\r\n")
			})
		}
	}
}

// A client that sends a whole pipeline before it reads waits for no tick, and is paused before any limit would close it.
func TestWholePipelineIsReadWhileMemoryIsSpare(t *testing.T) {
	input := repeat(700, "SET", "a", strings.Repeat("v", 100_000))
	f := func(leastMiB, mostMiB int, settings ...string) {
		t.Helper()
		e := newEngine(t, Options{}, onShards(1))
		for i := 0; i < len(settings); i += 2 {
			set(t, e, settings[i], settings[i+1])
		}
		p := connectSocket(t, e)
		p.deaf = true
		p.feed(repeat(50, "BIG", "100000"))
		p.wait("a hold", func() bool { return p.session.suspended == waitOutput })
		if taken := (len(input) - len(p.offer(input))) >> 20; taken < leastMiB || taken > mostMiB || p.session.closed || p.session.Killed() || e.outOfMemory() {
			t.Errorf("%v: %d MiB were read; closed: %v", settings, taken, p.session.closed)
		}
	}
	f(60, 63)
	f(60, 63, "maxmemory", "1gb")
	f(10, 22, "maxmemory", "64mb")
	f(5, 7, "client-query-buffer-limit", "8mb")
	f(5, 16, "maxmemory-clients", "32mb")
	f(5, 18, "database-limits", "db=0 maxmemory=32mb")
}

// Without memory to spare, a client that reads slowly stays paused. One that does not read at all is read from, so that it can come to its replies.
func TestPauseForOutputNeedsProgress(t *testing.T) {
	p := connectSocket(t, newEngine(t, Options{}, onShards(1)))
	set(t, p.session.engine, "maxmemory", "1mb")
	p.deaf = true
	p.feed(repeat(100, "BIG", "100000"))
	p.wait("a hold", func() bool { return p.session.suspended == waitOutput })
	rest := repeat(8<<10, "GET", strings.Repeat("k", 1000))
	for i := range 100 {
		rest = p.offer(rest)
		p.unread -= 1 - i%2
		p.tick()
	}
	if waiting := p.session.input.waitingBytes(); waiting >= 1<<20 {
		t.Errorf("%d bytes of a slow reader wait", waiting)
	}
	for range stalledTicksMax {
		p.tick()
		rest = p.offer(rest)
	}
	if rest != "" {
		t.Errorf("%d bytes of a client that does not read are left", len(rest))
	}
}

func TestWaitingInputIsNotCopiedWithEachTick(t *testing.T) {
	p := connect(t, newEngine(t, Options{}, onShards(1)))
	p.send("WAIT", "1", "0")
	in, copies := &p.session.input, 0
	p.feed(strings.Repeat("x", 1<<20))
	for range 20 {
		before := &in.buffer[0]
		p.feed("x")
		if in.trim(inputIdle); before != &in.buffer[0] {
			copies++
		}
	}
	if copies > 1 {
		t.Errorf("the input was copied %d times", copies)
	}
}

// Reading resumes when the session comes to a wait that only another client can end.
func TestClientPauseResumesReading(t *testing.T) {
	e := newEngine(t, Options{}, onShards(1))
	p := connectSocket(t, e)
	e.SetJournalLagging(true)
	rest := p.offer(repeat(4<<10, "SET", "a", strings.Repeat("v", 1000)))
	e.Pause(time.Hour, false)
	defer e.Unpause()
	e.SetJournalLagging(false)
	if p.settle(); rest == "" || p.offer(rest) != "" {
		t.Errorf("%d bytes were left during the lag; paused afterwards: %v", len(rest), p.paused)
	}
}

func TestWritesWaitForLaggingJournal(t *testing.T) {
	e := newEngine(t, Options{}, onShards(2))
	writer, transaction, gone, reader := connect(t, e), connect(t, e), connect(t, e), connect(t, e)
	e.SetJournalLagging(true)
	writer.feed(repeat(1, "GET", "a") + repeat(1, "SET", "a", "1") + repeat(1, "GET", "a"))
	writer.expect("$-1\r\n")
	transaction.feed(repeat(1, "MULTI") + repeat(1, "SET", "b", "2") + repeat(1, "EXEC"))
	transaction.expect("+OK\r\n+QUEUED\r\n")
	gone.send("SET", "c", "3")
	gone.session.Closed(nil)
	reader.ask("*3\r\n$-1\r\n$-1\r\n$-1\r\n", "MGET", "a", "b", "c")
	if waiting, held := len(e.stalls.sessions[stallJournal.row()]), e.Shards.ExpiryHeld.Load(); waiting != 2 || held != 1 {
		t.Errorf("%d sessions wait, and expiry is held %d times", waiting, held)
	}
	e.SetJournalLagging(false)
	writer.expect("+OK\r\n$1\r\n1\r\n")
	transaction.expect("*1\r\n+OK\r\n")
	reader.ask("$-1\r\n", "GET", "c")
}

func TestOnlyRepliesWithoutDataSkipTheCommit(t *testing.T) {
	p := connectSocket(t, newEngine(t, Options{}, onShards(1)))
	f := func(skips bool, input, want string) {
		t.Helper()
		p.withoutCommit = 0
		p.feed(input)
		if p.expect(want); skips != (p.withoutCommit > 0) {
			t.Errorf("%q: %d bytes have left without a commit", input, p.withoutCommit)
		}
	}
	f(true, "ECHO x\r\n", "$1\r\nx\r\n")
	f(false, "GET a\r\n", "$-1\r\n")
	f(false, "GET a\r\nECHO x\r\n", "$-1\r\n$1\r\nx\r\n")
	f(false, "ECHO x\r\nSET a 1\r\n", "$1\r\nx\r\n+OK\r\n")
}
