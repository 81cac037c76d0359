package engine

import "hyperkv/internal/config"

// A replicaSession is the state and the behaviour of a session whose client has asked for the dataset. From then on the
// session answers no commands, and sends the replication stream that its Replica has for it. The loop takes from the Replica
// only what the kernel is about to take, so that what waits for a slow reader waits in one place for all of them, where its
// length is known.
//
// Session.replica is nil for any other client, and the methods that the rest of the engine calls accept that. Owned by the
// session's loop.
type replicaSession struct {
	session *Session
	source  Replica
}

const (
	// sourceAheadBytes is how much of the stream may be unsent on the connection.
	sourceAheadBytes = 256 << 10
	// sourcePieceBytes is how much is taken at a time, and sourceRoundBytes how much
	// before the loop looks after others.
	sourcePieceBytes = 64 << 10
	sourceRoundBytes = 1 << 20
)

// SendFrom makes the session that of a replica. On its loop.
func (s *Session) SendFrom(r Replica) {
	s.replica = &replicaSession{session: s, source: r}
	s.setFlag(flagReplica, true)
	s.engine.clients.replicas.Add(1)
	s.Wake()
}

// Replica is what the session sends from, nil for one that answers.
func (s *Session) Replica() Replica {
	if s.replica == nil {
		return nil
	}
	return s.replica.source
}

// Wishes are what the client has said of itself as a replica (REPLCONF).
func (s *Session) Wishes() *ReplicaWishes { return &s.wishes }

// Wake says that the replica has something to send. Safe for concurrent use.
func (s *Session) Wake() { s.post(func() { s.replica.pump() }) }

// noteAlive is called when the client has sent something.
func (r *replicaSession) noteAlive() {
	if r != nil {
		r.source.Alive()
	}
}

// hangUp is called when nothing more will be sent.
func (r *replicaSession) hangUp() {
	if r != nil {
		r.source.Gone()
	}
}

// closed is called when the connection is gone.
func (r *replicaSession) closed() {
	if r != nil {
		r.session.engine.clients.replicas.Add(-1)
		r.source.Gone()
	}
}

// refusesReplies is called before the loop's output is sent. Once the stream has started it drops that output and ends the
// connection, because the replica would take a reply for a part of the stream. It reports whether it has.
func (r *replicaSession) refusesReplies() bool {
	if r == nil || !r.source.Started() {
		return false
	}
	s, name := r.session, ""
	if c := s.info.command.Load(); c != nil {
		name = c.fullName
	}
	s.engine.Log.Warn("a replica sent a command that is answered: closing it", "client", s.info.id, "command", name)
	s.loop.output = nil // a huge one may be shared
	s.close()
	return true
}

// checkLimits is replyWriter.checkLimits for a replica, which is also charged with the part of the stream that it has not
// been sent. It reports false for any other client.
func (r *replicaSession) checkLimits(queued, nowMillis int64) (checked bool) {
	if r == nil {
		return false
	}
	if s := r.session; !s.closing {
		queued += r.source.Behind()
		if s.replies.enforce(s.engine.replicaLimit(), queued, nowMillis) {
			s.engine.Log.Warn("a replica is too far behind: closing it", "client", s.info.id, "bytes", queued)
		}
	}
	return true
}

// replicaLimit bounds what may wait for a replica. What the backlog keeps anyway is
// no reason to end it.
func (e *Engine) replicaLimit() config.OutputLimit {
	limit := e.limits.output.Load().Replica
	if backlog := e.limits.backlogBytes.Load(); limit.Hard > 0 && limit.Hard < backlog {
		limit.Hard = backlog
	}
	return limit
}

// RefusesWrites reports whether RefuseWrites is in force.
func (e *Engine) RefusesWrites() bool { return e.writesRefused.Load() != nil }

// pump sends the stream, as far as the connection takes it. The stream leaves as the reply to a read does: after the AOF has
// its writes, but also while the AOF cannot be written, so that the data can leave a full disk. A primary that then loses
// writes starts with a new replication ID.
func (r *replicaSession) pump() {
	if r == nil || r.session.closed || r.session.closing {
		return
	}
	s := r.session
	s.wantTick()
	for sent := 0; ; {
		if s.replies.unsent() >= sourceAheadBytes {
			if s.replies.checkLimits(quietMillis()); s.closing {
				return
			}
			s.out.NotifyDrained(sourceAheadBytes/2, r.drained)
			return
		}
		if sent >= sourceRoundBytes {
			s.Wake()
			return
		}
		p, end := r.source.Next(sourcePieceBytes)
		if len(p) > 0 {
			sent += len(p)
			s.replies.promises = false
			s.replies.write(p)
		}
		if s.closed || s.closing {
			return
		}
		if end {
			s.closing = true
			s.out.Close()
			return
		}
		if len(p) == 0 {
			return
		}
	}
}

func (r *replicaSession) drained() {
	l := r.session.loop
	l.enter()
	r.pump()
	l.leave()
}

// OpenPrimary lists the connection to the server whose dataset this one copies as a
// client. Closing it, as CLIENT KILL does, calls end; over takes it off the list.
func (e *Engine) OpenPrimary(conn ConnInfo, end func()) (over func()) {
	l := &Loop{engine: e}
	l.wake = func() {
		// Nobody runs this loop: the only thing to do on it is to close.
		if t := l.tasks.Swap(nil); t != nil {
			end()
		}
	}
	s := newSession(l, primaryOutlet(end), conn)
	s.setFlag(flagPrimary, true)
	e.Monitors.primary.Store(&conn.RemoteAddr)
	_ = e.clients.add(s, 0)
	return func() { e.clients.remove(s) }
}

// primaryOutlet closes the link to the primary.
type primaryOutlet func()

func (primaryOutlet) Write([]byte)              {}
func (primaryOutlet) WriteAnyway([]byte)        {}
func (primaryOutlet) Unsent() int               { return 0 }
func (primaryOutlet) NotifyDrained(int, func()) {}
func (end primaryOutlet) Close()                { end() }
