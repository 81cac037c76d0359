package proxy

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/engine"
	"hyperkv/internal/client"
	"hyperkv/resp"
	"hyperkv/shard"
)

// fakeLeader accepts all that CLUSTER PROXY says, and has answer reply to other commands. answer is also given the argument
// of the last CLUSTER PROXY WAIT.
func fakeLeader(t *testing.T, token string, answer func(wait, command string) string) Target {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	serve := func(conn *client.Conn) {
		defer conn.Close()
		wait := ""
		for v, err := conn.Receive(); err == nil; v, err = conn.Receive() {
			var words []string
			for _, arg := range v.Elems {
				words = append(words, arg.Text())
			}
			reply := "+OK\r\n"
			if words[0] != "CLUSTER" {
				reply = answer(wait, strings.Join(words, " "))
			} else if words[2] == "WAIT" {
				wait = words[3]
			}
			_, _ = conn.Write([]byte(reply)) // the next Receive fails too
		}
	}
	go func() {
		for socket, err := ln.Accept(); err == nil; socket, err = ln.Accept() {
			go serve(client.New(socket))
		}
	}()
	return Target{Address: ln.Addr().String(), Token: token}
}

func TestLongHandedOnWaitSurvivesTransfer(t *testing.T) {
	const patience = 200 * time.Millisecond
	var leader atomic.Pointer[Target]
	next := fakeLeader(t, "next", func(wait, command string) string { return "+" + wait + " " + command + "\r\n" })
	first := fakeLeader(t, "first", func(wait, _ string) string {
		if wait != "-1" {
			t.Errorf("a new command is announced with %q", wait)
		}
		time.Sleep((retryPatiences + 1) * patience) // longer than Run looks for a leader
		leader.Store(&next)
		var w resp.Writer
		w.Array(3)
		w.Error(engine.Elsewhere("first"))
		w.Int(0)
		w.Bulk(resp.AppendCommandString(nil, "XREAD", "BLOCK", "0", "STREAMS", "s", "7-0"))
		return string(w.Buf)
	})
	leader.Store(&first)
	set := shard.NewSet(shard.Options{Shards: 1, Databases: 1, Clustered: true})
	defer set.Close()
	p := New(Options{Router: set.Router, Patience: patience, Leader: func(int) (Target, error) { return *leader.Load(), nil }})
	defer p.Close()

	job := engine.Job{Errands: []engine.Errand{{
		Slot: -1, Request: resp.AppendCommandString(nil, "XREAD", "BLOCK", "0", "STREAMS", "s", "$"), Commands: 1, Wait: new(engine.ForwardedWait),
	}}}
	err := p.Run(context.Background(), &job)
	if got, want := string(job.Errands[0].Reply), "+0 XREAD BLOCK 0 STREAMS s 7-0\r\n"; err != nil || got != want {
		t.Errorf("%q, %v; want %q", got, err, want)
	}
}
