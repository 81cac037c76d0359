package server_test

import (
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

func TestUnreadOutputCountsForItsTenant(t *testing.T) {
	network, addr := inProcess(t, testkit.ServerOptions{Shards: 2, Flags: map[string]string{
		"database_limits": "db=0 maxmemory=1mb", "client_output_buffer_limit": "pubsub 0 0 0",
	}})
	writer, subscriber, page := testkit.ConnectTo(t, network, addr), testkit.ConnectTo(t, network, addr), strings.Repeat("x", 100_000)
	testkit.Must(t, writer, "SET", "k", page)

	// Clients that read late are slowed down, and get all their replies.
	const gets = 120
	var readers [4]*testkit.Conn
	for i := range readers {
		readers[i] = testkit.ConnectTo(t, network, addr)
		for range gets {
			if err := readers[i].Send("GET", "k"); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, reader := range readers {
		for range gets {
			if v, err := reader.Receive(testkit.Patience); len(v.Str) != len(page) {
				t.Fatal(len(v.Str), err)
			}
		}
	}

	// A subscriber cannot be slowed down.
	testkit.Must(t, subscriber, "SUBSCRIBE", "c")
	for i := 0; i < 500 && testkit.Must(t, writer, "PUBLISH", "c", page).Int > 0; i++ {
		continue
	}
	testkit.AwaitReply(t, writer, "evicted_clients:1", "INFO", "stats")
}
