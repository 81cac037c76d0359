package generator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"hyperkv/internal/client"
	hashslot "hyperkv/internal/slot"
)

// A Pause is what a steady writer noticed of one event.
type Pause struct {
	// Millis is the longest time from when a write was due until it was acknowledged.
	Millis float64 `json:"ms"`
	Writes int     `json:"writes"`
	// Failures counts the writes that got an error other than MOVED, or lost their connection, by the first cause.
	Failures map[string]int `json:"failures,omitempty"`
}

const (
	writeInterval = time.Millisecond
	// writesAfter is how many writes follow an event: enough that each group gets some.
	writesAfter = 200
	// writeBurstMax bounds what is sent before replies are read; the rest waits for the next burst.
	writeBurstMax = 256
	// retryInterval is the wait before a write is tried for the third time, and each time after that.
	retryInterval = 5 * time.Millisecond
	// writeTimeout bounds the tries of one write; then the writer fails.
	writeTimeout = 90 * time.Second
	// WriterKeys is how many different keys WriteDuring writes.
	WriterKeys = 10_000
)

// A steadyWriter is a cluster client that has a write due every millisecond, on keys of all groups, and tries
// each until it is acknowledged. It counts from the due time and not from the last reply, which would
// cut one pause into several when groups come back one after the other. Owned by one goroutine.
type steadyWriter struct {
	nodes   []string // addresses
	asked   int      // counts the questions for slots, which go to the nodes in turn
	leaders slotLeaders
	conns   map[string]*client.Conn
	waiting []*steadyWrite // the oldest first
	pause   Pause
}

type steadyWrite struct {
	key          string
	due          time.Time
	movedTo      string // where the last reply has sent it
	failed, done bool
}

// WriteDuring writes from leadIn before an event until the cluster has taken writes that were due after it.
func WriteDuring(ctx context.Context, nodes []string, leadIn time.Duration, event func() error) (Pause, error) {
	w := &steadyWriter{nodes: nodes, conns: map[string]*client.Conn{}, pause: Pause{Failures: map[string]int{}}}
	defer func() {
		for address := range w.conns {
			w.hangUp(address)
		}
	}()
	for range nodes {
		w.askForSlots(ctx)
	}
	var eventErr error
	over := make(chan struct{})
	origin := time.Now()
	go func() {
		defer close(over)
		if eventErr = Sleep(ctx, leadIn); eventErr == nil {
			eventErr = event()
		}
	}()
	err := w.run(ctx, origin, over)
	<-over
	return w.pause, cmp.Or(eventErr, err)
}

func (w *steadyWriter) run(ctx context.Context, due time.Time, over <-chan struct{}) error {
	var last time.Time // of the due times, once the event is over
	more := func() bool { return last.IsZero() || due.Before(last) }
	for more() || len(w.waiting) > 0 {
		if err := Sleep(ctx, time.Until(due)); err != nil {
			return err
		}
		select {
		case <-over:
			last, over = time.Now().Add(writesAfter*writeInterval), nil
		default:
		}
		for ; more() && !due.After(time.Now()); due = due.Add(writeInterval) {
			w.waiting = append(w.waiting, &steadyWrite{key: fmt.Sprintf("key:%012d", w.pause.Writes%WriterKeys), due: due})
			w.pause.Writes++
		}
		if !w.send(ctx, min(len(w.waiting), writeBurstMax)) {
			if err := w.insist(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// insist repeats the oldest write alone, so that nodes in an election are not loaded with all that wait.
func (w *steadyWriter) insist(ctx context.Context) error {
	for time.Since(w.waiting[0].due) < writeTimeout {
		w.askForSlots(ctx)
		if w.send(ctx, 1) {
			return nil
		}
		if err := Sleep(ctx, retryInterval); err != nil {
			return err
		}
	}
	return fmt.Errorf("a write was not acknowledged within %v; failures: %v", writeTimeout, w.pause.Failures)
}

// send tries the oldest writes once, and says whether all of them were acknowledged.
func (w *steadyWriter) send(ctx context.Context, count int) bool {
	bursts := map[string][]*steadyWrite{}
	for _, write := range w.waiting[:count] {
		address := cmp.Or(write.movedTo, w.leaders[hashslot.Of([]byte(write.key))])
		bursts[address], write.movedTo = append(bursts[address], write), ""
	}
	for address, burst := range bursts {
		if c, err := w.connect(ctx, address); err == nil && !w.exchange(c, burst) {
			w.hangUp(address)
		}
	}
	unsent := len(w.waiting) - count
	w.waiting = slices.DeleteFunc(w.waiting, func(write *steadyWrite) bool { return write.done })
	return len(w.waiting) == unsent
}

// exchange sends a burst and reads its replies. It says whether the connection has lasted.
func (w *steadyWriter) exchange(c *client.Conn, burst []*steadyWrite) bool {
	var requests []byte
	for _, write := range burst {
		requests = fmt.Appendf(requests, "*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$32\r\n%032d\r\n", len(write.key), write.key, write.due.UnixNano())
	}
	_, err := c.Write(requests)
	for _, write := range burst {
		var reply []byte
		if err == nil {
			reply, err = c.ReceiveRaw()
		}
		switch words := strings.Fields(string(reply)); {
		case err != nil:
			w.fail(write, "connection lost")
		case words[0] == "+OK":
			write.done = true
			w.pause.Millis = max(w.pause.Millis, time.Since(write.due).Seconds()*1000)
		case words[0] == "-MOVED":
			write.movedTo = words[len(words)-1]
		default:
			w.fail(write, words[0][1:])
		}
	}
	return err == nil
}

func (w *steadyWriter) fail(write *steadyWrite, cause string) {
	if !write.failed {
		write.failed = true
		w.pause.Failures[cause]++
	}
}

// askForSlots asks the next node. If that does not answer, the leaders stay as they were.
func (w *steadyWriter) askForSlots(ctx context.Context) {
	address := w.nodes[w.asked%len(w.nodes)]
	w.asked++
	if c, err := w.connect(ctx, address); err == nil && w.leaders.read(c, Target{Address: address}) != nil {
		w.hangUp(address)
	}
}

// connect replaces a connection that was closed while nothing was on its way, as the pools of clients do.
func (w *steadyWriter) connect(ctx context.Context, address string) (*client.Conn, error) {
	if c := w.conns[address]; c != nil {
		if c.Quiet() {
			return c, nil
		}
		w.hangUp(address)
	}
	if !slices.Contains(w.nodes, address) {
		return nil, errors.New("no such node")
	}
	target := Target{Network: "tcp", Address: address}
	c, err := Dial(ctx, target, writeTimeout)
	if err != nil {
		return nil, err
	}
	if err := w.leaders.read(c, target); err != nil { // which marks it as a cluster client's
		c.Close()
		return nil, err
	}
	w.conns[address] = c
	return c, nil
}

func (w *steadyWriter) hangUp(address string) {
	w.conns[address].Close()
	delete(w.conns, address)
}

// Sleep waits for a duration, or returns the context's error if the context ends first.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
