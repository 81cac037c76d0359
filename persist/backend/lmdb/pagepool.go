//go:build cgo && unix

package lmdb

import (
	"cmp"
	"time"

	"golang.org/x/sys/unix"

	"hyperkv/internal/malloc"
	"hyperkv/persist/backend"
)

// LMDB keeps the dirty pages of a transaction in a pool for later transactions, and frees the pool only with its environment. So
// the store reopens the environment when a burst of writes has left a pool beyond the memory budget. It waits for the end of the
// burst: the next large batch would fill the pool again, and a reopened environment has to map the file's pages anew.

const (
	// poolBytesDefault is the budget without Options.MemoryBytes.
	poolBytesDefault = 64 << 20
	// burstGap is the time without a large batch after which a burst counts as over.
	burstGap = 3 * time.Second
	// A batch is large if it may need 1/largeBatchParts of the budget.
	largeBatchParts = 4
	// envDescriptors is how many file descriptors LMDB opens: two of the data file, and one of the lock file.
	envDescriptors = 3
)

// A pagePool is what a store knows of LMDB's pool. Guarded by files.mu.
type pagePool struct {
	// bytes is how much the C heap has grown during the commits of this environment.
	bytes int64
	// timer runs freePool. It is nil unless that is due.
	timer *time.Timer
}

// reviewPool follows each batch.
func (s *store) reviewPool(b *backend.Batch) {
	switch p, budget := &s.pool, cmp.Or(s.options.MemoryBytes, poolBytesDefault); {
	case p.timer == nil && p.bytes > budget:
		p.timer = time.AfterFunc(burstGap, s.freePool)
	case p.timer != nil && int64(b.Bytes())+int64(len(b.Changes()))*s.pageBytes > budget/largeBatchParts:
		p.timer.Reset(burstGap)
	}
}

// freePool reopens the environment, or tries again later. It gives up on a store that is closed or whose files were changed.
func (s *store) freePool() {
	_ = s.guard.Do(func() error {
		s.files.mu.Lock()
		defer s.files.mu.Unlock()
		switch s.verifyContents(); {
		case s.pool.timer == nil, s.verifyName() != nil: // a timer that is reset while it fires runs twice
		case s.hasViews() || !s.hasSpareDescriptors() || s.reopen() != nil:
			s.pool.timer.Reset(burstGap)
		default:
			s.pool.timer.Stop()
			s.pool.timer = nil
			malloc.Trim()
		}
		return nil
	})
}

// hasSpareDescriptors says whether the process could open a second environment. Closing the first may free no descriptor that can
// be used again, if the limit was lowered, and a store without an environment cannot be read.
func (s *store) hasSpareDescriptors() bool {
	var spares []int
	for range envDescriptors {
		if fd, err := unix.FcntlInt(s.folder.Fd(), unix.F_DUPFD_CLOEXEC, 0); err == nil {
			spares = append(spares, fd)
		}
	}
	for _, fd := range spares {
		_ = unix.Close(fd)
	}
	return len(spares) == envDescriptors
}
