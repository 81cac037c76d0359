//go:build unix

package external

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/persist/backend"
	"hyperkv/persist/backend/backendtest"
)

// patience is the timeout of a test that expects no timeout.
const patience = time.Minute

// socketDir returns a folder whose name is short enough for sockets.
func socketDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "s")
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A servedBackend ends its backend process when it is closed.
type servedBackend struct {
	backend.Backend
	stop func()
}

func (b servedBackend) Close() error {
	defer b.stop()
	return b.Backend.Close()
}

// The SQLite file lies in the backend's folder, so that the suite fills its disk. The Kill part kills both processes.
func TestConformanceOnSQLite(t *testing.T) {
	python, sockets := testkit.PythonSpec(t, []string{"sqlite3"}), socketDir(t)
	var opened atomic.Int64
	backendtest.Run(t, func(o backend.Options) (backend.Backend, error) {
		o.Socket, o.Timeout = filepath.Join(sockets, fmt.Sprint(opened.Add(1))), patience
		spec := python
		spec.Args = []string{"-m", "kvstore.storage_sqlite", filepath.Join(o.Dir, "store.db"), o.Socket}
		process := testkit.StartProcess(t, spec)
		stop := sync.OnceFunc(func() {
			_ = process.Signal(syscall.SIGTERM) // Wait tells
			if state, err := process.Wait(patience); err != nil || !state.Success() {
				t.Errorf("the backend process has ended with %v, %v:\n%s", state, err, process.Log())
			}
		})
		b, err := Open(o)
		if err != nil {
			return nil, errors.Join(err, errors.New(process.Log()))
		}
		return servedBackend{b, stop}, nil
	})
}
