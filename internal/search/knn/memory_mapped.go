//go:build !race

package knn

import (
	"fmt"
	"unsafe"

	"golang.org/x/sys/unix"
)

// mapMemory avoids unix.Mmap, whose lock would make Add wait for a builder that unmaps a large page.
func mapMemory(bytes int) ([]byte, error) {
	p, err := unix.MmapPtr(-1, 0, nil, uintptr(bytes), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return nil, fmt.Errorf("map %d bytes for a vector index: %w", bytes, err)
	}
	memory := unsafe.Slice((*byte)(p), bytes)
	adviseHugePages(memory)
	return memory, nil
}

func unmapMemory(memory []byte) {
	// This fails only at the system's limit of mappings, where the pages can still be given back.
	if unix.MunmapPtr(unsafe.Pointer(&memory[0]), uintptr(len(memory))) != nil {
		_ = unix.Madvise(memory, unix.MADV_DONTNEED)
	}
}
