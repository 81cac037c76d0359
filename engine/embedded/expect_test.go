package embedded_test

import (
	"fmt"
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/internal/familykit"
	"hyperkv/resp"
)

// hearing keeps all replies.
type hearing struct {
	forgetful
	replies []byte
}

func (h *hearing) Write(p []byte)       { h.replies = append(h.replies, p...) }
func (h *hearing) WriteAnyway(p []byte) { h.Write(p) }

// What is expected does not run, whatever it is and whichever type its key has, and leaves nothing for what does.
func TestExpectedCommandsDoNotRun(t *testing.T) {
	e := familykit.NewEngine(t, map[string]string{"worker_threads": "3"}, embedded.Families()...)
	l := e.NewLoop(0, func() {})
	defer l.Close()
	out := new(hearing)
	s, err := l.Open(out, engine.ConnInfo{RemoteAddr: "127.0.0.1:1"})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Closed(nil)
	command := func(words ...string) []byte { return resp.AppendCommandString(nil, words...) }
	ask := func(words ...string) string {
		out.replies = nil
		for s.Feed(command(words...)); len(out.replies) == 0; {
			l.Woken()
		}
		return string(out.replies)
	}
	keys := []string{"absent", "string", "stream"}
	ask("SET", "string", "a")
	ask("XADD", "stream", "*", "f", "v")
	for _, adds := range []string{"RPUSH", "SADD", "HSET", "ZADD"} {
		for _, pairs := range []int{1, 100, 20_000} {
			words := []string{adds, fmt.Sprint(adds, pairs)}
			for i := range pairs {
				words = append(words, fmt.Sprint(i), fmt.Sprint("member:", i))
			}
			ask(words...)
			keys = append(keys, words[1])
		}
	}
	dumps := func() (all string) {
		for _, key := range keys {
			all += ask("DUMP", key)
		}
		return all
	}
	before, calls := dumps(), e.Calls()
	out.replies = nil
	for _, key := range keys {
		inputs := [][]byte{
			command("LPUSH", key, "x"), command("RPOP", key), command("SADD", key, "x", "y"), command("HSET", key, "x"),
			command("HSET", key, "x", "y", "z"), command("ZADD", key, "1", "x"), command("DEL", key), command("GET"),
			command("NOSUCH", key), command("FLUSHALL"), []byte("DEL " + key + "\r\n"), []byte("*0\r\n"), []byte("*2\r\n$-7\r\n"),
			append(command("DEL", key), command("PING")...),
		}
		for _, data := range inputs {
			for n := range data {
				l.Expect(s, data[:n+1])
			}
		}
		l.PrefetchExpected()
	}
	for range 1000 { // more than a burst has room for
		l.Expect(s, command("SET", "absent", "x"))
	}
	l.PrefetchExpected()
	if len(out.replies) > 0 || e.Calls() != calls {
		t.Errorf("%d commands have run, and answered %q", e.Calls()-calls, out.replies)
	}
	if got := ask("PING"); got != "+PONG\r\n" || dumps() != before {
		t.Errorf("PING is answered by %q, or the data has changed", got)
	}
}
