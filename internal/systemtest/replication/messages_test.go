package replication

import (
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// What is published on a primary reaches the subscribers of its replicas, whoever of the two is a
// Redis: behind the changes that came before it, and not those of a replica its own replicas.
func TestMessagesReachReplicas(t *testing.T) {
	f := func(from, to string) {
		t.Run(from+" to "+to, func(t *testing.T) {
			primary, replica := startNode(t, from), startNode(t, to)
			replica.follow(t, primary.Addr)
			testkit.Eventually(t, "the link is up", func() bool { return replica.info(t, "master_link_status") == "up" })
			subscriber := testkit.Connect(t, replica.Server)
			subscriber.Do("HELLO", "3")
			subscriber.Do("SUBSCRIBE", "news")
			subscriber.Do("SSUBSCRIBE", "shard")
			next := func(want string) {
				t.Helper()
				v, err := subscriber.Receive(testkit.Patience)
				if err != nil || strings.ReplaceAll(v.String(), "\n", " ") != want {
					t.Fatalf("%v, %v; want %s", v, err, want)
				}
			}
			for _, value := range []string{"1", "2"} {
				primary.do(t, "SET", "key", value)
				primary.do(t, "PUBLISH", "news", value)
				next(`1) "message" 2) "news" 3) "` + value + `"`)
				if have := replica.do(t, "GET", "key"); have != value {
					t.Errorf("the message came before the change: %s", have)
				}
			}
			primary.do(t, "SPUBLISH", "shard", "hello")
			next(`1) "smessage" 2) "shard" 3) "hello"`)
			primary.do(t, "MULTI")
			primary.do(t, "PUBLISH", "news", "in a transaction")
			primary.do(t, "SET", "key", "3")
			primary.do(t, "EXEC")
			next(`1) "message" 2) "news" 3) "in a transaction"`)
			if have := replica.do(t, "PUBLISH", "news", "here"); have != "1" {
				t.Errorf("PUBLISH on the replica: %s", have)
			}
			next(`1) "message" 2) "news" 3) "here"`)
			equal(t, primary, replica)
		})
	}
	f("hyperkv2", "hyperkv3")
	f("hyperkv2", "redis")
	f("redis", "hyperkv2")
}
