package diskspace

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestBlocksAreCountedInFragments(t *testing.T) {
	if free, total := bytesOf(&unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Bavail: 2, Blocks: 10}); free != 8192 || total != 40960 {
		t.Errorf("%d of %d bytes are free", free, total)
	}
}
