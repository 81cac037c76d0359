package cluster

import (
	"fmt"
	"strconv"
	"syscall"
	"testing"

	"hyperkv/internal/scancursor"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// A scan is a walk over the keyspace, and the keys that it has returned.
type scan struct {
	cursor string
	seen   map[string]bool
}

// beginScan reads pages until the scan has left the first shard.
func beginScan(x client) *scan {
	x.Helper()
	w := &scan{cursor: "0", seen: map[string]bool{}}
	for cursor := uint64(0); scancursor.Lengthen(cursor)>>48 == 0; cursor, _ = strconv.ParseUint(w.cursor, 10, 64) {
		w.page(x)
	}
	return w
}

func (w *scan) page(x client) {
	x.Helper()
	w.note(testkit.Must(x, x, "SCAN", w.cursor, "COUNT", "20"))
	if len(w.cursor) > 14 {
		x.Fatalf("the cursor %s has more digits than Lua prints", w.cursor)
	}
}

func (w *scan) note(page resp.Value) {
	w.cursor = page.Elems[0].Text()
	for _, key := range page.Elems[1].Elems {
		w.seen[key.Text()] = true
	}
}

// finish reads the other pages from the clients in turn.
func (w *scan) finish(keys int, clients ...client) {
	clients[0].Helper()
	for i := 0; w.cursor != "0"; i++ {
		w.page(clients[i%len(clients)])
	}
	if len(w.seen) != keys {
		clients[0].Errorf("the scan has returned %d keys of %d", len(w.seen), keys)
	}
}

func TestScanWhileSlotsMoveBackwards(t *testing.T) {
	tell(t, 3, "--cluster-proxy all", func(s story) {
		const keys = 1000
		x := s.client(a)
		x.fill("k", keys, "v")

		// A balancer sends each page to another node.
		w := beginScan(x)
		x.inline().Move("15000-16383", 0)
		w.finish(keys, s.client(b), s.client(c), s.client(a))

		// The stamp of the cursor is the same after seven moves.
		w = beginScan(x)
		for i := range 7 {
			x.inline().Move(fmt.Sprintf("%d-%d", 13000+100*i, 13099+100*i), 0)
		}
		w.finish(keys, x)
		x.expect("SCAN 0 COUNT 0", "ERR syntax error")
	})
}

// The node stands still during the move, and finds the next SCAN waiting when it goes on.
func TestScanAtNodeWithOldTopology(t *testing.T) {
	tell(t, 3, "--cluster-proxy all --cluster-election-timeout 500", func(s story) {
		const keys = 1000
		s.lead(a, "")
		x, late := s.client(a), s.client(c)
		x.fill("k", keys, "v")
		w := beginScan(late)
		s.signal(syscall.SIGSTOP, c)
		x.inline().Move("15000-16383", 0)
		late.send("SCAN " + w.cursor + " COUNT 10000")
		s.signal(syscall.SIGCONT, c)
		page, err := late.Receive(patience)
		if err != nil || page.Err() != nil {
			s.Fatal(page, err)
		}
		w.note(page)
		w.finish(keys, late)
	})
}
