package netio

import "time"

// A Grouper is a Loop that runs the input of several connections together. A loop whose rounds have many replies
// uses it: see outbox.
type Grouper interface {
	// Collect is Session.Feed for input that may wait for RunRound. data is borrowed until Collect returns. The
	// Grouper itself keeps the order between this input and other calls to the same session.
	Collect(s Session, data []byte)
	// RunRound runs some of the collected input, and reports whether any is left. It is called at the end of the
	// round until none is.
	RunRound() (more bool)
}

// feed hands bytes to the session of a connection. The loop is busy.
func (l *loop) feed(c *Conn, data []byte) {
	if l.grouper != nil && l.expectsMore() {
		l.grouper.Collect(c.session, data)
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
	if l.grouper == nil {
		return
	}
	busy := l.busy
	for l.busy = true; l.grouper.RunRound(); {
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
