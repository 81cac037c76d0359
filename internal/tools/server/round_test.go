package server_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"strconv"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// A busy loop comes to group the commands of its connections, by whichever way it reads them.
func TestBusyLoopGroupsAcrossConnections(t *testing.T) {
	testkit.Slow(t)
	for _, engine := range []string{"epoll", testkit.ServerOptions{Uring: true}.Engine()} {
		for _, secure := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, TLS %v", engine, secure), func(t *testing.T) { testGrouping(t, engine, secure) })
		}
	}
}

func testGrouping(t *testing.T, engine string, secure bool) {
	const shards, clients, pipeline = 64, 50, 16
	ca := testkit.NewAuthority(t, "ca")
	id, port := ca.Sign("server"), strconv.Itoa(testkit.FreePort(t))
	s := open(t, testkit.ServerOptions{Shards: shards, Inline: true, Flags: map[string]string{
		"event_loops": "1", "netio_engine": engine, "appendonly": "no",
		"tls-port": port, "tls-cert-file": id.CertFile, "tls-key-file": id.KeyFile, "tls-auth-clients": "no",
	}})
	conns := make([]net.Conn, clients)
	for i := range conns {
		var err error
		if secure {
			conns[i], err = tls.Dial("tcp", "127.0.0.1:"+port, &tls.Config{RootCAs: ca.Pool(), ServerName: "localhost"})
		} else {
			conns[i], err = net.Dial("tcp", s.Addresses()[0])
		}
		if err != nil {
			t.Fatal(err)
		}
		defer conns[i].Close()
		_ = conns[i].SetDeadline(time.Now().Add(2 * testkit.Patience))
	}
	rounds := 0
	// round has all clients send while the loop is held up, checks their replies, and returns the turns per command.
	round := func(halfClose bool) float64 {
		rounds++
		before, held, release := s.Turns(), make(chan struct{}), make(chan struct{})
		if err := s.OnLoop(func() { close(held); <-release }); err != nil {
			t.Fatal(err)
		}
		<-held
		wants := make([]string, clients)
		for i, c := range conns {
			var request []byte
			for k := range pipeline {
				step := i*pipeline + k
				request = resp.AppendCommandString(request, "INCRBY", fmt.Sprint("key:", step), strconv.Itoa(step))
				wants[i] += fmt.Sprintf(":%d\r\n", rounds*step)
			}
			if _, err := c.Write(request); err != nil {
				t.Error(err)
			}
			if halfClose {
				_ = c.(interface{ CloseWrite() error }).CloseWrite() // the replies show whether it has worked
			}
		}
		close(release)
		for i, c := range conns {
			got := make([]byte, len(wants[i]))
			if _, err := io.ReadFull(c, got); err != nil || string(got) != wants[i] {
				t.Fatalf("client %d: %q, %v; want %q", i, got, err, wants[i])
			}
		}
		return float64(s.Turns()-before-shards) / (clients * pipeline)
	}
	testkit.Eventually(t, "a round with at most 0.2 turns per command", func() bool { return round(false) <= 0.2 })
	round(true)
}

// Histories are strictly serializable while two busy loops run rounds and validated reads on many shards.
func TestHistoriesOfBusyLoops(t *testing.T) {
	testkit.Slow(t)
	s := open(t, testkit.ServerOptions{Shards: 16, Inline: true, Uring: true, Flags: map[string]string{"event_loops": "2"}})
	w := testkit.Workload{Network: "tcp", Addr: s.Addresses()[0], Clients: 24, Duration: 500 * time.Millisecond, Seed: 1}
	for name, run := range map[string]func(testkit.Workload, context.Context) (testkit.Tally, error){
		"bank": testkit.Workload.Bank, "counter": testkit.Workload.Counter, "visible": testkit.Workload.Visible, "forward": testkit.Workload.Forward,
	} {
		if _, err := run(w, t.Context()); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
