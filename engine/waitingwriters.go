package engine

import (
	"sync"
	"sync/atomic"
)

// waitingWriters are the sessions whose next write waits for one cause. Safe for concurrent use.
type waitingWriters struct {
	// delayed counts the times that a command has waited.
	delayed  atomic.Uint64
	mu       sync.Mutex
	sessions map[*Session]struct{}
}

// add and resumeAll are called with mu held.
func (w *waitingWriters) add(s *Session) {
	if w.sessions == nil {
		w.sessions = map[*Session]struct{}{}
	}
	w.sessions[s] = struct{}{}
	w.delayed.Add(1)
}

// resumeAll has each session look again whether it has to wait.
func (w *waitingWriters) resumeAll(cause waitReason) {
	for s := range w.sessions {
		s.post(func() {
			if s.suspended == cause {
				s.resume()
			}
		})
	}
	w.sessions = nil
}

// withdraw forgets a session whose client is gone.
func (w *waitingWriters) withdraw(s *Session) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.sessions, s)
}
