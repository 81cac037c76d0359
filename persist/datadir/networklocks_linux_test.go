package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// lockAsNFS makes flock follow the rule of flock(2) for NFS: an exclusive lock needs a file that is open for writing.
func lockAsNFS(t *testing.T) {
	flockCall = func(f *os.File, mode lockMode) error {
		flags, _ := unix.FcntlInt(f.Fd(), unix.F_GETFL, 0)
		if info, _ := f.Stat(); mode == exclusive && !info.IsDir() && flags&unix.O_ACCMODE == unix.O_RDONLY {
			return os.NewSyscallError("flock", unix.EBADF)
		}
		return flock(f, mode)
	}
	t.Cleanup(func() { flockCall = flock })
}

func TestReaderHasALockOnNFS(t *testing.T) {
	lockAsNFS(t)
	dir, elsewhere := t.TempDir(), Holder{PID: -1} // no process of this machine
	server, err := Take(dir, elsewhere)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := TakeToRead(dir); !errors.As(err, new(*InUseError)) {
		t.Errorf("a reader beside a server: %v", err)
	}
	server.Release()
	reader, err := TakeToRead(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Release()
	if _, err := Take(dir, elsewhere); !errors.As(err, new(*InUseError)) {
		t.Errorf("a server beside a reader: %v", err)
	}
}

func TestLocksThatOtherMachinesDoNotSee(t *testing.T) {
	if m := findMount("/proc/self"); m.kind != "proc" {
		t.Errorf("/proc is on %+v", m)
	}
	t.Cleanup(func() { mountOf = findMount })
	// f mounts a file system on the data directory, or on what one of its folders links to.
	f := func(folder, system, want string) {
		t.Helper()
		dir := t.TempDir()
		mounted := filepath.Join(dir, folder)
		if folder != "" {
			if err := errors.Join(os.MkdirAll(filepath.Dir(mounted), 0o700), os.Symlink(t.TempDir(), mounted)); err != nil {
				t.Fatal(err)
			}
		} else if err := os.Mkdir(filepath.Join(dir, Journal), 0o700); err != nil {
			t.Fatal(err)
		}
		mountOf = func(path string) mount {
			table := "25 1 8:1 / / rw shared:1 - ext4 /dev/sda1 rw\n90 25 0:52 / /mnt/a\\040b rw,relatime shared:9 - " + system + "\n"
			return parseMount(table, map[bool]string{true: "0:52", false: "8:1"}[strings.HasPrefix(path, mounted)])
		}
		claim := NewClaim(Holder{})
		if err := claim.Take(dir); err != nil {
			t.Fatal(err)
		}
		defer claim.Release()
		if why := claim.Unguarded(); (why == nil) != (want == "") || !strings.Contains(fmt.Sprint(why), want) {
			t.Errorf("%q on %s: %v, want %q", folder, system, why, want)
		}
	}
	const locking = "nfs4 host:/export rw,vers=4.2,local_lock=none"
	for _, folder := range []string{"", Backend} {
		f(folder, locking, "")
		for _, system := range []string{"nfs h:/e rw,nolock,local_lock=all", "nfs4 h:/e rw,local_lock=flock", "cifs //h/e rw,nobrl", "fuse.sshfs h: rw"} {
			f(folder, system, "do not see its locks")
		}
	}
	for _, folder := range guardedFolders {
		f(folder, locking, folder+" is on nfs4")
		f(folder, "xfs /dev/sdb rw", "")
	}
}
