package proxy

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/engine"
	"hyperkv/shard"
)

// A leader answers each line of a connection. Errands of the tests are lines, and so is the end of an introduction.
type leader struct {
	answer      func(line string) (reply string, hangUp bool)
	connections atomic.Int64
}

func (l *leader) serve(conn net.Conn) {
	defer conn.Close()
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		reply, hangUp := "+OK", false
		if line, isErrand := strings.CutPrefix(lines.Text(), "errand "); isErrand {
			reply, hangUp = l.answer(line)
		} else if line != "false" { // the last word of an introduction
			continue
		}
		if hangUp {
			_ = conn.(*net.TCPConn).CloseWrite() // a close with unread input could take earlier replies with it
			_, _ = io.Copy(io.Discard, conn)
			return
		}
		_, _ = conn.Write([]byte(reply + "\r\n")) // the next read tells
	}
}

// startProxy makes a proxy whose groups 0 and 1, with slots 0 and 1, have one leader.
func startProxy(t *testing.T, l *leader) *Proxy {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			l.connections.Add(1)
			go l.serve(conn)
		}
	}()
	set := shard.NewSet(shard.Options{Shards: 2, Databases: 1, Clustered: true})
	layout := &shard.Layout{Partitioned: true}
	layout.Slots[1] = 1
	set.Router.SetLayout(layout)
	p := New(Options{Router: set.Router, Patience: time.Minute, Leader: func(int) (Target, error) {
		return Target{Address: ln.Addr().String(), Token: "token"}, nil
	}})
	t.Cleanup(func() { p.Close(); set.Close(); _ = ln.Close() })
	return p
}

type result struct {
	replies string
	err     error
}

// start forwards lines on a slot for a user.
func start(p *Proxy, user string, kind engine.ErrandKind, slot int, lines ...string) <-chan result {
	job, done := &engine.Job{Caller: engine.Caller{User: user}, Batchable: true}, make(chan result, 1)
	for _, line := range lines {
		job.Errands = append(job.Errands, engine.Errand{Kind: kind, Slot: slot, Request: []byte("errand " + line + "\r\n"), Commands: 1})
	}
	p.Start(context.Background(), job, func(err error) {
		var replies []string
		for _, e := range job.Errands {
			replies = append(replies, strings.TrimSpace(string(e.Reply)))
		}
		done <- result{strings.Join(replies, " "), err}
	})
	return done
}

// together has the jobs that f starts wait in their queues, as they do while all senders are busy.
func together(p *Proxy, routes []route, f func()) {
	for _, r := range routes {
		p.queues.byRoute[r] = &queue{route: r, senders: 1, starting: true}
	}
	f()
	p.queues.mu.Lock()
	defer p.queues.mu.Unlock()
	for _, r := range routes {
		q := p.queues.byRoute[r]
		q.senders, q.starting = 0, false
		p.addSender(q)
	}
}

func routeOf(p *Proxy, user string, writes bool) route {
	to, _ := p.o.Leader(0)
	return route{to: to, caller: engine.Caller{User: user}, writes: writes}
}

func expect(t *testing.T, done <-chan result, replies string, err error) {
	t.Helper()
	select {
	case got := <-done:
		if got.replies != replies || !errors.Is(got.err, err) {
			t.Errorf("%q, %v; want %q, %v", got.replies, got.err, replies, err)
		}
	case <-time.After(time.Minute):
		t.Fatalf("no result; want %q", replies)
	}
}

func echo(line string) (string, bool) { return "+" + line, false }

func TestPipelinesOfManyClientsShareAnExchange(t *testing.T) {
	l := &leader{answer: echo}
	p := startProxy(t, l)
	var jobs []<-chan result
	together(p, []route{routeOf(p, "u", true)}, func() {
		for i := range 100 {
			jobs = append(jobs, start(p, "u", engine.ErrandWrite, 0, fmt.Sprint("a", i), fmt.Sprint("b", i)))
		}
	})
	for i, done := range jobs {
		expect(t, done, fmt.Sprintf("+a%d +b%d", i, i), nil)
	}
	if n := l.connections.Load(); n != 1 {
		t.Errorf("%d connections", n)
	}
}

