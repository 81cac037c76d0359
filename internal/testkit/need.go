package testkit

import (
	"os"
	"os/exec"
	"sync"
	"testing"

	"hyperkv/internal/uring"
)

func inCI() bool { return os.Getenv("CI") == "true" }

// Lacking skips a test for something that this machine has not. In CI, which installs all, it fails,
// but not in the first tier, which needs only Go and a C compiler.
func Lacking(t testing.TB, what ...any) {
	t.Helper()
	Slow(t)
	if inCI() {
		t.Fatal(what...)
	}
	t.Skip(what...)
}

var uringRefusal = sync.OnceValue(uring.Probe)

// NeedUring skips a test on a machine without io_uring, which CI cannot install.
func NeedUring(t testing.TB) {
	t.Helper()
	if err := uringRefusal(); err != nil {
		t.Skip(err)
	}
}

// Program is the path of one that a test is Lacking otherwise.
func Program(t testing.TB, name string) string {
	t.Helper()
	Slow(t)
	path, err := exec.LookPath(name)
	if err != nil {
		Lacking(t, err)
	}
	return path
}
