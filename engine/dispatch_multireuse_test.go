package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestSmallTransactionAllocatesOnce(t *testing.T) {
	for _, shards := range []int{2, 16, 64} {
		e := newEngine(t, Options{}, onShards(shards))
		p := connect(t, e)
		a, b := keyOn(e, 0, 0), keyOn(e, shards-1, 0)
		request := []byte(transaction([]string{"GET", a}, []string{"SET", b, "value"}, []string{"GET", b}))
		// The mean is rounded down, so this many runs leave out what the shards' goroutines allocate when they start.
		allocations := testing.AllocsPerRun(5000, func() {
			p.out = p.out[:0]
			p.session.Feed(request)
		})
		p.expect("+OK\r\n" + strings.Repeat("+QUEUED\r\n", 3) + "*3\r\n$-1\r\n+OK\r\n$5\r\nvalue\r\n")
		if allocations > 1 { // the Context of MULTI
			t.Errorf("%d shards: a transaction allocates %v times", shards, allocations)
		}
	}
}

// Two clients of one loop queue at the same time, on both sides of each limit of reuse.
func TestTransactionsKeepTheirArguments(t *testing.T) {
	e := newEngine(t, Options{}, onShards(3))
	l, peers := crowdOf(t, e, 2)
	for _, commands := range []int{1, reusedCommandsMax / 2, reusedCommandsMax, reusedArgsMax, 2} {
		for _, size := range []int{0, 1, reusedBytesMax / 3, reusedBytesMax + 1, 2} {
			value := func(client, i int) string { return strings.Repeat(string(rune('a'+(2*i+client)%26)), size) }
			for _, p := range peers {
				p.ask("+OK\r\n", "MULTI")
			}
			for i := range commands {
				for client, p := range peers {
					key := fmt.Sprint("key", client, ":", i)
					p.ask("+QUEUED\r\n", "SET", key, value(client, i))
					p.ask("+QUEUED\r\n", "GET", key)
				}
			}
			for client, p := range peers {
				want := fmt.Sprintf("*%d\r\n", 2*commands)
				for i := range commands {
					want += fmt.Sprintf("+OK\r\n$%d\r\n%s\r\n", size, value(client, i))
				}
				p.ask(want, "EXEC")
			}
			if m := l.spareMulti; m != nil && (cap(m.commands) > 2*reusedCommandsMax || cap(m.small.bytes) > 2*reusedBytesMax ||
				slices.ContainsFunc(m.commands[:cap(m.commands)], func(q queued) bool { return q.args != nil })) {
				t.Errorf("%d values of %d bytes: the loop keeps too much of the transaction", commands, size)
			}
		}
	}
}

func TestTransactionWithSessionCommandIsNotReused(t *testing.T) {
	p := connect(t, newEngine(t, Options{}, onShards(2)))
	p.feed(transaction([]string{"SET", "a", "1"}, []string{"NAME", "fred"}))
	p.expect("+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n+OK\r\n")
	if p.session.loop.spareMulti != nil {
		t.Error("the next MULTI would overwrite arguments that the command may have kept")
	}
}
