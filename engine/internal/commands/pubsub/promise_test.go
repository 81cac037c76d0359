package pubsub_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/internal/commands/connection"
	"hyperkv/engine/internal/commands/keys"
	"hyperkv/engine/internal/commands/pubsub"
	text "hyperkv/engine/internal/commands/strings"
	"hyperkv/engine/server"
	"hyperkv/internal/familykit"
	"hyperkv/resp"
)

// A recorder has what was written to it: what has to wait for the log, and what has not.
type recorder struct{ promised, free strings.Builder }

func (c *recorder) Write(p []byte)          { c.promised.Write(p) }
func (c *recorder) WriteAnyway(p []byte)    { c.free.Write(p) }
func (*recorder) Unsent() int               { return 0 }
func (*recorder) NotifyDrained(int, func()) {}
func (*recorder) Close()                    {}

// What tells of a change waits until that is kept, as a reply does. A message that somebody publishes
// does not.
func TestPushesPromise(t *testing.T) {
	e := familykit.NewEngine(t, map[string]string{"worker_threads": "2", "notify_keyspace_events": "KEA"},
		pubsub.Family, text.Family, keys.Family, server.Family, connection.Family)
	var woken atomic.Bool
	l := e.NewLoop(0, func() { woken.Store(true) })
	t.Cleanup(l.Close)
	open := func() (*recorder, func(args ...string)) {
		c := new(recorder)
		s, err := l.Open(c, engine.ConnInfo{RemoteAddr: "127.0.0.1:1"})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { s.Closed(nil) })
		return c, func(args ...string) {
			s.Feed(resp.AppendCommandString(nil, args...))
			for woken.Swap(false) {
				l.Woken()
			}
		}
	}
	subscriber, subscribe := open()
	reader, read := open()
	_, write := open()
	subscribe("PSUBSCRIBE", "*")
	read("HELLO", "3")
	read("CLIENT", "TRACKING", "ON")
	read("GET", "k")
	f := func(what string, c *recorder, promised, free int) {
		t.Helper()
		if n, m := strings.Count(c.promised.String(), what), strings.Count(c.free.String(), what); n != promised || m != free {
			t.Errorf("%s is promised %d times and said %d times, want %d and %d", what, n, m, promised, free)
		}
	}
	write("PUBLISH", "news", "hello")
	f("hello", subscriber, 0, 1)
	write("SET", "k", "1")
	f("__keyspace@0__:k", subscriber, 1, 0)
	f("__keyevent@0__:set", subscriber, 1, 0)
	f("invalidate", reader, 1, 0)
	write("PUBLISH", "news", "hello")
	f("hello", subscriber, 0, 2)
}

// A client hears of a change before the reply to what it sends afterwards, also if its loop comes to the
// socket first.
func TestNewsComeBeforeLaterReplies(t *testing.T) {
	e := familykit.NewEngine(t, map[string]string{"worker_threads": "1"}, text.Family, connection.Family)
	open := func() (*recorder, *engine.Session) {
		l, c := e.NewLoop(0, func() {}), new(recorder)
		s, err := l.Open(c, engine.ConnInfo{RemoteAddr: "127.0.0.1:1"})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { s.Closed(nil); l.Close() })
		return c, s
	}
	heard, reader := open()
	_, writer := open()
	run := func(s *engine.Session, line string) {
		s.Feed([]byte(line + "\n"))
		e.Shards.Shards[0].Do(func() {}) // it may have gone to the mailbox
	}
	run(reader, "HELLO 3")
	run(reader, "CLIENT TRACKING ON")
	run(reader, "GET k")
	run(writer, "SET k 1")
	run(reader, "CLIENT TRACKING OFF")
	if !strings.Contains(heard.promised.String(), "invalidate") {
		t.Error("the client keeps what has changed")
	}
}

// What has come for a client leaves before the replies to what it sends afterwards, and before its connection ends,
// also if its loop comes to the socket first.
func TestNothingOvertakesPushes(t *testing.T) {
	f := func(first, elsewhere string, last func(*engine.Session), want string) {
		t.Helper()
		e := familykit.NewEngine(t, map[string]string{"worker_threads": "1"}, pubsub.Family, server.Family, connection.Family)
		open := func(out engine.Outlet, line string) *engine.Session {
			l := e.NewLoop(0, func() {})
			s, err := l.Open(out, engine.ConnInfo{RemoteAddr: "127.0.0.1:1"})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { s.Closed(nil); l.Close() })
			s.Feed([]byte(line + "\n"))
			return s
		}
		var heard transcript
		s := open(&heard, first)
		open(new(transcript), elsewhere)
		if last(s); !strings.Contains(heard.String(), want) {
			t.Errorf("after %q it has heard %q, want %q in it", first, heard.String(), want)
		}
	}
	send := func(line string) func(*engine.Session) {
		return func(s *engine.Session) { s.Feed([]byte(line + "\n")) }
	}
	message := bulks("message", "news", "hello")
	f("SUBSCRIBE news", "PUBLISH news hello", send("QUIT"), message+"+OK\r\n")
	f("SUBSCRIBE news", "PUBLISH news hello", send("PING"), message+bulks("pong", ""))
	f("SUBSCRIBE news", "PUBLISH news hello", (*engine.Session).InputEnded, message)
	f("HELLO 3\nSUBSCRIBE news", "PING", send("PUBLISH news hello\nQUIT"), ":1\r\n>"+message[1:]+"+OK\r\n")
	f("MONITOR", "ECHO hello", send("QUIT"), `"ECHO" "hello"`+"\r\n+OK\r\n")
}

// The same holds for the end of a client that another has killed: it runs nothing more.
func TestKilledClientRunsNothing(t *testing.T) {
	h := newLoops(t, 1)
	var heard transcript
	s := h.open(0, &heard)
	s.Kill(nil)
	if s.Feed([]byte("PUBLISH news hello\n")); heard.Len() > 0 {
		t.Errorf("it is answered %q", heard.String())
	}
}
