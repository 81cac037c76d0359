package pubsub_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/internal/commands/pubsub"
	"hyperkv/internal/clock"
	"hyperkv/internal/config"
	"hyperkv/resp"
)

// loopsByHand are loops whose wake-ups come when the test says so.
type loopsByHand struct {
	t      testing.TB
	engine *engine.Engine
	loops  []*engine.Loop
	woken  []bool
}

func newLoops(t testing.TB, n int, more ...engine.Command) *loopsByHand {
	t.Helper()
	cfg, err := config.FromMap(map[string]string{"worker_threads": "2"})
	if err != nil {
		t.Fatal(err)
	}
	families := []engine.Family{pubsub.Family, {Name: "test", Commands: more}}
	e, err := engine.New(engine.Options{Config: cfg, Families: families, Clock: clock.System{}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { e.Close() })
	h := &loopsByHand{t: t, engine: e, woken: make([]bool, n)}
	for i := range n {
		l := e.NewLoop(i, func() { h.woken[i] = true })
		t.Cleanup(l.Close)
		h.loops = append(h.loops, l)
	}
	return h
}

func (h *loopsByHand) open(loop int, out engine.Outlet) *engine.Session {
	h.t.Helper()
	s, err := h.loops[loop].Open(out, engine.ConnInfo{RemoteAddr: "127.0.0.1:1"})
	if err != nil {
		h.t.Fatal(err)
	}
	h.t.Cleanup(func() { s.Closed(nil) })
	return s
}

// look has a loop look at what it was woken for, and says whether it was.
func (h *loopsByHand) look(loop int) bool {
	woken := h.woken[loop]
	h.woken[loop] = false
	if woken {
		h.loops[loop].Woken()
	}
	return woken
}

func (h *loopsByHand) settle() {
	for again := true; again; {
		again = false
		for i := range h.loops {
			again = h.look(i) || again
		}
	}
}

// transcript keeps what a client is sent.
type transcript struct{ strings.Builder }

func (c *transcript) Write(p []byte)            { c.Builder.Write(p) }
func (c *transcript) WriteAnyway(p []byte)      { c.Write(p) }
func (c *transcript) Unsent() int               { return 0 }
func (c *transcript) NotifyDrained(int, func()) {}
func (c *transcript) Close()                    {}

func bulks(kind string, words ...string) string {
	b := fmt.Appendf(nil, "*%d\r\n$%d\r\n%s\r\n", len(words)+1, len(kind), kind)
	for _, word := range words {
		b = fmt.Appendf(b, "$%d\r\n%s\r\n", len(word), word)
	}
	return string(b)
}

// Whoever subscribes when a message is published hears it, and nobody else, while subscriptions come and
// go on several loops; and all hear the messages in the order in which they were published.
func TestEachSubscriberHearsAllInOrder(t *testing.T) {
	const loops = 3
	names, patterns := []string{"a", "ab", "b"}, []string{"a*", "*b", "c"}
	type client struct {
		session       *engine.Session
		heard         transcript
		want          strings.Builder
		name, pattern string // that it subscribes to
	}
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 1))
		h := newLoops(t, loops)
		clients := make([]client, 7)
		for i := range clients {
			clients[i].session = h.open(r.IntN(loops), &clients[i].heard)
		}
		var publishers [loops]*engine.Session
		var replies [loops]transcript
		for i := range publishers {
			publishers[i] = h.open(i, &replies[i])
		}
		change := func(c *client, kind string, was *string, name string) {
			word, subscriptions := strings.ToLower(kind+"subscribe"), 0
			switch {
			case *was == "":
				*was = name
			default:
				word, name, *was = strings.ToLower(kind+"unsubscribe"), *was, ""
			}
			for _, name := range []string{c.name, c.pattern} {
				if name != "" {
					subscriptions++
				}
			}
			c.session.Feed(resp.AppendCommandString(nil, word, name))
			fmt.Fprintf(&c.want, "*3\r\n$%d\r\n%s\r\n$%d\r\n%s\r\n:%d\r\n", len(word), word, len(name), name, subscriptions)
		}
		for step := range 300 {
			if r.IntN(3) == 0 {
				if c := &clients[r.IntN(len(clients))]; r.IntN(2) == 0 {
					change(c, "", &c.name, names[r.IntN(len(names))])
				} else {
					change(c, "p", &c.pattern, patterns[r.IntN(len(patterns))])
				}
			}
			var burst []byte
			var counts strings.Builder
			for i := range 1 + r.IntN(4) {
				name, text := names[r.IntN(len(names))], fmt.Sprint(step, ".", i)
				if r.IntN(50) == 0 {
					text += strings.Repeat("x", 10_000<<r.IntN(4))
				}
				burst = resp.AppendCommandString(burst, "PUBLISH", name, text)
				count := 0
				for j := range clients {
					c := &clients[j]
					if c.name == name {
						count++
						c.want.WriteString(bulks("message", name, text))
					}
					if c.pattern == "a*" && name[0] == 'a' || c.pattern == "*b" && name[len(name)-1] == 'b' {
						count++
						c.want.WriteString(bulks("pmessage", c.pattern, name, text))
					}
				}
				fmt.Fprintf(&counts, ":%d\r\n", count)
			}
			from := r.IntN(loops)
			replies[from].Reset()
			publishers[from].Feed(burst)
			if got := replies[from].String(); got != counts.String() {
				t.Fatalf("seed %d, step %d: replies %q, want %q", seed, step, got, counts.String())
			}
			h.look(r.IntN(loops))
		}
		h.settle()
		for i := range clients {
			if got, want := clients[i].heard.String(), clients[i].want.String(); got != want {
				at := 0
				for at < min(len(got), len(want)) && got[at] == want[at] {
					at++
				}
				t.Fatalf("seed %d, client %d: %d bytes, want %d; they differ at %d:\n%.200q\n%.200q", seed, i, len(got), len(want), at, got[at:], want[at:])
			}
		}
	}
}

// What a client publishes to another loop is on its way before its next command takes effect: whoever
// publishes there because of that is heard later.
func TestPublishedBeforeWhatFollows(t *testing.T) {
	var follow func()
	h := newLoops(t, 2, engine.Command{Name: "FOLLOW", Arity: 1, Summary: "Has an effect.", Session: func(c *engine.Context) error {
		follow()
		return c.Reply.Int(0)
	}})
	var heard, replies transcript
	h.open(1, &heard).Feed(resp.AppendCommandString(nil, "SUBSCRIBE", "news"))
	other := h.open(1, &replies)
	follow = func() { other.Feed(resp.AppendCommandString(nil, "PUBLISH", "news", "effect")) }
	heard.Reset()
	burst := resp.AppendCommandString(nil, "PUBLISH", "news", "cause")
	h.open(0, &replies).Feed(resp.AppendCommandString(burst, "FOLLOW"))
	h.settle()
	if want := bulks("message", "news", "cause") + bulks("message", "news", "effect"); heard.String() != want {
		t.Errorf("heard %q, want %q", heard.String(), want)
	}
}
