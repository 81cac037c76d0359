package engine

// A session is either running or suspended. A suspended session runs no command: some input is buffered
// (session_backpressure.go), and a command that has to wait is kept parsed (session_requests.go).
// There is one way in and one way out:
//
//	running ── suspend(reason) ──► suspended ── resume() ──► running, from the first command that has not run
//
// Both are called on the session's loop. Whoever ends a wait first checks that the session still waits for that reason,
// because the session may have been resumed, or closed, in the meantime.

// A waitReason says why a session is suspended.
type waitReason uint8

const (
	notSuspended waitReason = iota

	// waitPipeline: the next command must not begin before all earlier commands are answered, or too many replies are
	// outstanding. Session.advance resumes the session when the reply pipeline is empty.
	waitPipeline

	// waitTransaction: an EXEC or a script runs on another goroutine, and owns the session's state meanwhile: its
	// database, login, subscriptions and watches. The loop must not touch that state, not even to close the session.
	// Session.advance resumes the session when the reply is there, or when the transaction was refused with BUSY.
	waitTransaction

	// waitOutput: the client has left outputHoldBytes of replies unread, or so many wait for the AOF. The connection calls
	// replyWriter.drained, which resumes the session, when no more than outputResumeBytes are left.
	waitOutput

	// waitStall: a write stall, such as CLIENT PAUSE, applies to the next command. The session is listed in writeStalls.sessions,
	// and Engine.wakeStalled resumes it when the cause ends or changes.
	waitStall

	// waitBlockedCommand: a command that has begun waits for keys, for replicas, or for work on another goroutine. Unlike the
	// other waits, this one lets messages to a subscriber overtake the reply. When the reply is there, blocking.end
	// changes the reason to waitPipeline.
	waitBlockedCommand

	// waitCluster: the next command needs a leader that is not known yet, or too many replies wait for a majority. The
	// session is listed in Loop.awaitingCluster. Loop.reviewClusterWaits resumes it after each change in the cluster and
	// with each tick, and the command is dispatched again.
	waitCluster

	// waitDisk: values that the next commands need are being read from the storage backend, or room is being made for
	// them. diskPrefetch.fetched resumes the session. So does Session.refuseWaiting, when a script has made the server BUSY.
	waitDisk
)

// suspend stops the session from running further commands. A session that is already suspended waits for the new reason
// instead.
func (s *Session) suspend(reason waitReason) { s.suspended = reason }

// resume ends the suspension, and runs the commands that have waited.
func (s *Session) resume() {
	ended := s.suspended
	s.suspended = notSuspended
	if s.closed {
		if ended == waitTransaction { // Closed had to leave the session's state alone
			s.forget()
		}
		return
	}
	s.tracking.resumed()
	s.replies.throttle()
	s.continueInput()
}

// running reports whether the session may dispatch its next command.
func (s *Session) running() bool { return s.suspended == notSuspended && !s.closing }

// idle reports whether the session is open, and has answered all that it was sent.
func (s *Session) idle() bool {
	return s.running() && !s.closed && s.pipeline.empty() && s.input.empty()
}

// fence runs all commands before the command at hand, and reports whether all of them are answered. If they are not, the
// command has to wait for waitPipeline.
func (s *Session) fence() bool {
	s.flush()
	if !s.pipeline.empty() {
		return false
	}
	s.loop.deliverBeforeReply(s)
	return true
}

// advance sends the replies that have become ready, and resumes a session that has waited for the last of them.
func (s *Session) advance() {
	l := s.loop
	l.output = s.pipeline.advance(l.output)
	if s.pipeline.empty() {
		s.disk.endLease()
	}
	s.replies.send()
	if s.pipeline.empty() && (s.suspended == waitPipeline || s.suspended == waitTransaction) {
		s.resume()
	}
}

// cancelWait withdraws the session from what only other clients or the disk could end, because its own client is gone.
func (s *Session) cancelWait() {
	if s.blocked.waitsForOthers() {
		s.blocked.abandon()
	}
	s.cluster.cancelBlockedForward()
	s.cluster.forgetResumed()
	if s.suspended == waitStall {
		leaveStall(s)
	}
}