func TestOnlyUnansweredWritesAreUndecided(t *testing.T) {
	var seen sync.Map
	p := startProxy(t, &leader{answer: func(line string) (string, bool) {
		_, again := seen.LoadOrStore(line, true)
		if again && strings.HasPrefix(line, "write") {
			t.Errorf("%s is sent twice", line)
		}
		return "+" + line, strings.HasSuffix(line, "fatal") && !again
	}})
	var before, fatal, behind, read, readBehind <-chan result
	together(p, []route{routeOf(p, "u", true), routeOf(p, "u", false)}, func() {
		before = start(p, "u", engine.ErrandWrite, 0, "write1")
		fatal = start(p, "u", engine.ErrandWrite, 0, "write2", "writefatal")
		behind = start(p, "u", engine.ErrandWrite, 0, "write3")
		read = start(p, "u", engine.ErrandRead, 0, "readfatal")
		readBehind = start(p, "u", engine.ErrandRead, 0, "read")
	})
	expect(t, before, "+write1", nil)
	expect(t, fatal, "+write2 ", errUndecided)
	expect(t, behind, "", errUndecided)
	expect(t, read, "+readfatal", nil)
	expect(t, readBehind, "+read", nil)
}

func TestCommandsThatAreTurnedAwayAreSentAgain(t *testing.T) {
	var lines atomic.Int64
	p := startProxy(t, &leader{answer: func(line string) (string, bool) {
		if n := lines.Add(1); n == 2 || n == 3 {
			return "-" + string(engine.Elsewhere("token")), false
		}
		return echo(line)
	}})
	var first, second <-chan result
	together(p, []route{routeOf(p, "u", true)}, func() {
		first, second = start(p, "u", engine.ErrandWrite, 0, "a", "b"), start(p, "u", engine.ErrandWrite, 0, "c")
	})
	expect(t, first, "+a +b", nil)
	expect(t, second, "+c", nil)
	if n := lines.Load(); n != 5 {
		t.Errorf("%d commands were sent", n)
	}
}

func TestSlowExchangesHoldNoLaterClient(t *testing.T) {
	arrived, released := make(chan struct{}), make(chan struct{})
	p := startProxy(t, &leader{answer: func(line string) (string, bool) {
		if line == "slow" {
			arrived <- struct{}{}
			<-released
		}
		return echo(line)
	}})
	// Another group, another user and a read are not even combined with a slow write that waits beside them.
	var slow, others []<-chan result
	together(p, []route{routeOf(p, "u", true)}, func() {
		slow = append(slow, start(p, "u", engine.ErrandWrite, 0, "slow"))
		others = append(others, start(p, "u", engine.ErrandWrite, 1, "x"), start(p, "v", engine.ErrandWrite, 0, "x"), start(p, "u", engine.ErrandRead, 0, "x"))
	})
	for <-arrived; len(slow) < 3; <-arrived {
		slow = append(slow, start(p, "u", engine.ErrandWrite, 0, "slow"))
	}
	for _, done := range append(others, start(p, "u", engine.ErrandWrite, 0, "x")) {
		expect(t, done, "+x", nil)
	}
	close(released)
	for _, done := range slow {
		expect(t, done, "+slow", nil)
	}
}

func TestLongPipelineHoldsNoEarlierClient(t *testing.T) {
	released := make(chan struct{})
	p := startProxy(t, &leader{answer: func(line string) (string, bool) {
		if line == "short" {
			return echo(line)
		}
		<-released
		return "+long", false
	}})
	var short, long <-chan result
	together(p, []route{routeOf(p, "u", true)}, func() {
		half := strings.Repeat("x", exchangeBytes/2)
		short, long = start(p, "u", engine.ErrandWrite, 0, "short"), start(p, "u", engine.ErrandWrite, 0, half, half)
	})
	expect(t, short, "+short", nil)
	close(released)
	expect(t, long, "+long +long", nil)
}
