package pubsub_test

import (
	"errors"
	"os"
	"testing"
	"time"

	"hyperkv/engine/internal/commands/connection"
	"hyperkv/engine/internal/commands/keys"
	"hyperkv/engine/internal/commands/pubsub"
	"hyperkv/engine/server"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
)

// Subscriptions are answered, and messages come, whatever CLIENT REPLY says.
func TestSubscribedWithoutReplies(t *testing.T) {
	for _, target := range []testkit.Target{testkit.Redis(t), familykit.Serve(t, nil, pubsub.Family, keys.Family, server.Family, connection.Family)} {
		t.Run(target.Name(), func(t *testing.T) {
			for _, mode := range []string{"OFF", "SKIP"} {
				a, b := target.Dial(t), target.Dial(t)
				next := func(want string) {
					t.Helper()
					if v, err := a.Receive(testkit.Patience); err != nil || v.String() != want {
						t.Errorf("%s: %v %v, want %s", mode, v, err, want)
					}
				}
				a.Send("CLIENT", "REPLY", mode)
				a.Send("SUBSCRIBE", "news")
				next("1) \"subscribe\"\n2) \"news\"\n3) (integer) 1")
				b.Do("PUBLISH", "news", "hello")
				next("1) \"message\"\n2) \"news\"\n3) \"hello\"")
				a.Send("PING")
				if mode == "SKIP" {
					next("1) \"pong\"\n2) \"\"")
				} else if v, err := a.Receive(50 * time.Millisecond); !errors.Is(err, os.ErrDeadlineExceeded) {
					t.Errorf("PING is answered: %v %v", v, err)
				}
				a.Close()
				b.Close()
			}
		})
	}
}
