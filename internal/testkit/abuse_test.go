package testkit

import (
	"context"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"hyperkv/resp"
)

func TestAbuse(t *testing.T) {
	if testing.Short() {
		t.Skip("TestHyperKVAbuse has the same clients")
	}
	// Redis keeps what nobody reads unless it is told how much is too much.
	s := StartRedis(t, "--client-output-buffer-limit", "normal 8mb 4mb 5")
	if s == nil {
		t.Skip("no redis-server")
	}
	a := Abuse{Network: s.Network, Addr: s.Addr, PID: s.PID, Duration: time.Second / 2, Connections: 1000, Seed: 1}
	for _, kind := range abuses {
		t.Run(kind.name, func(t *testing.T) {
			toll, err := kind.run(a, context.Background())
			t.Log(toll)
			if err != nil {
				t.Fatalf("%v\n%s", err, s.Log())
			}
			if toll.Connections == 0 || toll.Served < witnessedReplies {
				t.Error("nothing was proved")
			}
		})
	}
}

// TestAbuseIsNoticed: a server that keeps everything, or stops, is found out.
func TestAbuseIsNoticed(t *testing.T) {
	s := StartRedis(t) // keeps everything for readers that never read
	if s == nil {
		t.Skip("no redis-server")
	}
	a := Abuse{Network: s.Network, Addr: s.Addr, PID: s.PID, MemoryMax: 64 << 20, LatencyMax: 300 * time.Millisecond}
	if toll, err := a.DeafReaders(context.Background()); err == nil {
		t.Errorf("a server without an output limit passed: %v", toll)
	}
	s.Stop()
	if toll, err := a.RandomBytes(context.Background()); err == nil {
		t.Errorf("a server that has ended passed: %v", toll)
	}
}

// A server that serves nobody else while a command is incomplete is found out, although the harm could be over long
// before the bystander's patience.
func TestStarvedBystanderIsNoticed(t *testing.T) {
	Slow(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var turn sync.Mutex // held from the first byte of a command to its reply
	serve := func(conn net.Conn) {
		defer conn.Close()
		var input []byte
		var last string // value of GETSET
		for b := make([]byte, 1); ; {
			if _, err := conn.Read(b); err != nil {
				if len(input) > 0 {
					turn.Unlock()
				}
				return
			}
			if input = append(input, b[0]); len(input) == 1 {
				turn.Lock()
			}
			if v, _, err := resp.ReadValue(input); err == nil && len(v.Elems) > 0 || string(input) == "PING\r\n" {
				reply := "PONG"
				if len(v.Elems) == 3 {
					reply, last = last, v.Elems[2].Text()
				}
				_, _ = conn.Write([]byte("+" + reply + "\r\n")) // the next read fails too
				input = nil
				turn.Unlock()
			}
		}
	}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go serve(conn)
		}
	}()
	a := Abuse{Network: "tcp", Addr: l.Addr().String(), Connections: 3, LatencyMax: 2 * time.Second}
	if toll, err := a.OneByteEach(t.Context()); err == nil || !strings.HasPrefix(err.Error(), "bystander, after") {
		t.Errorf("%v: %v, want the bystander's complaint", toll, err)
	}
}
