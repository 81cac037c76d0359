package storage

import (
	"io"
	"net"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/engine"
	"hyperkv/internal/difftest"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// A demoter leaves all values to the backend before each command, unless a long one has the shards.
type demoter struct {
	storage engine.Storage
	busy    atomic.Bool
}

func (d *demoter) demote() {
	if d.busy.Swap(true) {
		return
	}
	over := make(chan struct{})
	go func() {
		_ = d.storage.DemoteAll() // the command is refused then
		d.busy.Store(false)
		close(over)
	}()
	select {
	case <-over:
	case <-time.After(20 * time.Millisecond):
	}
}

type demotingTarget struct {
	testkit.Target
	*demoter
}

func (d demotingTarget) Dial(t testing.TB) testkit.Client {
	return demotingClient{d.Target.Dial(t), d.demoter}
}

type demotingClient struct {
	testkit.Client
	*demoter
}

func (c demotingClient) Send(args ...string) error {
	c.demote()
	return c.Client.Send(args...)
}

func (c demotingClient) Do(args ...string) (resp.Value, error) {
	c.demote()
	return c.Client.Do(args...)
}

// playTranscripts plays the transcripts of some folders, with all values demoted before each command.
func (s inside) playTranscripts(t *testing.T, name string, families ...string) {
	target := demotingTarget{testkit.Address(name, "tcp", s.server.Addresses()[0]), &demoter{storage: s.server.Engine().Storage()}}
	for _, family := range families {
		t.Run(filepath.Base(filepath.Dir(family)), func(t *testing.T) {
			files, _ := filepath.Glob(filepath.Join(family, "*.txt"))
			for _, file := range files {
				if filepath.Base(file) != "eviction.txt" { // nothing is evicted
					testkit.RunTranscriptsAtOnce(t, file, target)
				}
			}
		})
	}
}

func TestTranscripts(t *testing.T) {
	eachReal(t, func(t *testing.T, name string) {
		s := start(t, name, "data_dir="+quickDir(t))
		s.playTranscripts(t, name, testkit.TranscriptFolders(t, "../../../engine")...)
		if loads := s.server.Engine().Shards.DiskStats().Loaded; loads < 1000 {
			t.Errorf("only %d values were loaded", loads)
		}
	})
}

// A demotingWriter is the way to a server.
type demotingWriter struct {
	io.Writer
	*demoter
}

func (w demotingWriter) Write(p []byte) (int, error) {
	w.demote()
	return w.Writer.Write(p)
}

// relay returns an address that leads to a server, by way of a demoter.
func (s inside) relay() string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = ln.Close() })
	d := &demoter{storage: s.server.Engine().Storage()}
	carry := func(to io.Writer, from, other net.Conn) {
		_, _ = io.Copy(to, from)
		_ = other.Close()
	}
	go func() {
		for near, err := ln.Accept(); err == nil; near, err = ln.Accept() {
			if far, err := net.Dial("tcp", s.server.Addresses()[0]); err == nil {
				go carry(demotingWriter{far, d}, near, far)
				go carry(near, far, near)
			}
		}
	}()
	return ln.Addr().String()
}

// compareWith sends the same random commands to the server and to Redis, with all values demoted before each command.
func (s inside) compareWith(redis *testkit.Server) {
	report, err := difftest.Run(s.t.Context(), difftest.Config{Seed: testkit.Seed(s.t), Duration: *length,
		Redis: difftest.Endpoint{Network: redis.Network, Addr: redis.Addr}, HyperKV: difftest.Endpoint{Network: "tcp", Addr: s.relay()}})
	stats := s.server.Engine().Shards.DiskStats()
	if s.t.Logf("%v; %+v", report, stats); err != nil || stats.Loaded == 0 {
		s.t.Fatal(err)
	}
}

func TestRandomCommandsAgainstRedis(t *testing.T) {
	redis := testkit.StartRedis8(t)
	eachReal(t, func(t *testing.T, name string) { start(t, name, "data_dir="+quickDir(t)).compareWith(redis) })
}
