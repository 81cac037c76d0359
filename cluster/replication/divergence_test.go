package replication

import (
	"log/slog"
	"testing"
)

// An operator who sees that a writable replica has diverged may make it read-only at once.
func TestFailedWriteIsJudgedByTheSettingsBeforeItShows(t *testing.T) {
	settings, panics := toySettings{"propagation-error-behavior": "panic", "replica-read-only": false}, 0
	n := &Node{log: slog.New(slog.DiscardHandler), o: Options{
		Settings:       settings,
		KeepDivergence: func(Divergence) { settings["replica-read-only"] = true },
		Panic:          func(error) { panics++ },
	}}
	if n.failedToApply(errToy); panics != 0 {
		t.Fatal("a write that failed on a writable replica has stopped it")
	}
	if n.failedToApply(errToy); panics != 1 {
		t.Error("a write that failed on a read-only replica has not stopped it")
	}
}
