package engine

// A session may move to another loop while nothing of it is under way: the network keeps
// those that are busy together on as few loops as there are processors in use. Between Leave,
// on one loop, and Arrive, on the other, it belongs to nobody.

// Leave lets go of a session that is to go on on another loop, if it can: nothing of what it
// has sent may be under way or left over. On its loop.
func (s *Session) Leave(to *Loop) bool {
	// A replica is only reached by post, which follows it. It moves to the clients that WAIT for it, and so keep it busy.
	const boundToLoop = flagsOfPushes &^ flagReplica
	if !s.idle() || s.yielded || s.collected || s.multi != nil || s.client.Watch != nil || s.info.flags.Load()&boundToLoop != 0 ||
		s.subscriber != nil && s.subscriber.listed || s.cluster.isListed() {
		return false
	}
	s.input.distrust()
	delete(s.loop.sessions, s)
	s.loop.ticks.remove(s)
	s.loop = nil
	s.destination.Store(to)
	return true
}

// Arrive takes up a session that has left another loop for this one. fd is the new descriptor
// of its connection.
func (l *Loop) Arrive(s *Session, fd int) {
	l.enter()
	s.loop = l
	l.SetFD(s, fd)
	l.sessions[s] = struct{}{}
	l.ticks.add(s)
	due := s.arriving
	s.arriving = nil
	for _, run := range due {
		run()
	}
	l.leave()
}

// SetFD notes that a session's connection has another descriptor.
func (l *Loop) SetFD(s *Session, fd int) { s.info.fd.Store(int64(fd)) }

// post has run called on the session's loop. Any goroutine may call it.
func (s *Session) post(run func()) {
	l := s.destination.Load()
	l.post(func() {
		switch {
		case s.destination.Load() != l: // it has left since
			s.post(run)
		case s.loop == nil:
			s.arriving = append(s.arriving, run)
		default:
			run()
		}
	})
}
