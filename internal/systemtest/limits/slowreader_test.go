//go:build linux

package limits

import (
	"bytes"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

func TestSlowReader(t *testing.T) {
	forEachCell(t, func(t *testing.T, c *cell) {
		c.start()
		l := c.startLoad("key", mib, mib)
		l.succeeds(t)
		// The requests are long too, so that they do not fit into the kernel's buffers. A node forwards most of them.
		const keys, keyBytes = 8, 2000
		var gets []byte
		writer := testkit.Connect(t, c.writable)
		for i := range keys {
			key := strings.Repeat("k", keyBytes+i)
			testkit.Must(t, writer, "SET", key, filler)
			gets = resp.AppendCommandString(gets, "GET", key)
		}
		c.recovers()
		checkMemory := c.boundMemory(5 * 64 * mib) // the input that may wait, and the garbage of a buffer that grows to it

		// A client sends its whole pipeline before it reads, as redis-py does. The server holds the requests, and not the replies.
		late, rounds := testkit.Connect(t, c.server), 32*mib/len(gets)
		if err := late.Write(bytes.Repeat(gets, rounds)); err != nil {
			t.Fatal(err)
		}
		c.readsGoOn()
		for i := range rounds * keys {
			if reply, err := late.Receive(testkit.Patience); err != nil || string(reply.Str) != filler {
				t.Fatalf("reply %d: %.80q, %v", i, reply.Str, err)
			}
		}

		// A client that sends without end, and never reads, is closed.
		flood(testkit.Connect(t, c.server), func(int) []byte { return gets })
		c.logNames("query buffer limit")
		c.readsGoOn()
		if most := c.info("client_recent_max_output_buffer"); most > 16*mib {
			t.Errorf("the server has held %d bytes of one client's replies", most)
		}
		checkMemory()
		c.losesNothing(l)
	})
}
