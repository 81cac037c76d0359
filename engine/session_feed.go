package engine

import (
	"time"
)

// Feed takes bytes that arrived; they are borrowed until it returns. Complete commands run until the session is suspended,
// and the rest is kept.
func (s *Session) Feed(data []byte) {
	l := s.loop
	l.runCollected(s)
	l.enter()
	l.countRead(s, len(data))
	s.feed(data)
	l.leave()
}

func (l *Loop) countRead(s *Session, bytes int) {
	l.counts.reads.Add(1)
	l.bytesIn.Add(uint64(bytes))
	s.info.bytesIn.Add(uint64(bytes))
	s.info.reads.Add(1)
}

// countBatch counts commands that were parsed in one go. CLIENT LIST shows the average length of a pipeline by these counts.
func (i *sessionInfo) countBatch(commands int) {
	if commands > 0 {
		i.batches.Add(1)
		i.batchedCommands.Add(uint64(commands))
	}
}

// feed is Feed inside the loop.
func (s *Session) feed(data []byte) {
	s.catchUp()
	if head := s.input.headOf(data); head > 0 {
		data = data[s.input.finishBuffered(data[:head]):]
	}
	switch {
	case s.suspended != notSuspended:
		s.input.keep(data)
	case s.closing || s.closed:
	case len(s.input.buffer) > 0 || len(s.input.parsed) > 0:
		s.input.keep(data)
		s.continueInput()
	default:
		used := s.process(data)
		if used < len(data) && !s.closing {
			s.input.keep(data[used:])
		}
		s.replies.send()
	}
	s.input.regulate()
}

// finishBuffered runs the incomplete command in the buffer with the head of a read, and returns how much of the head it has
// taken. If that empties the buffer, the rest of the read is parsed where it is, without a copy.
func (in *sessionInput) finishBuffered(head []byte) (taken int) {
	s := in.session
	in.keep(head)
	if used := s.process(in.buffer); s.closing || s.closed {
		in.discard()
	} else {
		in.consume(used)
	}
	if taken = len(head); len(in.buffer) <= taken {
		taken, in.buffer = taken-len(in.buffer), in.buffer[:0]
		in.returnBuffer()
	}
	if in.publish(); !s.running() {
		s.replies.send()
	}
	return taken
}

// catchUp does what has come for the client before its input: the loop may not have been woken for that yet. Replies
// would overtake messages, behind QUIT these would be lost, and a client that was killed would go on.
func (s *Session) catchUp() {
	s.tracking.flush()
	if s.info.flags.Load()&(flagSubscriber|flagMonitor) != 0 || s.Killed() {
		s.loop.settle()
	}
	if s.isSubscriber() {
		s.subscriber.flush()
	}
}

// continueBytesMax is how much of the buffered input is taken at a time, so that one client with much of it does not keep
// the loop from the others.
const continueBytesMax = 256 << 10

// continueInput runs the input that has waited.
func (s *Session) continueInput() {
	if !s.running() || s.closed {
		return
	}
	buffer := s.input.buffer
	used := s.process(buffer[:min(len(buffer), continueBytesMax)])
	if used == 0 && len(buffer) > continueBytesMax && !s.yielded {
		used = s.process(buffer) // one command that is longer
	}
	if s.closing || s.closed {
		s.input.discard()
	} else {
		s.input.consume(used)
	}
	s.input.publish()
	s.replies.send()
	if used > 0 && used < len(buffer) && len(buffer) > continueBytesMax {
		s.loop.yield(s)
	}
	s.input.regulate()
}

// yield lets the other clients of the loop go first: the session continues its input in the loop's next round.
func (l *Loop) yield(s *Session) {
	if s.yielded {
		return
	}
	s.yielded = true
	l.yielded = append(l.yielded, s)
	l.wake()
}

// process runs the commands that have waited, and then those in data, burst by burst. It returns how many bytes of data it
// has parsed. The replies are in the loop's output or in the pipeline.
func (s *Session) process(data []byte) (used int) {
	l := s.loop
	b, requests := &l.burst, &l.requests
	requests.begin(s, data)
	s.disk.begin()
	s.loopQueryNanos = 0
	s.replies.noData = len(l.output) == 0 && s.pipeline.empty()
	for sentBytes := 0; s.running(); {
		if s.input.hasMuchUnderWay() {
			s.suspend(waitPipeline)
			break
		}
		if s.input.large != nil {
			if !s.input.continueLarge(requests) {
				break
			}
			requests.count++
			s.replies.pace()
			continue
		}
		more := s.fillBurst()
		count, before := b.count, len(l.output)
		s.flush()
		if added := len(l.output) - before; added > 0 && count > 0 {
			s.replies.learnSize(added / count)
		}
		sentBytes += s.replies.pace()
		if !more && !s.input.beginLarge(len(data)-requests.used) {
			break
		}
		if more && (sentBytes >= outputBurstBytes || s.loopQueryNanos > loopQueryNanosMax) && s.running() {
			l.yield(s)
			break
		}
	}
	b.dropArgs()
	s.disk.end()
	s.noteActive()
	s.info.countBatch(requests.count)
	s.replica.noteAlive()
	return requests.end()
}

// fillBurst dispatches commands until the burst is full or the session stops running. It reports whether there may be
// more complete commands.
func (s *Session) fillBurst() (more bool) {
	l := s.loop
	b, requests := &l.burst, &l.requests
	// A command adds one entry at most. Commands are counted, and not entries, because a flush in between keeps the arguments.
	for left := s.replies.burstLimit(); left > 0 && s.running() && !l.endsBurstEarly(s); left-- {
		args, err := requests.next(b)
		if err != nil {
			s.flush()
			s.replies.protocolError(err)
		}
		if len(args) == 0 {
			return false
		}
		if !s.execute(args) {
			requests.putBack(args)
		}
		if requests.exhausted() {
			return false
		}
	}
	return true
}

// execute dispatches a command, and acts on the outcome. False means that the session is suspended, and that the caller
// has to keep the command.
func (s *Session) execute(args [][]byte) (taken bool) {
	var c *Command
	var result outcome
	if s.disk.enabled {
		c, result = s.disk.dispatch(args)
	} else {
		c, result = s.dispatch(args)
	}
	s.replies.noData = s.replies.noData && showsNoData(c)
	switch result {
	case commandDone:
	case commandIsScript:
		s.loop.runScripts(s, c, args)
	default:
		s.suspend(result.reason())
		return false
	}
	return true
}

// endsBurstEarly reports whether the session has to be looked at before its next command: because commands that answer
// outside the burst have made much output, posted much work or run long, or because the burst may store more than there is room for.
func (l *Loop) endsBurstEarly(s *Session) bool {
	return len(l.output) >= outputSendBytes || s.input.hasMuchUnderWay() || s.loopQueryNanos > loopQueryNanosMax || s.disk.growth.checkDue && l.burst.count > 0
}

// noteActive notes that the client has just sent something.
func (s *Session) noteActive() {
	if now := s.loop.now; s.info.lastActive.Load() != now {
		s.info.lastActive.Store(now)
	}
}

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
