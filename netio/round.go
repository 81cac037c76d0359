package netio

import "time"

// feed hands bytes to the session of a connection. The loop is busy.
func (l *loop) feed(c *Conn, data []byte) {
	if l.expectsMore() {
		l.backend.Collect(c.session, data)
		return
	}
	c.session.Feed(data)
}

// expectsMore reports whether the round probably has input of several connections. If so, runCollected follows.
func (l *loop) expectsMore() bool {
	if l.ring.inRound {
		return len(l.ring.arrivals) > 1
	}
	return l.outbox.on && l.postRelease()
}

// runCollected runs the input that the backend has collected.
func (l *loop) runCollected() {
	busy := l.busy
	for l.busy = true; l.backend.RunRound(); {
		l.releaseOld()
	}
	l.busy = busy
}

// releaseOld lets go of replies that have waited for outboxTimeMax.
func (l *loop) releaseOld() {
	if len(l.outbox.held) > 1 && time.Since(l.outbox.since) > outboxTimeMax {
		l.release()
	}
}
