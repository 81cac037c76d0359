package engine

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"hyperkv/resp"
)

func (p *peer) room() int { return cap(p.session.input.buffer) }

// tick is a tick of the loop, ahead of now.
func (p *peer) tick(ahead time.Duration) { p.session.loop.Tick(time.Now().Add(ahead)) }

// The input buffer is there for commands in pieces, and no longer than needed.
func TestInputBuffer(t *testing.T) {
	p := connect(t, newEngine(t, Options{}, onShards(2)))
	p.ask("+OK\r\n", "SET", "a", "1")
	if p.room() != 0 {
		t.Errorf("%d bytes after a command in one piece", p.room())
	}

	p.feed("*3\r\n$3\r\nSET\r\n$1\r\na")
	if p.room() != inputBytes {
		t.Errorf("%d bytes for a piece", p.room())
	}
	p.feed("\r\n$1\r\n2\r\n")
	p.expect("+OK\r\n")
	p.tick(0)
	if p.room() != inputBytes || p.session.input.trusted != 0 {
		t.Errorf("%d bytes after the rest, %d trusted", p.room(), p.session.input.trusted)
	}
	p.tick(3 * time.Second)
	if p.room() != 0 {
		t.Errorf("%d bytes after a while", p.room())
	}

	// A large argument has room from the start, and the room stays while it arrives.
	value := strings.Repeat("v", 1_000_000)
	request := string(resp.AppendCommandString(nil, "SET", "a", value))
	p.feed(request[:40])
	p.tick(0)
	p.tick(0)
	p.feed(request[40:41])
	p.tick(0)
	if p.room() < len(value) {
		t.Errorf("%d bytes for what was announced", p.room())
	}
	if p.session.input.trusted != p.room() || p.session.loop.trusted != p.room() {
		t.Errorf("%d and %d trusted, %d made", p.session.input.trusted, p.session.loop.trusted, p.room())
	}
	p.tick(3 * time.Second)
	if p.room() != 41 || p.session.loop.trusted != 0 {
		t.Errorf("%d bytes after silence, %d trusted", p.room(), p.session.loop.trusted)
	}
	p.feed(request[41:])
	p.expect("+OK\r\n")

	// What it needed of late is kept for the next one, for one tick.
	p.feed(request[:len(request)/2])
	p.feed(request[len(request)/2:])
	p.expect("+OK\r\n")
	kept := func() int { return p.room() + cap(p.session.loop.spareInput.buffer) }
	p.tick(0)
	if kept() < len(value) {
		t.Errorf("%d bytes right after a large command", kept())
	}
	p.tick(0)
	if kept() > inputBytes {
		t.Errorf("%d bytes a little later", kept())
	}
}

// feedInPieces feeds a request, and returns the buffers in which its pieces have waited.
func (p *peer) feedInPieces(request string, pieceBytes int) map[*byte]bool {
	buffers := map[*byte]bool{}
	for piece := range slices.Chunk([]byte(request), pieceBytes) {
		if p.feed(string(piece)); len(p.session.input.buffer) > 0 {
			buffers[&p.session.input.buffer[0]] = true
		}
	}
	return buffers
}

