package testkit

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// ReadsWithoutWaiting reports whether the file system of a test's temporary folders takes RWF_NOWAIT.
func ReadsWithoutWaiting(t testing.TB) bool {
	t.Helper()
	f, err := os.CreateTemp(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	_, err = unix.Preadv2(int(f.Fd()), [][]byte{{0}}, 0, unix.RWF_NOWAIT)
	return err == nil
}
