package generator

import (
	"testing"
	"time"

	"hyperkv/bench/internal/toy"
	"hyperkv/internal/testkit"
)

func newToy(t testing.TB, answer toy.Answer) Target {
	t.Helper()
	return Target{Network: "tcp", Address: toy.Start(t, answer)}
}

// startRedis skips a test on a machine without redis-server.
func startRedis(t testing.TB, flags ...string) (*testkit.Server, Target) {
	t.Helper()
	testkit.Program(t, "redis-server")
	s := testkit.StartRedis(t, flags...)
	return s, Target{Network: s.Network, Address: s.Addr}
}

// tiny is a workload that ends quickly.
func tiny(name string) Workload {
	return Workload{Ops: []Op{MustOp(name, 1)}, Connections: 4, Pipeline: 4, Requests: 1000, Keys: Keys{Count: 100}, Timeout: 5 * time.Second}
}
