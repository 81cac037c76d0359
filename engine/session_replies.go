package engine

import (
	"hyperkv/internal/config"
	"hyperkv/internal/longcopy"
)

const (
	// outputHoldBytes is how much a client may leave unread before its commands wait.
	outputHoldBytes = 4 << 20
	// outputResumeBytes is how little must be left unread to go on.
	outputResumeBytes = 1 << 20
	// outputSendBytes is how much the replies of one burst should come to: bursts get smaller when replies are large. So many
	// bytes are still in the core's cache when they are sent.
	outputSendBytes = 128 << 10
	// outputBurstBytes is how much a client is sent before the others of its loop go first.
	outputBurstBytes = 1 << 20
	// outputRoundBytes is the largest output buffer that a loop keeps from one
	// send to the next, and outputKeepBytes beyond a tick without a large send.
	outputRoundBytes = 4 * outputBurstBytes
	outputKeepBytes  = 256 << 10
	// replySizeFirst is what the replies to a new client are taken for: its first
	// bursts are short, in case it asks for much.
	replySizeFirst = outputSendBytes / 4
)

// A replyWriter hands the replies and messages of a session to its connection. It applies backpressure to a client that
// reads slowly, and enforces the output limits. Owned by the session's loop.
type replyWriter struct {
	session *Session
	// promises reports whether a command whose reply has not left may have changed something. Such a reply leaves only when
	// the change is as durable as was asked for.
	promises bool
	// noData reports whether the loop's output has only replies to commands that show no data, which wait for no fsync. It
	// holds from Session.process until the next send.
	noData bool
	// usualBytes is about how large the larger replies of late were.
	usualBytes int
	// softSince is since when the soft output limit is exceeded, as quietMillis counts; 0 while it is not.
	softSince int64
}

// showsNoData reports whether a command is one by which clients connect, or look whether the server is well. c may be nil.
func showsNoData(c *Command) bool {
	if c == nil || c.simpleKey > 0 {
		return false
	}
	switch c.fullName {
	case "ping", "echo", "info", "auth", "hello", "select", "client|setinfo", "client|setname", "client|list":
		return true
	}
	return false
}

// learnSize notes the size of a reply that the client was sent.
func (w *replyWriter) learnSize(bytes int) { w.usualBytes = max(bytes, w.usualBytes/2) }

// burstLimit is how many commands the next burst may have: as many as come to
// outputSendBytes of replies, judging by those before.
func (w *replyWriter) burstLimit() int {
	if w.usualBytes <= outputSendBytes/burstMax {
		return burstMax
	}
	return max(outputSendBytes/w.usualBytes, 1)
}

// pace sends large output before more is made, and so stops a client that does not read. It returns how much it has sent.
func (w *replyWriter) pace() (sentBytes int) {
	if s := w.session; len(s.loop.output) >= outputSendBytes && !s.closing {
		sentBytes = len(s.loop.output)
		w.send()
	}
	return sentBytes
}

// protocolError answers bytes that are no command and ends the connection.
func (w *replyWriter) protocolError(err error) {
	s := w.session
	reply := s.answer()
	mark := reply.Len()
	reply.Error(err)
	s.answered(&reply, mark, false)
	s.loop.errors.count(err)
	s.engine.Log.Debug("protocol error", "client", s.info.id, "err", err)
	s.CloseAfterReply()
}

// send hands the loop's output to the connection.
func (w *replyWriter) send() {
	s := w.session
	l := s.loop
	s.wantTick()
	s.cluster.leaveIfDone()
	if len(l.output) > 0 {
		if invalidations := s.tracking.takeOwn(); invalidations != nil {
			w.attach(invalidations)
		}
	}
	if len(l.output) > 0 {
		if s.replica.refusesReplies() {
			return
		}
		if len(l.output) >= longcopy.HugeBytes {
			longcopy.Freeze(l.output) // the buffer is dropped below, so the connection need not copy it
		}
		l.sentLarge = l.sentLarge || len(l.output) >= outputSendBytes
		w.write(l.output)
		l.output = l.output[:0]
		l.noteRoom()
		if cap(l.output) > outputRoundBytes {
			l.output = nil
			l.noteRoom()
		}
	}
	if w.noData = false; s.pipeline.empty() {
		w.promises = false
	}
	if s.closing && s.pipeline.empty() && !s.closed {
		s.hangUp()
		return
	}
	if s.inputEnded.Load() {
		s.post(s.closeIfAnswered) // the caller may be in the middle of the input
	}
	s.cluster.reviewMasterSoon()
	w.throttle()
}

// attach makes messages leave in one write with the loop's output. If the messages have to follow replies that are still under
// way, the output waits too.
func (w *replyWriter) attach(messages []byte) {
	s := w.session
	l := s.loop
	w.promises = true
	if w.pushesAtOnce() {
		l.output = append(l.output, messages...)
		return
	}
	s.pipeline.putBack(l.output)
	l.output = l.output[:0]
	s.pipeline.ready(messages)
	s.pipeline.tie()
	w.checkLimits(quietMillis())
}

