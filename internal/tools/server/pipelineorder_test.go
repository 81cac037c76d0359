package server_test

import (
	"fmt"
	"strconv"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// A producer's pipelines count up some keys, from the first key to the last. A reader's pipelines read them from the last to
// the first, and so can never find a count that is lower than the one before.
func TestPipelineOrderInEveryMode(t *testing.T) {
	inEveryMode(t, func(m *modeServer, _ string) {
		const keys, passes, rounds = 8, 40, 100
		var reads, writes []byte
		for i := range keys * passes {
			writes = resp.AppendCommandString(writes, "INCR", fmt.Sprint("count", i%keys))
			reads = resp.AppendCommandString(reads, "GET", fmt.Sprint("count", keys-1-i%keys))
		}
		writer, reader := m.writer, m.dial()
		for range rounds {
			sendRaw(m.t, writer, writes)
			sendRaw(m.t, reader, reads)
			for range passes {
				for i, later := 0, 0; i < keys; i++ {
					nextValue(m.t, writer)
					count, _ := strconv.Atoi(nextValue(m.t, reader).Text())
					if count < later {
						m.t.Fatalf("a key has the count %d, although a later key had %d", count, later)
					}
					later = count
				}
			}
		}
	})
}

func sendRaw(t *testing.T, c *testkit.Conn, request []byte) {
	t.Helper()
	if err := c.Write(request); err != nil {
		t.Fatal(err)
	}
}

func nextValue(t *testing.T, c *testkit.Conn) resp.Value {
	t.Helper()
	v, err := c.Receive(testkit.Patience)
	if err != nil || v.Err() != nil {
		t.Fatal(v, err)
	}
	return v
}
