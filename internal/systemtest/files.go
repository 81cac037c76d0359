package systemtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"hyperkv/internal/testkit"
)

// Files returns the paths in a directory that fit a pattern.
func Files(t testing.TB, dir, pattern string) []string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// Read returns the content of the file at a path that is given in parts.
func Read(t testing.TB, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// WriteConfig writes a hyperkv.yaml in a new directory and returns its path.
func WriteConfig(t testing.TB, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "hyperkv.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// FlipBit changes one bit of the byte at an offset of a file.
func FlipBit(t testing.TB, path string, at int) {
	t.Helper()
	p, err := os.ReadFile(path)
	if err == nil {
		p[at] ^= 1
		err = os.WriteFile(path, p, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// SmallDisk returns a new directory on which MountSmallDisk has mounted a file system.
func SmallDisk(t testing.TB, size string) string {
	t.Helper()
	dir := t.TempDir()
	MountSmallDisk(t, dir, size)
	return dir
}

// MountSmallDisk mounts a tmpfs on a directory until the test ends. The size is written as mount
// takes it. Where nothing can be mounted, the test is testkit.Lacking.
func MountSmallDisk(t testing.TB, dir, size string) {
	t.Helper()
	if runtime.GOOS != "linux" || os.Getuid() != 0 {
		testkit.Lacking(t, "a small file system has to be mounted")
	}
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size="+size, "tmpfs", dir).CombinedOutput(); err != nil {
		testkit.Lacking(t, "mount:", err, string(out))
	}
	t.Cleanup(func() { _ = exec.Command("umount", "-l", dir).Run() })
}
