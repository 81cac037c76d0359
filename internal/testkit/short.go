package testkit

import "testing"

// Size is full, or short in the first tier of tests and under -short. That is how the race detector runs
// the tests: it needs each kind of concurrency, but not often, and another stage runs them in full.
func Size[T any](full, short T) T {
	if testing.Short() || Quick() {
		return short
	}
	return full
}

// SkipSerial skips under -short a slow test in which one client does one thing after the other,
// and which so has nothing for the race detector that quicker tests have not.
func SkipSerial(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow, and nothing in it happens side by side")
	}
}
