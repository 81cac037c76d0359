package disk

import (
	"os"

	"golang.org/x/sys/unix"
)

func reserve(f *os.File, n int64) error {
	stay(f)
	return allocate(f, 0, n)
}

// Extend is Reserve for a file that has room up to from already. btrfs writes back the whole range that is reserved, and
// tmpfs looks at each of its pages. Extend is for room that may never be needed, and does not call OS.MakeRoom.
func (f osFile) Extend(from, to int64) error { return allocate(f.File, from, to) }

func allocate(f *os.File, from, n int64) error {
	for {
		switch err := unix.Fallocate(int(f.Fd()), 0, from, n-from); err {
		case nil:
			return nil
		case unix.EINTR:
		case unix.EOPNOTSUPP, unix.ENOSYS:
			// The file system cannot: then it is a long file with holes.
			return lengthen(f, n)
		default:
			return os.NewSyscallError("fallocate", err)
		}
	}
}

func syncData(f *os.File) error {
	for {
		switch err := unix.Fdatasync(int(f.Fd())); err {
		case nil:
			return nil
		case unix.EINTR:
		default:
			return os.NewSyscallError("fdatasync", err)
		}
	}
}

func forget(f *os.File) { _ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) }

// stay has a file written where it stands. btrfs writes everything to another place, which may not
// be there when it is needed, unless it is told not to before there is anything in the file. It
// has no checksums for such a file then; ours do.
func stay(f *os.File) {
	var system unix.Statfs_t
	if err := unix.Fstatfs(int(f.Fd()), &system); err != nil || uint32(system.Type) != unix.BTRFS_SUPER_MAGIC {
		return
	}
	// An error leaves it as files are there, which is safe, but for a disk that is full.
	if flags, err := unix.IoctlGetUint32(int(f.Fd()), unix.FS_IOC_GETFLAGS); err == nil {
		_ = unix.IoctlSetPointerInt(int(f.Fd()), unix.FS_IOC_SETFLAGS, int(flags|notCopied))
	}
}

// notCopied is FS_NOCOW_FL of linux/fs.h.
const notCopied = 0x00800000
