//go:build !race

package knn

import (
	"fmt"

	"golang.org/x/sys/unix"
)

func mapMemory(bytes int) ([]byte, error) {
	memory, err := unix.Mmap(-1, 0, bytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return nil, fmt.Errorf("map %d bytes for a vector index: %w", bytes, err)
	}
	return memory, nil
}

func unmapMemory(memory []byte) {
	// This fails only at the system's limit of mappings, where the pages can still be given back.
	if unix.Munmap(memory) != nil {
		_ = unix.Madvise(memory, unix.MADV_DONTNEED)
	}
}
