//go:build cgo && unix

package liblmdb

import (
	"errors"
	"path/filepath"
	"syscall"
	"testing"

	"hyperkv/internal/testkit"
)

// The suite of persist/backend/lmdb runs every call. These are the cases that the backend does not reach.

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newEnv(t *testing.T) *Env {
	t.Helper()
	if err := Load(); err != nil {
		testkit.Lacking(t, err)
	}
	env, err := NewEnv()
	must(t, err)
	t.Cleanup(func() { must(t, env.Close()) })
	return env
}

func TestVersions(t *testing.T) {
	f := func(major, minor, patch int, want bool) {
		t.Helper()
		if err := checkVersion(major, minor, patch); (err == nil) != want {
			t.Errorf("%d.%d.%d: %v, want accepted %t", major, minor, patch, err, want)
		}
	}
	f(0, 9, 18, false)
	f(0, 9, 19, true)
	f(0, 9, 33, true)
	f(0, 9, 70, false)
	f(1, 0, 0, false)
	f(1, 9, 33, false)
}

func TestSystemErrorKeepsItsCode(t *testing.T) {
	err := newEnv(t).Open(filepath.Join(t.TempDir(), "missing"), 0, 0o600)
	if op, ok := errors.AsType[*OpError](err); !ok || op.Op != "mdb_env_open" || op.Errno != syscall.ENOENT {
		t.Fatalf("got %v, want ENOENT of mdb_env_open", err)
	}
}

func TestUpdateThatFailsOrPanicsChangesNothing(t *testing.T) {
	env := newEnv(t)
	must(t, env.Open(t.TempDir(), 0, 0o600))
	const mainTree DBI = 1
	key, failure := []byte("key"), errors.New("no")
	if err := env.Update(func(txn *Txn) error {
		must(t, txn.Put(mainTree, key, []byte("failed"), 0))
		return failure
	}); err != failure {
		t.Fatalf("got %v, want %v", err, failure)
	}
	func() {
		defer func() { _ = recover() }()
		_ = env.Update(func(txn *Txn) error {
			must(t, txn.Put(mainTree, key, []byte("panicked"), 0))
			panic(failure)
		})
	}()
	// A write transaction also shows that the write lock is free again.
	err := env.Update(func(txn *Txn) error {
		_, err := txn.Get(mainTree, key)
		return err
	})
	if want := "mdb_get: MDB_NOTFOUND: No matching key/data pair found"; err == nil || err.Error() != want {
		t.Fatalf("got %v, want %s", err, want)
	}
}
