//go:build cgo && unix

package lmdb

import (
	"cmp"
	"time"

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
		case s.hasViews() || s.reopen() != nil:
			s.pool.timer.Reset(burstGap)
		default:
			s.pool.timer.Stop()
			s.pool.timer = nil
			malloc.Trim()
		}
		return nil
	})
}
