//go:build linux

package limits

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// fill takes all room of a disk.
func fill(t *testing.T, disk string) (giveBack func()) {
	t.Helper()
	ballast, err := os.Create(filepath.Join(disk, "ballast"))
	for block := make([]byte, mib); err == nil; {
		_, err = ballast.Write(block)
	}
	if ballast.Close(); !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	return func() {
		if err := os.Remove(ballast.Name()); err != nil {
			t.Fatal(err)
		}
	}
}

func TestFullDisk(t *testing.T) {
	forEachCell(t, func(t *testing.T, c *cell) {
		disk := systemtest.SmallDisk(t, "512m")
		c.dir = filepath.Join(disk, "data")
		c.start(smallCache...)
		c.runOutOf("no space left on device", func() func() { return fill(t, disk) })
	})
}

// 8 MB of data are overwritten again and again on a disk of 256 MiB. The writer waits for each rewrite that is due, because
// the AOF also has to hold what is written meanwhile.
func TestAOFStaysSmall(t *testing.T) {
	for _, shards := range []int{2, 16, 64, 256} {
		t.Run(fmt.Sprint(shards), func(t *testing.T) {
			c := newCell(t, inMemory, shards)
			c.dir = filepath.Join(systemtest.SmallDisk(t, "256m"), "data")
			c.start()
			for rewrite := range int64(5) {
				c.startLoad("key", 72*mib, 8_000_000).succeeds(t)
				testkit.Eventually(t, "the rewrite", func() bool { return c.info("aof_rewrites") > rewrite })
			}
			l := c.startLoad("key", 56*mib, 8_000_000)
			l.succeeds(t)
			c.losesNothing(l)
		})
	}
}
