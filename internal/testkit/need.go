package testkit

import (
	"os"
	"os/exec"
	"testing"
)

func inCI() bool { return os.Getenv("CI") == "true" }

// Lacking skips a test for something that this machine has not. In CI, which installs all, it fails.
func Lacking(t testing.TB, what ...any) {
	t.Helper()
	if inCI() {
		t.Fatal(what...)
	}
	t.Skip(what...)
}

// Program is the path of one that a test is Lacking otherwise.
func Program(t testing.TB, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		Lacking(t, err)
	}
	return path
}
