package datatools

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hyperkv/persist/datadir"
)

// Whoever wants a directory that is in use waits until its server says where it is reached,
// and makes nothing of what cannot be read meanwhile.
func TestLockOrServer(t *testing.T) {
	dir := t.TempDir()
	l, err := lock(dir, "serve")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Release()
	for _, text := range []string{"", `{"pid":`, "null", "[]", `{"pid":"x"}`} {
		if err := os.WriteFile(filepath.Join(dir, datadir.LockName), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		var used *datadir.InUseError
		if _, err := lock(dir, "check"); !errors.As(err, &used) || !strings.Contains(err.Error(), "it has not said who it is") {
			t.Errorf("%q: %v", text, err)
		}
	}
	go func() {
		time.Sleep(120 * time.Millisecond)
		_ = l.Say(datadir.Holder{PID: 7, Command: "serve", RunID: "x", Addresses: []datadir.Address{{Network: "tcp", Address: "127.0.0.1:1"}, {Network: "unix", Address: "/s"}}})
	}()
	free, server, err := lockOrServer(t.Context(), dir, false)
	if err != nil || free != nil || server.RunID != "x" || server.String() != "hyperkv serve, pid 7, 127.0.0.1:1, /s" {
		t.Errorf("%v %v %v", free, server, err)
	}
	if err := l.Say(datadir.Holder{PID: 7, Command: "serve"}); err != nil { // it is starting, and does not come to an end
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if _, _, err := lockOrServer(ctx, dir, false); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("it did not wait: %v", err)
	}
}
