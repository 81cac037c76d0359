package comparison

import (
	"path/filepath"
	"unsafe"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// mappings are where a process has mapped one file.
type mappings struct {
	pid   int
	parts []mapping
}

// A mapping has the file from an offset on, between two addresses.
type mapping struct{ begin, end, offset int64 }

// mappingsOf finds none in a process that has ended.
func mappingsOf(pid int, path string) mappings {
	all := mappings{pid: pid}
	maps, _ := readProcess(pid, procfs.Proc.ProcMaps)
	path, err := filepath.EvalSymlinks(path)
	if err == nil {
		path, err = filepath.Abs(path)
	}
	for _, m := range maps {
		if err == nil && m.Pathname == path {
			all.parts = append(all.parts, mapping{int64(m.StartAddr), int64(m.EndAddr), m.Offset})
		}
	}
	return all
}

// pageOut takes a part of the file out of the process's memory, since posix_fadvise spares mapped pages. It needs CAP_SYS_NICE.
func (all mappings) pageOut(offset, length int64) error {
	for _, m := range all.parts {
		begin, end := max(m.begin+offset-m.offset, m.begin), min(m.begin+offset+length-m.offset, m.end)
		if begin >= end {
			continue
		}
		process, err := unix.PidfdOpen(all.pid, 0)
		if err != nil {
			return err
		}
		part := unix.RemoteIovec{Base: uintptr(begin), Len: int(end - begin)}
		_, _, errno := unix.Syscall6(unix.SYS_PROCESS_MADVISE, uintptr(process), uintptr(unsafe.Pointer(&part)), 1, unix.MADV_PAGEOUT, 0, 0)
		if _ = unix.Close(process); errno != 0 {
			return errno
		}
	}
	return nil
}
