//go:build linux

package limits

import (
	"fmt"
	"net"
	"net/http"
	"testing"

	"golang.org/x/sys/unix"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

const (
	filesMax = 800
	// ofPeers is how many of max_connections a crowd leaves to other servers and to the test.
	ofPeers = 16
)

// Clients up to max_connections, and more sockets at the admin port than the limit allows, leave the server its files.
func TestSocketsLeaveDescriptorsForFiles(t *testing.T) {
	forEachCell(t, func(t *testing.T, c *cell) {
		c.under = []string{"prlimit", fmt.Sprint("--nofile=", filesMax)}
		c.start("--auto-aof-rewrite-min-size", "4mb")
		checkMemory := c.boundMemory(192 * mib)
		writer := dial(t, "tcp", c.writable.Addr)
		var crowd []net.Conn
		for range c.info("maxclients") - c.info("connected_clients") - ofPeers {
			crowd = append(crowd, dial(t, "tcp", c.server.Addr))
			testkit.Expect(t, testkit.NewConn(crowd[len(crowd)-1]), "PONG", "PING")
		}
		for range filesMax {
			conn := dial(t, "tcp", c.adminAddr)
			crowd = append(crowd, conn)
			_, _ = conn.Write([]byte("GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")) // the server closes what it has no room for
		}
		c.awaitHealth(http.StatusOK, "")
		c.readsGoOn()

		l := startLoadOn(writer, "key", 32*mib, 2*mib)
		l.succeeds(t)
		testkit.AwaitReply(t, c.conn, "OK", "SAVE")
		if status := systemtest.Info(t, c.conn, "aof_last_write_status"); status != "ok" {
			t.Error("aof_last_write_status is", status)
		}
		for _, conn := range crowd {
			conn.Close()
		}
		checkMemory()
		c.losesNothing(l)
	})
}

// Each blocked command that a node forwards takes a second socket, which max_connections does not count.
func TestForwardingLeavesDescriptorsForFiles(t *testing.T) {
	c := newCell(t, asNode, 6)
	c.under = []string{"prlimit", fmt.Sprint("--nofile=", filesMax)}
	c.start()
	var crowd []*testkit.Conn
	for range c.info("maxclients") - c.info("connected_clients") - ofPeers {
		crowd = append(crowd, testkit.Connect(t, c.server))
		testkit.Must(t, crowd[len(crowd)-1], "PING")
	}
	for i, conn := range crowd {
		if err := conn.Send("BLPOP", fmt.Sprint("queue", i), "0"); err != nil {
			t.Fatal(err)
		}
	}
	testkit.Eventually(t, "sockets up to the kept descriptors", func() bool {
		return len(systemtest.Files(t, fmt.Sprint("/proc/", c.server.PID), "fd/*")) >= filesMax-50
	})
	for range 10 {
		testkit.Expect(t, c.conn, "OK", "SAVE")
		c.awaitHealth(http.StatusOK, "")
	}
	for _, conn := range crowd {
		conn.Close()
	}
	c.recovers()
}

// The limit falls under a running server, so that it can open nothing, as when the machine's table of files is full.
func TestNoDescriptors(t *testing.T) {
	forEachCell(t, func(t *testing.T, c *cell) {
		c.start(append(smallCache, "--auto-aof-rewrite-min-size", "4mb")...)
		c.runOutOf("too many open files", func() (giveBack func()) {
			var before unix.Rlimit
			if err := unix.Prlimit(c.server.PID, unix.RLIMIT_NOFILE, nil, &before); err != nil {
				t.Fatal(err)
			}
			if err := unix.Prlimit(c.server.PID, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 3, Max: before.Max}, nil); err != nil {
				t.Fatal(err)
			}
			return func() { _ = unix.Prlimit(c.server.PID, unix.RLIMIT_NOFILE, &before, nil) } // a node has ended
		})
	})
}
