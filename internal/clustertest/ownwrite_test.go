package clustertest_test

import (
	"net"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

// A tracking client reads from its cache as soon as it has the reply to its write, so the invalidation must not come later.
// The server writes both at once, and on loopback one read gets them.
func TestOwnInvalidationComesWithTheReply(t *testing.T) {
	tell(t, "", func(s story) {
		s.lead(b, "")
		s.lead(a, "0")
		for _, options := range []string{"", "BCAST"} {
			conn, err := net.Dial("tcp", s.Address(a))
			if err != nil {
				s.Fatal(err)
			}
			defer conn.Close()
			// until sends commands, and returns all that was read up to the read that has brought a reply.
			until := func(commands, reply string) (read string) {
				_ = conn.SetDeadline(time.Now().Add(testkit.Patience))
				_, err := conn.Write([]byte(strings.ReplaceAll(commands, ";", "\r\n") + "\r\n"))
				for buffer, n := make([]byte, 64<<10), 0; err == nil && !strings.Contains(read, reply); read += string(buffer[:n]) {
					n, err = conn.Read(buffer)
				}
				if err != nil {
					s.Fatalf("%s: %v after %q", commands, err, read)
				}
				return read
			}
			until("HELLO 3;CLIENT TRACKING ON "+options+";ECHO ready", "ready")
			for _, write := range []struct{ commands, reply string }{
				{"SET " + k0 + " new", "+OK"},
				{"MULTI;APPEND " + k0 + " er;EXEC", ":5"},
				{`EVAL "return redis.call('append', KEYS[1], 'er')" 1 ` + k0, ":5"},
				{"FLUSHDB", "+OK"},
				{"FLUSHALL", "+OK"},
			} {
				for range 10 {
					until("SET "+k0+" old;GET "+k0+";ECHO ready", "ready")
					if read := until(write.commands, write.reply); !strings.Contains(read, "invalidate") {
						s.Fatalf("tracking %q, %s: the reply came alone: %q", options, write.commands, read)
					}
				}
			}
		}
		testkit.Expect(s, s.client(a), "(integer) 0", "DBSIZE")
	})
}
