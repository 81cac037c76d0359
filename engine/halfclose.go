package engine

import "time"

// InputEnded tells the session that its client sends nothing more. The client may still read, so what
// it has sent runs and is answered before the connection is closed. It may as well be gone, so the
// session ends at a command that would wait for others, as in Redis: BLPOP must not pop for nobody.
func (s *Session) InputEnded() {
	s.loop.runCollected(s)
	s.loop.enter()
	s.catchUp()
	s.inputEnded.Store(true)
	s.closeIfAnswered()
	s.loop.leave()
}

// MayBeGone reports whether a session's client sends nothing more, and so may not read its replies either. Safe for concurrent use.
func MayBeGone(s *Session) bool { return s.inputEnded.Load() }

// closeIfAnswered closes a session whose input has ended, unless replies are still to come. It is
// called on the loop, between commands, whenever the session has got further.
func (s *Session) closeIfAnswered() {
	switch {
	case s.closed:
	case s.cluster.endWithdrawnWait():
	case s.blocked.waitsForOthers() && !s.blocked.cancel(): // an element that was popped must reach the client
		time.AfterFunc(unblockRetry, func() { s.post(s.closeIfAnswered) })
	case s.blocked.waitsForOthers(), s.cluster.blocksElsewhere(), s.cluster.betweenWaits(), isBlockedByStall(s) && s.pipeline.empty():
		s.cancelWait()
		s.close()
	case s.suspended == notSuspended && s.pipeline.empty() && !s.yielded:
		s.close()
	}
}
