package testkit

import (
	"fmt"
	"os"
	"testing"
	"time"
)

// A failed assertion is never retried, because a rare race would hide behind the retry. What may be
// repeated is a step that has to fit into a span of real time and did not: see InTime, and timing.go
// for transcripts. Every retry is reported.

// attemptsMax bounds the attempts of a step. The test fails if none was in time.
const attemptsMax = 6

// InTime runs a step that proves something only if it ends within a budget of real time, such as looking
// at a key before its TTL has run out. The step reports whether it did. If not, it runs again with twice
// the budget. Assertions on what the step saw belong behind that check, or behind InTime.
func InTime(t testing.TB, what string, budget time.Duration, step func(budget time.Duration) (inTime bool)) {
	t.Helper()
	for attempt := 1; !step(budget); attempt++ {
		if attempt == attemptsMax {
			t.Fatalf("%s: not in time in %d attempts, the last with a budget of %v", what, attempt, budget)
		}
		reportRetry(t, fmt.Sprintf("%s: not within %v", what, budget))
		budget *= 2
	}
}

// reportRetry logs a retry. go test shows no log of a package that passes, so the line is also appended to
// the file that HYPERKV_TEST_RETRIES names, which make prints and counts.
func reportRetry(t testing.TB, reason string) {
	t.Helper()
	t.Log("retry:", reason)
	path := os.Getenv("HYPERKV_TEST_RETRIES")
	if path == "" {
		return
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := fmt.Fprintf(f, "%s: %s\n", t.Name(), reason); err != nil {
		t.Fatal(err)
	}
}
