package engine

import (
	"context"
	"slices"
	"sync/atomic"
)

// journalWait makes writes wait before they run, while the AOF lags behind its disk. So a disk that stalls fills no memory,
// and reads go on. Expiry and eviction wait too, because they write to the AOF. Safe for concurrent use.
type journalWait struct {
	lagging atomic.Bool
	// The writers' mu also guards over, and changes of lagging.
	waitingWriters
	over chan struct{} // closed when the lag ends
}

// SetJournalLagging says whether writes have to wait for the AOF.
func (e *Engine) SetJournalLagging(lagging bool) {
	w := &e.journalWait
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.lagging.Load() == lagging {
		return
	}
	if lagging {
		w.over = make(chan struct{})
		w.lagging.Store(true)
		e.Shards.ExpiryHeld.Add(1)
		return
	}
	e.Shards.ExpiryHeld.Add(-1)
	w.lagging.Store(false)
	close(w.over)
	w.resumeAll(waitJournal)
	w.over = nil
}

// AwaitJournal is for writers that have no session. It returns when the AOF does not lag, or when ctx ends. The caller holds no turn.
func (e *Engine) AwaitJournal(ctx context.Context) {
	w := &e.journalWait
	w.mu.Lock()
	over := w.over
	w.mu.Unlock()
	if over != nil {
		select {
		case <-over:
		case <-ctx.Done():
		}
	}
}

// holds reports whether a command has to wait. If so, the session is resumed when the lag ends.
func (w *journalWait) holds(s *Session, c *Command, args [][]byte) bool {
	if !w.lagging.Load() || !writesNow(s, c, args) {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.lagging.Load() {
		return false
	}
	w.add(s)
	return true
}

// writesNow reports whether a command may change the dataset when it is dispatched. Inside MULTI only EXEC does.
func writesNow(s *Session, c *Command, args [][]byte) bool {
	writes := func(c *Command, args [][]byte) bool {
		return (c.Is(Write) || c.Script != nil) && c.mayChange(s.engine, args)
	}
	if s.multi == nil {
		return writes(c, args)
	}
	return c.aborts && slices.ContainsFunc(s.multi.commands, func(q queued) bool { return writes(q.command, q.args) })
}