// throttle suspends a session that has too many replies waiting for a majority, the AOF or its client.
func (w *replyWriter) throttle() {
	switch s := w.session; {
	case s.suspended != notSuspended:
	case s.cluster.heldBytes() > outputHoldBytes:
		s.suspend(waitCluster)
	case s.out.Unsent() > outputHoldBytes || w.uncommitted() > outputHoldBytes:
		s.suspend(waitOutput)
		s.out.NotifyDrained(outputResumeBytes, w.drained)
	case s.memory.payerIsShort() && s.out.Unsent() > bufferStepBytes: // better to slow a tenant's reader than to close it
		s.suspend(waitOutput)
		s.out.NotifyDrained(bufferStepBytes, w.drained)
	}
}

// drained is called once the client has read most of what it had left unread.
func (w *replyWriter) drained() {
	s := w.session
	s.loop.enter()
	if s.suspended == waitOutput {
		s.resume()
	}
	s.loop.leave()
}

func (w *replyWriter) write(p []byte) {
	s := w.session
	if s.closed {
		return
	}
	s.wantTick()
	s.loop.counts.writes.Add(1)
	s.loop.bytesOut.Add(uint64(len(p)))
	s.info.bytesOut.Add(uint64(len(p)))
	switch {
	case s.cluster.holdBack(p):
	case w.promises:
		s.out.Write(p)
	case w.noData && s.socket != nil && s.info.flags.Load()&flagsOfPushes == 0:
		s.socket.WriteWithoutCommit(p)
	default:
		s.out.WriteAnyway(p)
	}
	if s.out.Unsent() > 0 || w.uncommitted() > heldKeepBytes {
		w.checkLimits(quietMillis())
	}
}

// push sends a message that is no reply: behind the replies under way, but not behind the reply of a command that blocks.
func (w *replyWriter) push(p []byte, promises bool) {
	s, before := w.session, w.promises
	w.promises = before || promises
	switch {
	case s.closed || s.closing:
	case w.pushesAtOnce():
		w.write(p)
		w.promises = before
	default:
		s.pipeline.ready(p)
		w.checkLimits(quietMillis())
	}
}

// pushesAtOnce reports whether a message has no reply to wait for.
func (w *replyWriter) pushesAtOnce() bool {
	s := w.session
	return s.pipeline.empty() || s.suspended == waitBlockedCommand || s.cluster.blocksElsewhere()
}

// uncommitted is how many bytes of replies wait for a majority or for the AOF.
func (w *replyWriter) uncommitted() int {
	s := w.session
	if s.socket == nil {
		return s.cluster.heldBytes()
	}
	return s.cluster.heldBytes() + s.socket.Uncommitted()
}

// unsent is how many bytes wait on the connection, those that may not leave yet included.
func (w *replyWriter) unsent() int {
	if c, ok := w.session.out.(interface{ Waiting() int }); ok {
		return c.Waiting()
	}
	return w.session.out.Unsent()
}

// checkLimits closes a client that leaves more unread than client-output-buffer-limit allows its class.
func (w *replyWriter) checkLimits(nowMillis int64) {
	s := w.session
	s.wantTick()
	queued := int64(s.out.Unsent() + s.pipeline.bytes + w.uncommitted())
	if s.replica.checkLimits(queued, nowMillis) {
		return
	}
	if !s.closed {
		s.memory.occupy(roomOutput, int(queued))
	}
	limits := s.engine.limits.output.Load()
	if s.isSubscriber() {
		w.enforce(limits.PubSub, queued, nowMillis)
	} else {
		w.enforce(limits.Normal, queued, nowMillis)
	}
}

// enforce publishes how many bytes are queued, and closes the session if they exceed the limit. It reports whether it has.
func (w *replyWriter) enforce(limit config.OutputLimit, queued, nowMillis int64) (closed bool) {
	s := w.session
	totals := &s.engine.Totals
	s.info.outputBytes.Store(queued)
	if queued > totals.MaxOutput.Load() {
		totals.MaxOutput.Store(queued)
	}
	if limit.Soft == 0 || queued < limit.Soft {
		w.softSince = 0
	} else if w.softSince == 0 {
		w.softSince = nowMillis
	}
	hard := limit.Hard > 0 && queued >= limit.Hard
	soft := w.softSince != 0 && nowMillis-w.softSince >= limit.SoftFor.Milliseconds()
	if s.closing || !hard && !soft {
		return false
	}
	totals.OutputLimitClosed.Add(1)
	s.closing = true
	s.hangUp()
	return true
}

// drop closes the connection without waiting for the client to read what is queued, if the outlet would wait for that.
func (w *replyWriter) drop() {
	if out, waits := w.session.out.(interface{ CloseNow() }); waits && !w.session.closed {
		out.CloseNow()
	}
}
