package comparison

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

func TestColdLoadDropsMappedPages(t *testing.T) {
	const fileBytes = 8 * stripeBytes
	dir := t.TempDir()
	var system unix.Statfs_t
	if err := unix.Statfs(dir, &system); err != nil || system.Type == unix.TMPFS_MAGIC {
		t.Skip("needs a file system on a disk")
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	f, err := os.Create(filepath.Join(dir, "data.mdb"))
	must(err)
	defer f.Close()
	_, err = f.Write(make([]byte, fileBytes))
	must(err)
	must(f.Sync())
	mapped, err := unix.Mmap(int(f.Fd()), 0, fileBytes, unix.PROT_READ, unix.MAP_SHARED)
	must(err)
	defer func() { must(unix.Munmap(mapped)) }()
	if err := mappingsOf(os.Getpid(), f.Name()).pageOut(0, stripeBytes); errors.Is(err, os.ErrPermission) || errors.Is(err, errors.ErrUnsupported) {
		t.Skip("process_madvise:", err)
	}
	if bytes.IndexByte(mapped, 1) >= 0 { // which touches each page
		t.Fatal("the file is not what was written")
	}

	cacheFiles(os.Getpid(), dir, 50)
	pages := make([]byte, fileBytes/os.Getpagesize())
	if _, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&mapped[0])), fileBytes, uintptr(unsafe.Pointer(&pages[0]))); errno != 0 {
		t.Fatal(errno)
	}
	if cold := bytes.Count(pages, []byte{0}); cold < len(pages)/4 {
		t.Errorf("%d of %d pages are out of the page cache", cold, len(pages))
	}
}
