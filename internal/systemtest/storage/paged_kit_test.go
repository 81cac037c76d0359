package storage

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"

	"hyperkv/engine/snapshot"
	"hyperkv/internal/testkit"
	"hyperkv/shard"
)

const (
	pagedOut  = "storage_paged_out_total"
	leafReads = "storage_leaf_reads_total"
)

// A queue is a list or a stream, as a producer and a consumer use it. Its elements are numbered from 1 on.
type queue struct {
	name   string
	create []string
	// add appends the elements from one number up to another.
	add func(from, to, bytes int) [][]string
	// take removes count elements from the front, and answers them in its first reply. The last of them has a number.
	take   func(count, last int) [][]string
	length string
	// push, with an element behind it, adds one, and pop takes one.
	push, pop string
	// at reads one element.
	at func(number int) string
}

var queues = []queue{{
	name: "list", length: "LLEN q", push: "RPUSH q", pop: "LPOP q",
	add: func(from, to, bytes int) [][]string {
		command := []string{"RPUSH", "q"}
		for n := from; n < to; n++ {
			command = append(command, element(n, bytes))
		}
		return [][]string{command}
	},
	take: func(count, _ int) [][]string { return [][]string{{"LPOP", "q", strconv.Itoa(count)}} },
	at:   func(number int) string { return fmt.Sprint("LINDEX q ", number-1) },
}, {
	name: "stream", length: "XLEN q", create: []string{"XGROUP CREATE q g 0 MKSTREAM"},
	push: "XADD q * f", pop: "XREADGROUP GROUP g c COUNT 1 NOACK STREAMS q >",
	add: func(from, to, bytes int) (commands [][]string) {
		for n := from; n < to; n++ {
			commands = append(commands, []string{"XADD", "q", strconv.Itoa(n), "f", element(n, bytes)})
		}
		return commands
	},
	take: func(count, last int) [][]string {
		return [][]string{{"XREADGROUP", "GROUP", "g", "c", "COUNT", strconv.Itoa(count), "NOACK", "STREAMS", "q", ">"}, {"XTRIM", "q", "MINID", strconv.Itoa(last + 1)}}
	},
	at: func(number int) string { return fmt.Sprint("XRANGE q ", number, " ", number) },
}}

// element is a text of so many bytes that tells its number.
func element(number, bytes int) string {
	name := label(number)
	return name + strings.Repeat("x", max(bytes-len(name), 0))
}

func label(number int) string { return fmt.Sprint("<", number, ">") }

// queueBatch is how many elements are added or taken at a time.
const queueBatch = 50

// produce adds the elements from one number up to another.
func (c client) produce(q queue, from, to, bytes int) {
	c.t.Helper()
	if from == 1 {
		c.do(q.create...)
	}
	for ; from < to; from += queueBatch {
		commands := q.add(from, min(from+queueBatch, to), bytes)
		testkit.Load(c.t, c.Conn, len(commands), func(i int) []string { return commands[i] })
	}
}

// consume wants the elements from one number up to another at the front, and removes them.
func (c client) consume(q queue, from, to, bytes int) {
	c.t.Helper()
	for from < to {
		count := min(queueBatch, to-from)
		commands := q.take(count, from+count-1)
		c.sendAll(commands)
		_, frame, err := c.Frame(patience)
		rest := string(frame)
		for last := from + count; from < last; from++ {
			var found bool
			if _, rest, found = strings.Cut(rest, "\n"+element(from, bytes)+"\r"); !found {
				c.t.Fatalf("element %d is not in its place: %.200q, %v", from, frame, err)
			}
		}
		for range commands[1:] {
			c.hears("(integer)")
		}
	}
}

// checkpoint returns when the backend has all that has changed, and leaves have been paged out.
func (s inside) checkpoint() {
	for range 2 { // the first may have begun before
		<-s.server.Engine().Shards.Backend().Hurry()
	}
}

// A heldSnapshot is one whose moment has passed, and of which nothing is taken until it is resumed.
type heldSnapshot struct {
	router shard.Router
	mu     sync.Mutex // guards blocks
	blocks map[int][]snapshot.Block
	over   chan error
}

func (s inside) holdSnapshot(resume <-chan struct{}) *heldSnapshot {
	e := s.server.Engine()
	h := &heldSnapshot{router: e.Shards.Router, blocks: map[int][]snapshot.Block{}, over: make(chan error, 1)}
	e.Cutting.Lock()
	cut := snapshot.Begin(e, snapshot.Options{Native: true})
	var taking sync.WaitGroup
	s.t.Cleanup(taking.Wait) // before the server stops
	taking.Go(func() {
		defer e.Cutting.Unlock()
		select {
		case <-resume:
		case <-s.t.Context().Done():
		}
		_, err := cut.Store(context.Background(), h)
		h.over <- err
	})
	return h
}

// Write implements snapshot.Sink.
func (h *heldSnapshot) Write(shard int, b snapshot.Block) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.blocks[shard] = append(h.blocks[shard], b)
	return nil
}

func (h *heldSnapshot) loadInto(t testing.TB, s inside) {
	t.Helper()
	err := <-h.over
	for index, blocks := range h.blocks {
		for _, b := range blocks {
			err = errors.Join(err, snapshot.NewLoader(s.server.Engine(), index, h.router).Load(b.Bytes, b.Keys))
		}
	}
	if err != nil {
		t.Fatal(err)
	}
}
