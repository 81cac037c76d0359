package longcopy

import (
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// discardBytes is how much one system call discards. Other threads cannot map memory during the call.
const discardBytes = 16 << 20

// discardPages returns to the system the pages that lie wholly inside p. The pages read as zeros afterwards.
func discardPages(p []byte) {
	page := os.Getpagesize()
	p = p[-address(p)%uintptr(page):]
	for some := range slices.Chunk(p[:len(p)/page*page], discardBytes) {
		_ = unix.Madvise(some, unix.MADV_DONTNEED) // otherwise the runtime returns them later
	}
}
