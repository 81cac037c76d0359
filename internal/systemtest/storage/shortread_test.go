package storage

import (
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

func TestShortReadIsNotFollowedByARemoval(t *testing.T) {
	t.Parallel()
	_, name := pretend()
	s := startLong(t, name, queues[1])
	script := func(body string) []string { return []string{"EVAL", body, "0"} }
	const trimInScript = "return redis.call('xtrim', 'q', 'maxlen', 0)"
	f := func(read, removal []string, readIsRefused bool) {
		t.Helper()
		s.do("MULTI")
		testkit.Must(t, s, read...)
		testkit.Must(t, s, removal...)
		replies := testkit.Must(t, s, "EXEC").Elems
		if (replies[0].Err() != nil) != readIsRefused || replies[1].Err() == nil {
			t.Errorf("%q and %q answer %.100s and %.100s", read, removal, replies[0].String(), replies[1].String())
		}
		s.expect("XLEN q", "16000")
	}
	trim := words("XTRIM q MAXLEN 0")
	f(words("XREADGROUP GROUP g c STREAMS q >"), trim, false)
	f(words("XREADGROUP GROUP g c COUNT 9000 STREAMS q >"), script(trimInScript), false)
	f(words("XREADGROUP GROUP g c STREAMS q 0"), trim, false)
	f(script("return redis.call('xrange', 'q', '-', '+')"), trim, true)
	f(script("redis.pcall('xrange', 'q', '-', '+')"), trim, false)

	pending := s.ask("XPENDING q g")
	reply := testkit.Ask(t, s, script("redis.call('xreadgroup', 'group', 'g', 'c', 'streams', 'q', '>') "+trimInScript)...)
	if !strings.Contains(reply, tooMuch) {
		t.Errorf("a script that gets a part answers %.100s", reply)
	}
	s.expect("XPENDING q g", pending)

	s.do("MULTI", "XREADGROUP GROUP g c COUNT 100 STREAMS q >", "XTRIM q MAXLEN 15900") // a read that gets all that it asks for
	if trimmed := testkit.Must(t, s, "EXEC").Elems[1]; trimmed.Int != 100 {
		t.Errorf("the trim behind a whole read answers %s", trimmed.String())
	}
}
