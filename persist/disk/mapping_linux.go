package disk

import (
	"encoding/binary"
	"errors"
	"io"
	"os"
	"runtime/debug"

	"golang.org/x/sys/unix"

	"hyperkv/internal/prefetch"
)

// Map implements MappableFile.
func (f osFile) Map(n int) (Mapping, error) {
	memory, err := unix.Mmap(int(f.Fd()), 0, n, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, os.NewSyscallError("mmap", err)
	}
	m := &osMapping{memory: memory}
	if n >= headerBytes {
		_, err = f.ReadAt(m.header[:], 0)
		m.guarded = err == nil && m.header != [headerBytes]byte{}
	}
	return m, nil
}

// MapsReliably implements MappableFile. Network and FUSE file systems may stall or fail in any page fault.
func (f osFile) MapsReliably() bool {
	var system unix.Statfs_t
	if unix.Fstatfs(int(f.Fd()), &system) != nil {
		return false
	}
	switch uint32(system.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.TMPFS_MAGIC:
		return true
	}
	return false
}

// headerBytes is how much of a mapped file tells it from another.
const headerBytes = 32

type osMapping struct {
	memory []byte
	// guarded says that the file was mapped with a header, which its owner has not overwritten since.
	guarded bool
	header  [headerBytes]byte
}

var errOverwritten = errors.New("a mapped file has been overwritten by another program")

var errPageFault = errors.New("the file system cannot provide a page of a mapped file")

// WriteAt turns SIGBUS into an error. A full btrfs raises that signal, and so does a file that was truncated.
func (m *osMapping) WriteAt(p []byte, at int64) (n int, err error) {
	if at < 0 || at > int64(len(m.memory)-len(p)) {
		return 0, io.ErrShortWrite
	}
	before := debug.SetPanicOnFault(true)
	defer func() {
		if debug.SetPanicOnFault(before); n == 0 && recover() != nil {
			err = errPageFault
		}
	}()
	if m.guarded {
		if !m.hasHeader() {
			return 0, errOverwritten
		} else if at < headerBytes {
			m.guarded = false
		}
	}
	switch to := m.memory[at:]; len(p) { // a word is one store, which a kill cannot tear; the lines behind it belong to other cores
	case 8:
		binary.NativeEndian.PutUint64(to, binary.NativeEndian.Uint64(p))
	case 4:
		binary.NativeEndian.PutUint32(to, binary.NativeEndian.Uint32(p))
	case 2:
		binary.NativeEndian.PutUint16(to, binary.NativeEndian.Uint16(p))
	default:
		prefetch.Next(to[len(p):]) // records come in order
		copy(to, p)
	}
	return len(p), nil
}

// hasHeader compares halves, for which the compiler needs no call. Each write command passes here three times.
func (m *osMapping) hasHeader() bool {
	const half = headerBytes / 2
	now := m.memory[:headerBytes]
	return *(*[half]byte)(now) == *(*[half]byte)(m.header[:]) && *(*[half]byte)(now[half:]) == *(*[half]byte)(m.header[half:])
}

func (m *osMapping) Close() error { return os.NewSyscallError("munmap", unix.Munmap(m.memory)) }
