//go:build cgo

package lmdb

import (
	"fmt"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"hyperkv/persist/backend"
)

func TestLimitedAddressSpace(t *testing.T) {
	const roomBytes = 4 << 30
	statm, err := os.ReadFile("/proc/self/statm")
	must(t, err)
	var pages uint64
	_, err = fmt.Sscan(string(statm), &pages)
	must(t, err)
	var before unix.Rlimit
	must(t, unix.Getrlimit(unix.RLIMIT_AS, &before))
	limit := min(before.Cur, pages*uint64(os.Getpagesize())+roomBytes)
	must(t, unix.Setrlimit(unix.RLIMIT_AS, &unix.Rlimit{Cur: limit, Max: before.Max}))
	defer func() { must(t, unix.Setrlimit(unix.RLIMIT_AS, &before)) }()

	s := open(t, backend.Options{Dir: t.TempDir()})
	must(t, s.Apply(puts(10, 1000)))
	info, err := s.env.Info()
	must(t, err)
	if info.MapSize > roomBytes/2 {
		t.Errorf("the map takes %d of %d bytes", info.MapSize, int64(roomBytes))
	}
}
