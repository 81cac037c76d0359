package server_test

import (
	"context"
	"log/slog"
	"strconv"
	"testing"
	"time"

	"hyperkv/internal/config"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/server"
)

// inProcess is a testkit.Starter: the whole server, engine and sockets, inside
// this process, where the race detector and the invariants see it.
func inProcess(t testing.TB, opts testkit.ServerOptions) (network, addr string) {
	t.Helper()
	return "tcp", open(t, opts).Addresses()[0]
}

// open starts a server on a free loopback port; it ends with the test.
func open(t testing.TB, opts testkit.ServerOptions) *server.Server {
	t.Helper()
	settings := map[string]string{
		"host": "127.0.0.1", "metrics_port": "0", "data_dir": t.TempDir(),
		"port":           strconv.Itoa(testkit.FreePort(t)),
		"worker_threads": strconv.Itoa(opts.Shards),
		"event_loops":    strconv.Itoa(opts.Shards),
		"shard_inline":   strconv.FormatBool(opts.Inline),
		"netio_engine":   opts.Engine(),
	}
	for name, value := range opts.Flags {
		settings[name] = value
	}
	cfg, err := config.FromMap(settings)
	if err != nil {
		t.Fatal(err)
	}
	s, err := server.Start(t.Context(), cfg, config.NewParams(cfg), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if err := <-s.Loaded(); err != nil {
		t.Error(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if err := s.Shutdown(ctx); err != nil {
			t.Errorf("shutdown: %v", err)
		}
	})
	return s
}

// What the tests say most often.
var (
	dial   = testkit.ConnectTo
	ask    = testkit.Ask
	expect = testkit.Expect
)