func TestClientsShareOneBufferForLongCommands(t *testing.T) {
	l, wake := loopOf(newEngine(t, Options{}, onShards(1)))
	t.Cleanup(l.Close)
	buffers := map[*byte]bool{}
	for i := range 20 {
		p, value := connectTo(t, l, wake), strings.Repeat(string(rune('a'+i)), 100_000-1000*i)
		maps.Copy(buffers, p.feedInPieces(string(resp.AppendCommandString(nil, "SET", "k", value)), 32<<10))
		p.expect("+OK\r\n")
		p.ask(fmt.Sprintf("$%d\r\n%s\r\n", len(value), value), "GET", "k")
		p.tick(0)
	}
	if len(buffers) != 1 {
		t.Errorf("%d buffers for commands that came one after the other", len(buffers))
	}

	// Two commands that arrive at the same time have a buffer each, and a short one does not pay for a long buffer.
	first, second, short := connectTo(t, l, wake), connectTo(t, l, wake), connectTo(t, l, wake)
	echo := func(letter string, bytes int) (request, reply string) {
		value := strings.Repeat(letter, bytes)
		return string(resp.AppendCommandString(nil, "ECHO", value)), fmt.Sprintf("$%d\r\n%s\r\n", bytes, value)
	}
	request, _ := echo("s", 20_000)
	if short.feed(request[:10_000]); short.room() > 2*len(request) {
		t.Errorf("%d bytes of room for a command of %d", short.room(), len(request))
	}
	firstRequest, firstReply := echo("x", 90_000)
	secondRequest, secondReply := echo("y", 90_000)
	for range 3 {
		first.feed(firstRequest[:50_000])
		second.feed(secondRequest[:50_000])
		first.feed(firstRequest[50_000:] + firstRequest[:10])
		second.feed(secondRequest[50_000:])
		first.feed(firstRequest[10:])
		first.expect(firstReply + firstReply)
		second.expect(secondReply)
	}
}

func TestManyArgumentsAreNotCopiedForEach(t *testing.T) {
	p := connect(t, newEngine(t, Options{}, onShards(1)))
	args := []string{"MSET"}
	for i := range 90 {
		args = append(args, fmt.Sprint(i), strings.Repeat("v", 10_000))
	}
	if buffers := p.feedInPieces(string(resp.AppendCommandString(nil, args...)), 16<<10); len(buffers) > 8 {
		t.Errorf("%d buffers for one command", len(buffers))
	}
	p.expect("+OK\r\n")
}

// Many clients that announce much and send nothing cannot fill the memory.
func TestInputOnTrustIsBounded(t *testing.T) {
	l, wake := loopOf(newEngine(t, Options{}, onShards(1)))
	t.Cleanup(l.Close)
	var peers []*peer
	sum := func() (n int) {
		for _, p := range peers {
			n += p.room()
		}
		return n
	}
	const clients = 3 * loopTrustBytes / inputTrustBytes
	for range clients {
		p := connectTo(t, l, wake)
		peers = append(peers, p)
		p.feed(fmt.Sprintf("*2\r\n$4\r\nECHO\r\n$%d\r\n", inputTrustBytes-4<<10))
	}
	if n := sum(); n > loopTrustBytes+clients*64 || n < loopTrustBytes/2 {
		t.Errorf("%d bytes of room", n)
	}
	huge := connectTo(t, l, wake)
	huge.feed("*2\r\n$4\r\nECHO\r\n$500000000\r\n")
	if huge.room() > 64 {
		t.Errorf("%d bytes for a large announcement", huge.room())
	}
	huge.session.Closed(nil)
	for _, p := range peers {
		p.session.Closed(nil)
	}
	if l.trusted != 0 {
		t.Errorf("%d trusted after all have left", l.trusted)
	}
}

// Writes are refused while replicas are asked for, of which there are none.
func TestNoReplicas(t *testing.T) {
	e := newEngine(t, Options{}, onShards(2))
	p := connect(t, e)
	p.ask("+OK\r\n", "MULTI")
	p.ask("+QUEUED\r\n", "SET", "a", "1")
	set(t, e, "min-replicas-to-write", "1")
	p.ask("-EXECABORT Transaction discarded because of: NOREPLICAS Not enough good replicas to write.\r\n", "EXEC")
	p.ask("-NOREPLICAS Not enough good replicas to write.\r\n", "SET", "a", "1")
	p.ask("-NOREPLICAS Not enough good replicas to write.\r\n", "MSET", "a", "1", "b", "2")
	p.ask("$-1\r\n", "GET", "a")
	p.ask("+OK\r\n", "MULTI")
	p.ask("+QUEUED\r\n", "GET", "a")
	p.ask("*1\r\n$-1\r\n", "EXEC")
	set(t, e, "min-replicas-max-lag", "0")
	p.ask("+OK\r\n", "SET", "a", "1")
}

