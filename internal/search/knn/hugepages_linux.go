//go:build !race

package knn

import "golang.org/x/sys/unix"

const hugePageBytes = 2 << 20

// adviseHugePages spares a walk, which visits slots at random, most misses of the TLB.
func adviseHugePages(memory []byte) {
	if len(memory) >= hugePageBytes {
		_ = unix.Madvise(memory, unix.MADV_HUGEPAGE) // a kernel may have none
	}
}
