package storage

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/testkit"
)

// A store is a backend process on SQLite: testdata/faulty_backend.py.
type store struct {
	*testkit.Process
	t      *testing.T
	folder string
	spec   testkit.ProcessSpec
}

func startStore(t *testing.T) *store {
	t.Helper()
	script, err := filepath.Abs("testdata/faulty_backend.py")
	if err != nil {
		t.Fatal(err)
	}
	s := &store{t: t, folder: quickDir(t)}
	s.spec = testkit.PythonSpec(t, []string{"sqlite3"}, script, s.path("store.db"), s.path("socket"))
	s.start()
	return s
}

func (s *store) path(name string) string { return filepath.Join(s.folder, name) }

func (s *store) start() {
	s.t.Helper()
	s.Process = testkit.StartProcess(s.t, s.spec)
	testkit.Eventually(s.t, testkit.Last(s.Log), func() bool {
		conn, err := net.Dial("unix", s.path("socket"))
		return err == nil && conn.Close() == nil
	})
}

// terminate ends a process in good order.
func terminate(t *testing.T, p *testkit.Process) {
	t.Helper()
	_ = p.Signal(syscall.SIGTERM) // Wait tells
	if state, err := p.Wait(patience); err != nil || !state.Success() {
		t.Fatalf("%v, %v\n%s", state, err, p.Log())
	}
}

// exchange restarts the process with another database, an empty one for nil, and returns the database that it had.
func (s *store) exchange(database []byte) (old []byte) {
	s.t.Helper()
	terminate(s.t, s.Process)
	old, err := os.ReadFile(s.path("store.db"))
	if database != nil && len(database) == 0 {
		database = old
	}
	if err = errors.Join(err, os.WriteFile(s.path("store.db"), database, 0o600)); err != nil {
		s.t.Fatal(err)
	}
	s.start()
	return old
}

// copy restarts the process, and returns its database.
func (s *store) copy() []byte { return s.exchange([]byte{}) }

// fault puts a fault of the script into force, or ends it.
func (s *store) fault(name string, on bool) {
	s.t.Helper()
	err := os.Remove(s.path(name))
	if on {
		err = os.WriteFile(s.path(name), nil, 0o600)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.t.Fatal(err)
	}
}

// holdCommit returns when the next batch, which cause brings about, hangs in its commit.
func (s *store) holdCommit(cause func()) {
	s.t.Helper()
	s.fault("holding", false)
	s.fault("hold-commit", true)
	cause()
	testkit.Eventually(s.t, "a commit that hangs", func() bool { _, err := os.Stat(s.path("holding")); return err == nil })
}

// flags are those of a server that takes checkpoints only when it is asked to, and meets no timeout unless more says so.
func (s *store) flags(more ...string) []string {
	return slices.Concat([]string{"--storage-socket", s.path("socket"), "--storage-checkpoint-interval", "3600", "--storage-timeout", "60",
		"--worker-threads", "3"}, more)
}

func (s *store) launch(dir string, flags ...string) process {
	s.t.Helper()
	return launch(s.t, "external", dir, s.flags(flags...)...)
}

// refusesStart wants a server to end at its start, for a reason.
func (s *store) refusesStart(dir, want string, flags ...string) {
	s.t.Helper()
	server, err := testkit.LaunchBinary(s.t, nil, append([]string{"--storage-backend", "external", "--data-dir", dir}, s.flags(flags...)...)...)
	if err == nil { // it answers PING while it loads
		state, _ := server.Wait(patience)
		if state == nil || state.Success() {
			s.t.Fatalf("the server has started; want %q", want)
		}
		err = errors.New(server.Log())
	}
	if !strings.Contains(err.Error(), want) {
		s.t.Fatalf("%v\nwant %q", err, want)
	}
}

func toolFails(t *testing.T, want string, args ...string) {
	t.Helper()
	if said, code := testkit.RunProcess(t, testkit.ProcessSpec{Args: args}); code != 1 || !strings.Contains(said, want) {
		t.Fatalf("%q: exit code %d:\n%s\nwant %q", args, code, said, want)
	}
}

// awaitRefusal waits until writes are refused for a cause. The write changes nothing.
func (c client) awaitRefusal(cause string) {
	c.t.Helper()
	c.await("DEL nothing", cause)
	c.expect("DEL nothing", "MISCONF The storage backend cannot be written")
}

func (c client) awaitWrites() {
	c.t.Helper()
	c.await("DEL nothing", "(integer) 0")
}
