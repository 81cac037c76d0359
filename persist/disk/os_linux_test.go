package disk_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
	"hyperkv/internal/testkit"
	"hyperkv/persist/disk"
)

// A folder can be made below one that may be passed and not read.
func TestMakeDirBelowUnreadable(t *testing.T) {
	root := t.TempDir()
	closed := filepath.Join(root, "closed")
	ours := filepath.Join(closed, "ours")
	if err := os.MkdirAll(ours, 0o750); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(closed, 0o111); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = os.Chmod(closed, 0o700) }()
	if os.Getuid() == 0 { // nothing is closed to root
		const nobody = 65534
		for dir := root; dir != "/" && dir != os.TempDir(); dir = filepath.Dir(dir) {
			if err := os.Chmod(dir, 0o711); err != nil {
				t.Fatal(err)
			}
		}
		if err := os.Chown(ours, nobody, nobody); err != nil {
			t.Fatal(err)
		}
		runtime.LockOSThread() // which is what the user belongs to
		defer runtime.UnlockOSThread()
		defer func() { _ = unix.Setfsuid(0) }()
		if err := unix.Setfsuid(nobody); err != nil {
			t.Skip(err)
		}
	}
	if _, err := os.ReadDir(closed); !errors.Is(err, os.ErrPermission) {
		t.Skipf("the folder above can be read: %v", err)
	}
	for _, dir := range []string{ours, filepath.Join(ours, "new", "folder")} {
		if err := (disk.OS{}).MakeDir(dir); err != nil {
			t.Error(err)
		}
	}
	if err := (disk.OS{}).MakeDir(filepath.Join(closed, "other")); err == nil {
		t.Error("a folder was made where that is forbidden")
	}
}

// What was reserved on btrfs can be written when the disk is full, also where something was
// written before.
func TestReserveOnBtrfs(t *testing.T) {
	testkit.Slow(t)
	mkfs, err := exec.LookPath("mkfs.btrfs")
	if err != nil || os.Getuid() != 0 {
		testkit.Lacking(t, "a btrfs has to be made and mounted")
	}
	image, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
	if err := os.WriteFile(image, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(image, 120<<20); err != nil {
		t.Fatal(err)
	}
	for _, line := range [][]string{{mkfs, "-q", image}, {"mount", "-o", "loop", image, dir}} {
		if out, err := exec.Command(line[0], line[1:]...).CombinedOutput(); err != nil {
			testkit.Lacking(t, line, err, string(out))
		}
	}
	t.Cleanup(func() {
		if out, err := exec.Command("umount", dir).CombinedOutput(); err != nil {
			t.Errorf("umount: %v %s", err, out)
		}
	})
	const length = 256 << 10
	f, err := (disk.OS{}).Create(filepath.Join(dir, "reserved"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	fill := func(with byte) error {
		p := make([]byte, length)
		for i := range p {
			p[i] = with
		}
		_, err := f.WriteAt(p, 0)
		return errors.Join(err, f.Sync())
	}
	if err := errors.Join(f.Reserve(length), fill(0)); err != nil {
		t.Fatal(err)
	}
	ballast, err := (disk.OS{}).Create(filepath.Join(dir, "ballast"))
	if err != nil {
		t.Fatal(err)
	}
	defer ballast.Close()
	n := int64(0)
	for step := int64(1 << 20); step >= 4<<10; step /= 4 {
		for err = nil; err == nil; n += step {
			err = ballast.Reserve(n + step)
		}
		if n -= step; !errors.Is(err, syscall.ENOSPC) {
			t.Fatal(err)
		}
	}
	for round := range byte(2) {
		if err := fill(round + 1); err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
	}
}

// A write ends with its error on a volume that refuses it however much room is made.
func TestRoomThatDoesNotHelp(t *testing.T) {
	asked := 0
	f, err := disk.OS{MakeRoom: func(string, int64) bool {
		if asked++; asked > 10_000 {
			t.Fatal("the write is repeated without end")
		}
		return true
	}}.Open("/dev/full")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt([]byte("x"), 0); !errors.Is(err, syscall.ENOSPC) || asked < 2 {
		t.Errorf("after %d requests for room: %v", asked, err)
	}
}
