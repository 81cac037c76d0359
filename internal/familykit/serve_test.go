package familykit_test

import (
	"testing"
	"time"

	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
)

// An hour passes at once: what was to expire is gone, and who waited has waited enough.
func TestPassTime(t *testing.T) {
	s := familykit.Serve(t, map[string]string{"worker_threads": "3"}, family("SET"), family("DEL"), family("BLPOP"))
	s.PassTime(0)
	c, waiting := s.Dial(t), s.Dial(t)
	f := func(want string, args ...string) {
		t.Helper()
		if v, err := c.Do(args...); err != nil || v.String() != want {
			t.Errorf("%q: got %s, %v, want %s", args, v, err, want)
		}
	}
	f("OK", "SET", "a", "1", "EX", "3600")
	f("OK", "SET", "b", "1", "EX", "3601")
	if err := waiting.Send("BLPOP", "none", "3600"); err != nil {
		t.Fatal(err)
	}
	for s.BlockedCount() == 0 {
		time.Sleep(time.Millisecond)
	}
	s.PassTime(time.Hour - time.Millisecond)
	f("(integer) 1", "PTTL", "a")
	s.PassTime(time.Millisecond)
	if v, err := waiting.Receive(testkit.Patience); err != nil || !v.Null {
		t.Errorf("BLPOP: got %s, %v", v, err)
	}
	if gone := s.Stats().Expired; gone != 1 {
		t.Errorf("%d keys have expired before anybody looked, want 1", gone)
	}
	f("(integer) 1000", "PTTL", "b")
}
