package testkit

import (
	"testing"
	"time"
)

func TestRetryStalled(t *testing.T) {
	f := func(stall time.Duration, failures, wantRuns int, wantFailed bool) {
		t.Helper()
		watch := func() func() time.Duration { return func() time.Duration { return stall } }
		runs, cleaned := 0, 0
		outer := &attempt{TB: t, endWatch: watch()}
		outer.run(func(t testing.TB) {
			retryStalled(t, time.Second, watch, func(t testing.TB) {
				t.Cleanup(func() { cleaned++ })
				if runs++; runs <= failures {
					t.FailNow()
				}
			})
		})
		if runs != wantRuns || cleaned != runs || outer.Failed() != wantFailed {
			t.Errorf("%d runs, %d cleaned up, failed: %v; want %d, %v", runs, cleaned, outer.Failed(), wantRuns, wantFailed)
		}
	}
	f(time.Minute, 0, 1, false)
	f(time.Minute, 2, 3, false)
	f(time.Minute, 100, attemptsMax, true)
	f(time.Millisecond, 1, 1, true)
}

func TestWhichDelaysExplainAMismatch(t *testing.T) {
	f := func(want time.Duration, blocks ...time.Duration) {
		t.Helper()
		if got := (&delays{longest: blocks}).stall(); got != want {
			t.Errorf("%v: %v, want %v", blocks, got, want)
		}
	}
	f(0, time.Millisecond)
	f(stallShort, stallShort, 0, 0)
	f(0, stallShort, 0, 0, 0)
	f(stallLong, stallLong, 0, 0, 0)
}

// stalling is a target whose clients stand still before their first GETs.
type stalling struct {
	Target
	stalls int
}

func (s *stalling) Dial(t testing.TB) Client { return stallingClient{s.Target.Dial(t), s} }

type stallingClient struct {
	Client
	target *stalling
}

func (c stallingClient) Send(args ...string) error {
	if args[0] == "GET" && c.target.stalls > 0 {
		c.target.stalls--
		time.Sleep(110 * time.Millisecond)
	}
	return c.Client.Send(args...)
}

func TestStalledScriptIsPlayedAgain(t *testing.T) {
	redis := Redis(t)
	s, err := parseScript("story.txt", "SET k v PX 100\nGET k\n----\nOK\n\"v\"\n")
	if err != nil {
		t.Fatal(err)
	}
	if mismatches := play(t, s, &stalling{redis, 1}); len(mismatches) > 0 {
		t.Error(mismatches)
	}
	if len(play(t, s, &stalling{redis, attemptsMax})) == 0 {
		t.Error("a script passes that never went as expected")
	}
}
