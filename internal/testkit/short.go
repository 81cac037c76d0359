package testkit

import "testing"

// Size is full, or short under -short. That is how `make test` runs the tests, and the race detector, which
// needs each kind of concurrency, but not often. Another stage runs them in full.
func Size[T any](full, short T) T {
	if testing.Short() {
		return short
	}
	return full
}

// SkipSerial skips under the race detector and -short a slow test in which one client does one thing after the other,
// and which so has nothing for the race detector that quicker tests have not.
func SkipSerial(t testing.TB) {
	t.Helper()
	if testing.Short() && RaceEnabled {
		t.Skip("slow, and nothing in it happens side by side")
	}
}
