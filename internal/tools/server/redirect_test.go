package server_test

import (
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// The replies are those of Valkey 9.1, except that READONLY needs the capability.
func TestReplicaRedirectsCapableClients(t *testing.T) {
	t.Parallel()
	options := testkit.ServerOptions{Shards: 2, Inline: true, Flags: map[string]string{"repl_diskless_sync_delay": "0"}}
	primary, address := open(t, options).Addresses()[0], open(t, options).Addresses()[0]
	redirect := "(error) REDIRECT " + primary
	expect(t, dial(t, "tcp", primary), "OK", "SET", "a", "primary")
	capable := func() *testkit.Conn {
		c := dial(t, "tcp", address)
		expect(t, c, "OK", "CLIENT", "CAPA", "redirect")
		return c
	}
	plain, c, queued, blocked := dial(t, "tcp", address), capable(), capable(), capable()
	expect(t, c, "OK", "SET", "a", "own")
	expect(t, queued, "OK", "MULTI")
	expect(t, queued, "QUEUED", "GET", "a")
	if err := blocked.Send("BLPOP", "list", "0"); err != nil {
		t.Fatal(err)
	}
	testkit.AwaitReply(t, plain, "blocked_clients:1", "INFO", "clients")

	testkit.Must(t, plain, append([]string{"REPLICAOF"}, strings.Split(primary, ":")...)...)
	testkit.AwaitReply(t, plain, "primary", "GET", "a")
	if v, err := blocked.Receive(testkit.Patience); err != nil || v.Text() != "REDIRECT "+primary {
		t.Errorf("BLPOP: %v, %v", v, err)
	}
	expect(t, queued, redirect, "EXEC")
	expect(t, queued, "(error) ERR EXEC without MULTI", "EXEC")
	expect(t, plain, "(error) READONLY You can't write against a read only replica.", "SET", "a", "b")
	expect(t, plain, "(error) ERR This instance has cluster support disabled", "READONLY")

	for _, command := range []string{"GET a", "SET a b", "DBSIZE", "FLUSHALL", "EVAL_RO return 1 a"} {
		expect(t, c, redirect, strings.Fields(command)...)
	}
	expect(t, c, "PONG", "PING")
	expect(t, c, "OK", "READONLY")
	testkit.AwaitReply(t, c, "flags=r ", "CLIENT", "INFO")
	expect(t, c, `"primary"`, "GET", "a")
	expect(t, c, redirect, "SET", "a", "b")
	for _, undo := range []string{"READWRITE", "RESET"} {
		expect(t, c, "OK", "READONLY")
		testkit.Must(t, c, undo)
		expect(t, c, redirect, "GET", "a")
	}
	expect(t, c, "OK", "REPLICAOF", "NO", "ONE")
	expect(t, c, "OK", "SET", "a", "b")
}
