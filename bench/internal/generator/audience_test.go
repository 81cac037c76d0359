package generator

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// publishing is a workload whose messages so many listeners hear.
func publishing(t testing.TB, listeners int) Workload {
	t.Helper()
	op, err := Template("PUBLISH channel "+NumberedMessage, 1)
	if err != nil {
		t.Fatal(err)
	}
	w := tiny("get")
	w.Ops, w.Keys = []Op{op}, Keys{Count: NumbersMax, Pattern: Sequential}
	for range listeners {
		w.audience = append(w.audience, []string{"SUBSCRIBE", "channel"})
	}
	return w
}

func TestAudienceHearsEveryMessage(t *testing.T) {
	_, target := startRedis(t)
	w := publishing(t, 3)
	r, err := Run(t.Context(), target, w)
	if err != nil {
		t.Fatal(err)
	}
	if r.Requests != w.Requests || r.Messages != 3*w.Requests || r.Latency.Count != w.Requests {
		t.Errorf("%d messages and %d latencies of %d requests", r.Messages, r.Latency.Count, r.Requests)
	}
	if each := PerMessage(r); each.Rate != float64(r.Messages)/r.Seconds {
		t.Errorf("%v messages/s, %d in %v s", each.Rate, r.Messages, r.Seconds)
	}

	// In an open loop, each message has a latency, and not its request.
	w.Rate = 10_000
	if r, err = Run(t.Context(), target, w); err != nil {
		t.Fatal(err)
	}
	if r.Messages != 3*w.Requests || r.Latency.Count != r.Messages || r.Latency.P50 <= 0 {
		t.Errorf("%d messages and latencies %+v of %d requests", r.Messages, r.Latency, r.Requests)
	}

	w.audience[1] = []string{"SUBSCRIBE"}
	if _, err := Run(t.Context(), target, w); err == nil || !strings.Contains(err.Error(), "listener 2: SUBSCRIBE: ERR wrong number") {
		t.Errorf("a refused subscription: %v", err)
	}
	w.Threads = 2
	if _, err := Run(t.Context(), target, w); err == nil || !strings.Contains(err.Error(), "one thread") {
		t.Errorf("two threads: %v", err)
	}
}

func TestMissingMessagesAreAnError(t *testing.T) {
	w := publishing(t, 2)
	w.Timeout = time.Second
	if _, err := Run(t.Context(), newToy(t, ok), w); err == nil || !strings.Contains(err.Error(), "2000 of 2000 messages have not arrived") {
		t.Errorf("%v", err)
	}
}

// Messages are counted and timed wherever their bytes are cut.
func TestMessagesInPieces(t *testing.T) {
	message := func(number int) string {
		return fmt.Sprintf("*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$14\r\nxy%012d\r\n", number)
	}
	both := message(1000) + message(1500)
	hear := func(w Workload, pieces ...string) (*worker, error) {
		w = w.withDefaults()
		r := &round{workload: w, origin: time.Now().Add(-2 * time.Second), pool: NewDataPool(w.DataMax, 1)}
		wk, err := newWorker(r, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer wk.close()
		c := &conn{listens: true}
		for _, piece := range pieces {
			if err := wk.replied(c, append([]byte(string(c.rest)), piece...), len(piece)); err != nil {
				return wk, err
			}
		}
		return wk, nil
	}
	w := publishing(t, 0)
	w.Rate = 1000 // so these two were due a second and half a second ago
	for cut := range both {
		wk, err := hear(w, both[:cut], both[cut:])
		if err != nil {
			t.Fatal(err)
		}
		l := wk.recorders[0].summary()
		if wk.measured != 2 || l.Count != 2 || l.P50 < 0.49e6 || l.Max < 0.99e6 || l.Max > 20e6 || wk.bytesIn != int64(len(both)) {
			t.Errorf("cut at %d: %d messages, %+v", cut, wk.measured, l)
		}
	}
	for _, nonsense := range []string{"HTTP/1.1 400\r\n", "+OK\r\n", "$14\r\nxy00000000000a\r\n"} {
		if _, err := hear(w, nonsense); err == nil {
			t.Errorf("%q is a message", nonsense)
		}
	}
}
