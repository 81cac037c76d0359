package embedded_test

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"time"

	"hyperkv/engine/embedded"
	"hyperkv/internal/testkit"
)

func TestSubscribe(t *testing.T) {
	kv, err := embedded.Open(map[string]string{"worker_threads": "2", "client_output_buffer_limit": "pubsub 1mb 0 0"})
	if err != nil {
		t.Fatal(err)
	}
	defer kv.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	all, err := kv.Subscribe(ctx, "news", "sports")
	if err != nil {
		t.Fatal(err)
	}
	some, err := kv.SubscribePatterns(t.Context(), "s*")
	if err != nil {
		t.Fatal(err)
	}
	lazy, err := kv.Subscribe(t.Context(), "news")
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for i := range 10_000 {
			if n, err := kv.Publish("news", []byte(strconv.Itoa(i))); err != nil || n < 1 {
				t.Errorf("%d, %v", n, err)
			}
		}
		kv.Publish("sports", []byte("goal"))
	}()
	for i := range 10_000 {
		if m := <-all.C; m.Channel != "news" || string(m.Payload) != strconv.Itoa(i) || m.Pattern != "" {
			t.Fatalf("message %d is %+v", i, m)
		}
	}
	if m := <-all.C; m.Channel != "sports" || string(m.Payload) != "goal" {
		t.Errorf("%+v", m)
	}
	if m := <-some.C; m.Channel != "sports" || m.Pattern != "s*" || string(m.Payload) != "goal" {
		t.Errorf("%+v", m)
	}
	cancel()
	if _, more := <-all.C; more || !errors.Is(all.Err(), context.Canceled) {
		t.Errorf("%v %v", more, all.Err())
	}

	// Who does not take the messages is left behind, and holds up nobody.
	for range 40 {
		kv.Publish("news", make([]byte, 100_000))
	}
	for range lazy.C {
	}
	if !errors.Is(lazy.Err(), embedded.ErrNotRead) {
		t.Error(lazy.Err())
	}

	// A client that waits for one reply to each command is told where to go.
	if _, err := kv.Do("SUBSCRIBE", "news"); err == nil {
		t.Error("SUBSCRIBE was accepted")
	}
	kv.Close()
	select {
	case _, more := <-some.C:
		if more || !errors.Is(some.Err(), embedded.ErrClosed) {
			t.Errorf("%v %v", more, some.Err())
		}
	case <-time.After(testkit.Patience):
		t.Error("a subscription outlives its store")
	}
}