// EXEC needs memory if what is queued does.
func TestExecOutOfMemory(t *testing.T) {
	e := newEngine(t, Options{}, onShards(2))
	p, other := connect(t, e), connect(t, e)
	other.ask("+OK\r\n", "SET", "x", "1")
	p.ask("+OK\r\n", "MULTI")
	p.ask("+QUEUED\r\n", "SET", "a", "1")
	other.ask("+OK\r\n", "MULTI")
	other.ask("+QUEUED\r\n", "GET", "x")
	set(t, e, "maxmemory", "1")
	p.ask("-EXECABORT Transaction discarded because of: OOM command not allowed when used memory > 'maxmemory'.\r\n", "EXEC")
	other.ask("*1\r\n$1\r\n1\r\n", "EXEC")
}

func TestLongReadsAreNotCopiedBehindAnIncompleteCommand(t *testing.T) {
	p := connect(t, newEngine(t, Options{}, onShards(1)))
	const commands = 40
	request := resp.AppendCommandString(nil, "SET", "a", strings.Repeat("v", 10_000))
	for read := range slices.Chunk(bytes.Repeat(request, commands), 64<<10) {
		p.session.Feed(read)
	}
	if p.expect(strings.Repeat("+OK\r\n", commands)); p.room() > 2*inputBytes {
		t.Errorf("the buffer has grown to %d bytes", p.room())
	}
}

// The pipelines have large commands, commands that suspend the session, and an end in the middle of a read.
func TestLongReadsMayEndAnywhere(t *testing.T) {
	e, r := newEngine(t, Options{}, onShards(2)), rand.New(rand.NewPCG(1, 2))
	for round := range 40 {
		var requests []byte
		var want strings.Builder
		add := func(reply string, args ...string) {
			requests = resp.AppendCommandString(requests, args...)
			want.WriteString(reply)
		}
		for i := range 30 {
			size := r.IntN([]int{20, 1500, 20_000, 40_000}[r.IntN(4)])
			if r.IntN(100) == 0 {
				size += largeBytes
			}
			key, value := fmt.Sprint("key", i), strings.Repeat(string(rune('A'+i)), size)
			add("+OK\r\n", "MSET", key, value, "other", value[:r.IntN(size+1)*r.IntN(2)])
			add(fmt.Sprintf("$%d\r\n%s\r\n", size, value), []string{"GET", "GET", "LGET"}[r.IntN(3)], key)
			add("$1\r\nx\r\n", "HERE", "x")
		}
		if round%2 == 0 {
			add("+OK\r\n", "QUIT")
			add("", "ECHO", strings.Repeat("x", 60_000))
		}
		p := connect(t, e)
		for read := range slices.Chunk(requests, inputBytes+r.IntN(48<<10)) {
			p.session.Feed(read)
			clear(read) // it was only borrowed
			p.wait("the session to go on", func() bool { return p.session.suspended == notSuspended })
		}
		p.expect(want.String())
	}
}

func TestLongArgumentsMayBeReadIntoTheBuffer(t *testing.T) {
	p, r := connect(t, newEngine(t, Options{}, onShards(2))), rand.New(rand.NewPCG(1, 2))
	var requests []byte
	var want strings.Builder
	for i := range 40 {
		value := strings.Repeat(fmt.Sprint(i, "-"), r.IntN(100_000))
		requests = resp.AppendCommandString(requests, "MSET", "a", value, "b", value)
		requests = resp.AppendCommandString(requests, []string{"GET", "LGET"}[i%2], "b")
		fmt.Fprintf(&want, "+OK\r\n$%d\r\n%s\r\n", len(value), value)
	}
	total, inPlace := len(requests), 0
	for len(requests) > 0 {
		read := requests[:min(len(requests), 1+r.IntN(64<<10))]
		if room := p.session.loop.InputRoom(p.session); room != nil {
			read = room[:copy(room, read)]
			inPlace += len(read)
		}
		p.session.Feed(read)
		requests = requests[len(read):]
		p.wait("the session to go on", func() bool { return p.session.suspended == notSuspended && !p.session.yielded })
	}
	if p.expect(want.String()); inPlace < total/2 {
		t.Errorf("%d of %d bytes were read in place", inPlace, total)
	}
}
