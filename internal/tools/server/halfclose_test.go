package server_test

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

// A client that closes its sending side, as nc does, gets the replies to all that it has sent.
func TestHalfClosedClients(t *testing.T) {
	for name, opts := range map[string]testkit.ServerOptions{
		"inline":    {Shards: 3, Inline: true},
		"no inline": {Shards: 3},
		"always":    {Shards: 3, Flags: map[string]string{"aof_fsync_policy": "always"}},
	} {
		t.Run(name, func(t *testing.T) { testHalfClosedClients(t, opts) })
	}
}

func testHalfClosedClients(t *testing.T, opts testkit.ServerOptions) {
	network, addr := inProcess(t, opts)
	other := dial(t, network, addr)
	f := func(said, want string) {
		t.Helper()
		conn, err := net.Dial(network, addr)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(time.Minute))
		if _, err := io.WriteString(conn, said); err != nil {
			t.Fatal(err)
		}
		if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(conn); string(got) != want || err != nil {
			t.Errorf("%.60q: %d bytes, %.60q, %v; want %d bytes, %.60q", said, len(got), got, err, len(want), want)
		}
	}
	const ok = "+OK\r\n"

	// Replies that are made elsewhere, and commands that wait behind them.
	const long = "EVAL 'for i = 1, 1e6 do end return 1' 1 list\n"
	f(long+"SET k v\nKEYS k\nMULTI\nGET k\nEXEC\n", ":1\r\n"+ok+"*1\r\n$1\r\nk\r\n"+ok+"+QUEUED\r\n*1\r\n$1\r\nv\r\n")
	f(long+strings.Repeat("SET a 1\nSET b 2\n", 20_000), ":1\r\n"+strings.Repeat(ok, 40_000))
	f("SAVE\nQUIT\nPING\n", ok+ok)
	f(long+"*2\r\n$3\r\nGET", ":1\r\n")

	// More than the kernel takes, and than a session lets wait.
	value := strings.Repeat("0123456789", 100_000)
	testkit.Must(t, other, "SET", "large", value)
	f(strings.Repeat("GET large\n", 30), strings.Repeat(fmt.Sprintf("$%d\r\n%s\r\n", len(value), value), 30))

	// Nothing waits for others: the client may as well be gone, and must not take an element along.
	f("RPUSH list x\nBLPOP list 0\n", ":1\r\n*2\r\n$4\r\nlist\r\n$1\r\nx\r\n")
	f("BLPOP list 0\n", "")
	f(long+"BLPOP list 0\nPING\n", ":1\r\n")
	expect(t, other, "(integer) 1", "RPUSH", "list", "x")
	expect(t, other, "(integer) 1", "LLEN", "list")
	f("WAIT 1 0\n", "")
	f("SUBSCRIBE c\n", "*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n")
	testkit.Must(t, other, "CLIENT", "PAUSE", "600000", "WRITE")
	f("GET k\nSET k w\n", "$1\r\nv\r\n")
	testkit.Must(t, other, "CLIENT", "UNPAUSE")
	expect(t, other, `"v"`, "GET", "k")
}
