package engine

import "hyperkv/shard"

// A round is the input that a busy loop has read from its connections and has not parsed yet. One client's pipeline
// has about one command per shard if there are many shards. The commands of many clients together fill a group for each
// shard, which runs under one turn.
//
//  1. Session.Collect copies input into the round. No command has passed the gate yet, so collected input is like
//     input that is still in the socket: CLIENT PAUSE, CLIENT KILL and ACL changes apply to it.
//  2. Loop.RunRound adds the leading single-key commands of each input to one burst, and runs the burst.
//  3. It sends each session its replies, and then feeds it the rest of its input in the usual way.
//
// A session has at most one input in the round. Whatever else comes for the session runs the round first.
// Owned by the loop.
type round struct {
	bytes   []byte
	inputs  []roundInput
	next    int  // the first input that has not run
	ordered bool // the last burst has run in request order
}

type roundInput struct {
	session    *Session
	start, end int // of the bytes that have not been parsed
	commands   int // how many entries it has in the burst
}

const (
	// roundInputsMax and roundBytesMax bound a round. It runs when it reaches either.
	roundInputsMax = 1024
	roundBytesMax  = 128 << 10
	// roundInputBytesMax is the longest input that is collected. A longer one fills its groups by itself, or has
	// values that are not worth copying.
	roundInputBytesMax = 16 << 10
	// roundReplyBytesMax is the largest usual reply of a session whose input is collected. Replies of a round are
	// copied once more, and all exist at the same time.
	roundReplyBytesMax = 2 << 10
	// roundCommandsMax bounds the burst of a round.
	roundCommandsMax = 1024
	// roundCommandsPerShard is the size of groups at which the burst runs. Larger groups save little more, and keep
	// other loops from a shard for longer.
	roundCommandsPerShard = 16
	// roundOrderedCommandsMin is the least size of a burst that runs in request order. A contended turn then serves only
	// one or two commands of each session, so few shards need more sessions to fill their turns.
	roundOrderedCommandsMin = 128
	// roundRestsMax is after how many inputs with other commands the burst runs, since those may take long.
	roundRestsMax = 8
)

// Collect is Feed for a loop that is about to read from more connections. The commands may wait for RunRound, which
// has to follow soon. data is borrowed until Collect returns.
func (s *Session) Collect(data []byte) {
	l := s.loop
	r := &l.round
	// A client that has just sent another kind of command will probably do so again.
	if last := s.info.command.Load(); last == nil || !last.plain || len(data) > roundInputBytesMax || !l.joinsRound(s) {
		s.Feed(data)
		return
	}
	if s.collected || len(r.inputs) == roundInputsMax || len(r.bytes)+len(data) > roundBytesMax {
		l.finishRound()
	}
	l.countRead(s, len(data))
	s.noteActive()
	s.collected = true
	r.inputs = append(r.inputs, roundInput{session: s, start: len(r.bytes), end: len(r.bytes) + len(data)})
	r.bytes = append(r.bytes, data...)
}

// joinsRound reports whether the session is between two commands, waits for nothing, and is sent nothing but replies.
func (l *Loop) joinsRound(s *Session) bool {
	return s.idle() && s.replies.usualBytes <= roundReplyBytesMax && s.info.flags.Load()&flagsOfPushes == 0 &&
		!s.Killed() && s.unlimited() && l.Collects()
}

// runCollected runs the session's input in the round, if it has any, before something else happens to the session.
func (l *Loop) runCollected(s *Session) {
	if s.collected {
		l.finishRound()
	}
}

func (l *Loop) finishRound() {
	for l.RunRound() {
	}
}

// RunRound runs one burst of the collected input, and reports whether input is left. It is called again until none is.
func (l *Loop) RunRound() (more bool) {
	r, b := &l.round, &l.burst
	if r.next == len(r.inputs) || l.depth > 0 { // a connection has closed inside a call, and its input is dropped
		return false
	}
	l.enter()
	limit := min(max(len(b.groups), 2)*roundCommandsPerShard, roundCommandsMax-burstMax)
	if r.ordered {
		limit = max(limit, roundOrderedCommandsMin)
	}
	if len(b.entries) < limit+burstMax {
		b.entries = make([]entry, limit+burstMax)
	}
	first := r.next
	for rests := 0; r.next < len(r.inputs) && b.count < limit && rests < roundRestsMax; r.next++ {
		in := &r.inputs[r.next]
		if l.gather(in); in.start < in.end {
			rests++
		}
		b.sessions = append(b.sessions, in.session)
	}
	inputs := r.inputs[first:r.next]
	l.runGathered(inputs)
	for _, in := range inputs {
		s := in.session
		if s.collected = false; in.start < in.end && !s.closing && !s.closed {
			s.feed(r.bytes[in.start:in.end])
		}
	}
	if r.next == len(r.inputs) {
		clear(r.inputs)
		r.bytes, r.inputs, r.next = r.bytes[:0], r.inputs[:0], 0
	}
	l.leave()
	return len(r.inputs) > 0
}

// gather adds the leading single-key commands of an input to the burst. It leaves the first other command in the input.
func (l *Loop) gather(in *roundInput) {
	s := in.session
	if !l.joinsRound(s) {
		return
	}
	b, requests := &l.burst, &l.requests
	requests.begin(s, l.round.bytes[in.start:in.end])
	start := in.start
	var checked *Command // no command of the session runs meanwhile, so one check holds for its repetitions
	for in.start < in.end && in.commands < burstMax {
		all, _ := requests.parse(b.args)
		args := all[len(b.args):len(all):len(all)]
		if len(args) == 0 {
			break
		}
		c := l.engine.Table.Lookup(args[0])
		if c == nil || c != checked && !s.takesFastPath(c) || !l.addSingleKey(s, c, args) {
			break
		}
		b.args, checked = all, c
		in.start = start + requests.used
		in.commands++
	}
	requests.abandon()
}

// runGathered runs the burst of the given inputs, and sends their sessions the replies.
func (l *Loop) runGathered(inputs []roundInput) {
	// Posting a group costs one batch per session, so a larger round waits longer for a busy shard.
	patience := shard.ShortPatience * shard.Patience(min(len(inputs), 8))
	if l.round.ordered = l.needsOrder(); l.round.ordered {
		l.runOrdered(patience)
	} else {
		l.runGroups(patience)
	}
	l.counter.Publish() // before a client has its reply
	first := 0
	for _, in := range inputs {
		if in.commands == 0 {
			continue
		}
		s := in.session
		s.info.commands.Add(uint64(in.commands))
		s.info.countBatch(in.commands)
		l.assemble(s, first, first+in.commands)
		if first += in.commands; len(l.output) > 0 {
			s.replies.learnSize(len(l.output) / in.commands)
		}
		s.cluster.startForward()
		s.replies.send()
	}
	l.endBurst()
	l.burst.dropArgs()
}
