package engine

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/resp"
)

func TestWaitingCommandIsKeptParsed(t *testing.T) {
	e := newEngine(t, Options{}, onShards(2))
	p := connect(t, e)
	e.Pause(time.Hour, false)
	waits, behind := resp.AppendCommandString(nil, "SET", "k", "v"), "GET k\r\n"
	data := fmt.Appendf(nil, "GET k\r\n%s%s", waits, behind)
	p.session.Feed(data)
	clear(data) // the network uses its buffer again
	p.expect("$-1\r\n")

	in := &p.session.input
	if p.session.suspended != waitStall || len(in.parsed) != 1 || string(in.buffer) != behind {
		t.Fatalf("suspended for %d, with %d parsed commands and %q", p.session.suspended, len(in.parsed), in.buffer)
	}
	if shown, want := p.session.Info().InputBytes, int64(len(waits)+len(behind)); shown != want {
		t.Errorf("CLIENT LIST shows %d bytes of input, want %d", shown, want)
	}
	e.Unpause()
	p.expect("+OK\r\n$1\r\nv\r\n")
	if shown := p.session.Info().InputBytes; shown != 0 || in.parsedRoom != 0 {
		t.Errorf("%d bytes of input are left, in %d of memory", shown, in.parsedRoom)
	}
}

func TestWaitingCommandCountsTowardsTheQueryBuffer(t *testing.T) {
	e := newEngine(t, Options{}, onShards(1))
	set(t, e, "client-query-buffer-limit", "1mb")
	p := connect(t, e)
	e.Pause(time.Hour, false)
	value := strings.Repeat("v", 600<<10)
	if p.send("SET", "a", value); p.closed {
		t.Fatal("closed below the limit")
	}
	if p.send("SET", "b", value); !p.closed {
		t.Error("not closed above the limit")
	}
	p.session.Closed(nil)
	quiet(t, e)
}

// However the input is cut, and whatever is peeked at, skipped or put back, each command is handed out once, in its order.
func TestRequestReaderKeepsTheOrder(t *testing.T) {
	e := newEngine(t, Options{}, onShards(1))
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		s := connect(t, e).session
		r, b := &s.loop.requests, &s.loop.burst
		const commands = 3 * aheadMax
		var unsent []byte
		for i := range commands {
			unsent = append(unsent, []string{"", "", "\r\n", "*0\r\n"}[random.IntN(4)]...) // empty commands
			if random.IntN(2) == 0 {
				unsent = resp.AppendCommandString(unsent, "ECHO", strconv.Itoa(i))
			} else {
				unsent = fmt.Appendf(unsent, "ECHO %d\r\n", i)
			}
		}
		check := func(args [][]byte, number int) {
			if len(args) != 2 || string(args[0]) != "ECHO" || string(args[1]) != strconv.Itoa(number) {
				t.Fatalf("seed %d: %q instead of command %d", seed, args, number)
			}
		}
		var data []byte
		for taken, rounds := 0, 0; taken < commands; rounds++ {
			if rounds > 100*commands {
				t.Fatalf("seed %d: stuck at command %d", seed, taken)
			}
			arrived := min(random.IntN(1<<random.IntN(15)+1), len(unsent))
			data, unsent = append(data, unsent[:arrived]...), unsent[arrived:]
			r.begin(s, data)
			for {
				args, err := r.next(b)
				if err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
				if len(args) == 0 {
					break
				}
				peeked := 0
				for wanted := random.IntN(1 << random.IntN(10)); peeked < wanted; peeked++ {
					ahead, found := r.peek(peeked)
					if !found {
						break
					}
					check(ahead.args, taken+1+peeked)
				}
				if check(args, taken); random.IntN(8) == 0 {
					r.putBack(args)
					break
				}
				skipped := random.IntN(min(peeked, 4) + 1)
				r.skip(skipped)
				taken += 1 + skipped
			}
			rest := append([]byte(nil), data[r.end():]...)
			clear(data) // which was borrowed
			data = rest
		}
		if !s.input.empty() || s.input.parsedBytes != 0 || s.input.parsedRoom != 0 {
			t.Fatalf("seed %d: %d commands of %d bytes are left", seed, len(s.input.parsed), s.input.parsedBytes)
		}
	}
}

// A flush between two commands keeps the burst's arguments, so a pipeline that flushes all the time must not collect them.
func TestArgumentsOfABurstAreBounded(t *testing.T) {
	e := newEngine(t, Options{}, onShards(2))
	p := connect(t, e)
	a, b := keyOn(e, 0, 0), keyOn(e, 1, 0)
	p.feed(strings.Repeat("GET "+a+"\r\nMGET "+a+" "+b+"\r\n", 10*burstMax))
	p.expect(strings.Repeat("$-1\r\n*2\r\n$-1\r\n$-1\r\n", 10*burstMax))
	if room := cap(p.session.loop.burst.args); room > 6*burstMax {
		t.Errorf("the loop keeps room for %d arguments", room)
	}
}

// closesAtOnce is a connection that tells its session of the end inside Close, as an embedded client does.
type closesAtOnce struct{ *peer }

func (c closesAtOnce) Close() {
	c.peer.Close()
	c.session.Closed(nil)
}

// The reply of a transaction ends the connection while the session is still suspended for that transaction.
func TestSessionThatClosesWithItsTransactionLeavesNothing(t *testing.T) {
	e := newEngine(t, Options{}, onShards(1))
	p := connect(t, e)
	p.session.out = closesAtOnce{p}
	p.session.Track(TrackingOptions{})
	release := busy(t, e, 0)
	p.feed("MULTI\r\nSET k v\r\nSUICIDE\r\nEXEC\r\n")
	release()
	p.expect("+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n+OK\r\n")
	if n := e.TrackingStats().Clients; !p.closed || n != 0 {
		t.Errorf("closed: %v; %d clients are tracked", p.closed, n)
	}
}
