package testkit

import (
	"os"
	"testing"
)

const slowReason = "runs in make test-all"

// Quick reports whether this run is the first tier of tests, `make test`, which sets HYPERKV_TEST_TIER=quick.
// A plain `go test` runs both tiers.
func Quick() bool { return os.Getenv("HYPERKV_TEST_TIER") == "quick" }

// Slow leaves a test to the second tier, `make test-all`. Everything here that starts a process or needs
// a program calls Slow, so a test calls it itself only if it takes seconds inside its own process.
func Slow(t testing.TB) {
	t.Helper()
	if Quick() {
		t.Skip(slowReason)
	}
}
