package engine

import (
	"slices"
	"time"

	"hyperkv/internal/longcopy"
	"hyperkv/resp"
)

// sessionInput is what a client has sent and what has not been dispatched: first the parsed commands, then a large command,
// then the buffer. Owned by the session's loop.
//
// The buffer exists only while it is of use. Most bursts are read from the network's buffer and leave nothing behind; the
// buffer is made when a command arrives in pieces, and has the size of that command as soon as enough is known about it. It
// outlives the command a little, because the next one will often be like it, and goes when the client has been quiet for a
// while. A long buffer passes from client to client by way of the loop: see spareInput.
type sessionInput struct {
	session *Session

	// parsed are commands that had to wait. They own their arguments.
	parsed []request
	// parsedBytes is their size as they were sent, and parsedRoom the memory that they occupy.
	parsedBytes, parsedRoom int

	// large is a large command that is arriving, or waits to run; nil as a rule.
	large *largeCommand
	// ownsArgs reports whether the command at hand owns its arguments, and nobody has taken them yet; see keepArgs.
	ownsArgs bool

	buffer []byte
	// parser knows how much has arrived of an incomplete command at the start of the buffer.
	parser resp.Parser
	// peak is the most that the buffer has held since the last tick, and trusted the room that was made for bytes that have
	// only been announced.
	peak, trusted int
	// returned is the room of the buffer that the session gave to the loop last.
	returned int

	backpressure backpressure
}

const (
	// inputBytes is the least that a buffer is made with.
	inputBytes = 16 << 10
	// inputTinyBytes is how few bytes are no beginning of a burst yet: thousands of
	// clients may have sent no more than that. They get inputTinyRoom.
	inputTinyBytes = 16
	inputTinyRoom  = 64
	// inputSlackBytes is left behind a large argument for what ends the command.
	inputSlackBytes = 1 << 10
	// inputTrustBytes is the most room that is made for what has been announced;
	// of a larger command, a good part must have come.
	inputTrustBytes = 1<<20 + inputSlackBytes
	// loopTrustBytes bounds what a loop has made for announcements.
	loopTrustBytes = 64 << 20
	// inputIdle is how long a client must be quiet to lose its buffer.
	inputIdle = 2 * time.Second

	// inputHeldBytes bounds what a client may send while it reads no replies; one that sends more is closed.
	inputHeldBytes = 64 << 20
	// inputStrangerBytes is what a client may have sent and not yet run before it has logged in, as in Redis.
	inputStrangerBytes = 1 << 20
)

func (in *sessionInput) empty() bool {
	return len(in.buffer) == 0 && len(in.parsed) == 0 && in.large == nil
}

// limits are the protocol limits that hold for the client now.
func (in *sessionInput) limits() *resp.Limits {
	if !in.session.authenticated {
		return &unauthenticated
	}
	return in.session.engine.limits.trusted.Load()
}

// keep appends bytes to the buffer.
func (in *sessionInput) keep(data []byte) {
	if in.exceeds(len(in.buffer) + len(data)) {
		return
	}
	in.makeRoom(len(data))
	in.buffer = longcopy.Append(in.buffer, data)
	in.publish()
}

// InputRoom returns the place in a session's buffer for the rest of a long argument, or nil. The caller may read into it, and then
// feeds those bytes before any other call. They need no copy then.
func (l *Loop) InputRoom(s *Session) []byte {
	in := &s.input
	have, need := len(in.buffer), in.parser.Need()
	if have == 0 || need <= have || need > cap(in.buffer) || len(in.parsed) > 0 || in.large != nil || !s.running() || s.yielded || s.collected {
		return nil
	}
	return in.buffer[have:need:need]
}

// headOf is how much of a long read probably ends the incomplete command in the buffer. It is 0 if there is no such command,
// or if the read has little more.
func (in *sessionInput) headOf(data []byte) int {
	if len(data) < inputBytes || len(in.buffer) == 0 || len(in.parsed) > 0 || !in.session.running() || in.session.yielded {
		return 0
	}
	if missing := in.parser.Need() - len(in.buffer); missing > 0 && missing <= len(data)-inputBytes {
		return missing + inputSlackBytes
	}
	return 0
}

// consume removes the bytes that have been parsed from the front of the buffer.
func (in *sessionInput) consume(used int) {
	switch {
	case used == 0:
		return
	case len(in.buffer)-used <= used: // moving the rest costs no more than what was read
		in.buffer = in.buffer[:longcopy.Copy(in.buffer, in.buffer[used:])]
	default:
		in.buffer = in.buffer[used:]
	}
	in.distrust()
	in.returnBuffer()
}

// keepParsed appends copies of commands whose arguments are borrowed.
func (in *sessionInput) keepParsed(requests []request) {
	var borrowed [][]byte
	for _, r := range requests {
		borrowed = append(borrowed, r.args...)
	}
	owned := cloneArgs(borrowed)
	for i, r := range requests {
		requests[i].args, owned = owned[:len(r.args):len(r.args)], owned[len(r.args):]
	}
	in.insert(len(in.parsed), requests)
}

// requeue puts commands that own their arguments in front of all other input.
func (in *sessionInput) requeue(requests ...request) { in.insert(0, requests) }

func (in *sessionInput) insert(at int, requests []request) {
	if in.session.closing || in.session.closed {
		return
	}
	for _, r := range requests {
		in.parsedBytes += r.size
		in.parsedRoom += argsRoom(r.args)
	}
	in.parsed = slices.Insert(in.parsed, at, requests...)
	in.publish()
}

// dropParsed removes the first parsed commands, at most count of them, and returns how many it has removed.
func (in *sessionInput) dropParsed(count int) int {
	count = min(count, len(in.parsed))
	for _, r := range in.parsed[:count] {
		in.parsedBytes -= r.size
		in.parsedRoom -= argsRoom(r.args)
	}
	clear(in.parsed[:count])
	if in.parsed = in.parsed[count:]; count > 0 && len(in.parsed) == 0 {
		in.parsed = nil
		in.publish()
	}
	return count
}

// discard drops all input of a session that ends.
func (in *sessionInput) discard() {
	in.buffer = nil
	in.dropParsed(len(in.parsed))
	in.dropLarge()
}

// limit is how much input may wait before the client is closed; 0 for no limit.
func (in *sessionInput) limit() int64 {
	s := in.session
	limit := s.engine.limits.inputBytes.Load()
	if s.suspended == waitOutput && (limit == 0 || limit > inputHeldBytes) {
		limit = inputHeldBytes
	}
	if !s.authenticated && (limit == 0 || limit > inputStrangerBytes) {
		limit = inputStrangerBytes
	}
	return limit
}

// exceeds closes a client that has sent more than it may, and reports whether it has. bytes is what waits besides the parsed
// commands and the queue of MULTI.
func (in *sessionInput) exceeds(bytes int) bool {
	s := in.session
	if limit := in.limit(); limit == 0 || int64(bytes+in.parsedBytes)+s.memory.rooms[roomMulti].Load() <= limit {
		return false
	}
	s.engine.Totals.InputLimitClosed.Add(1)
	s.engine.Log.Warn("closing client that reached the query buffer limit", "client", s.info.id)
	s.close()
	return true
}

// publish tells INFO, CLIENT LIST and max_memory how much input waits.
func (in *sessionInput) publish() {
	s := in.session
	waiting := int64(in.waitingBytes())
	s.wantTick()
	s.info.inputBytes.Store(waiting)
	s.info.inputFree.Store(int64(cap(in.buffer) - len(in.buffer)))
	s.memory.occupy(roomInput, cap(in.buffer)+in.parsedRoom)
	if waiting > s.engine.Totals.MaxInput.Load() {
		s.engine.Totals.MaxInput.Store(waiting)
	}
}

// makeRoom prepares the buffer for n more bytes, and for the rest of the command
// that they belong to. Before it, the parser must have seen what is there.
func (in *sessionInput) makeRoom(n int) {
	have := len(in.buffer) + n
	in.peak = max(in.peak, have)
	size := inputBytes
	if have < inputTinyBytes {
		size = inputTinyRoom
	}
	if need := in.parser.Need(); need > 0 && in.session.suspended == notSuspended {
		size = max(size, need+inputSlackBytes, min(have+inputSlackBytes, inputTrustBytes))
	}
	if size <= have {
		return
	}
	l := in.session.loop
	if size <= cap(in.buffer) {
		if len(in.buffer) == 0 && in.takesSpare(size) {
			in.buffer = l.spareInput.swap(in.buffer)
		}
		return
	}
	if len(in.buffer) > inputBytes && size <= inputTrustBytes { // argument after argument must not copy all before it
		size = min(max(size, 2*len(in.buffer)), inputTrustBytes)
	}
	spare := in.takesSpare(size)
	if spare {
		size = cap(l.spareInput.buffer)
	}
	if size > 4*have {
		// Little of it is here yet.
		if size > inputTrustBytes || l.trusted-in.trusted+size > loopTrustBytes {
			return
		}
		l.trusted += size - in.trusted
		in.trusted = size
	}
	if spare {
		in.buffer = append(l.spareInput.swap(nil), in.buffer...)
	} else {
		in.buffer = longcopy.WithCapacity(in.buffer, size)
	}
}

// returnBuffer gives a long buffer that has become empty to the loop, in exchange for a spare one that is no longer.
func (in *sessionInput) returnBuffer() {
	spare, room := &in.session.loop.spareInput, cap(in.buffer)
	if len(in.buffer) == 0 && room > inputBytes && room <= inputTrustBytes && room >= cap(spare.buffer) {
		in.buffer, in.returned = spare.swap(in.buffer), room
	}
}

// takesSpare reports whether the loop's spare buffer has room for a long command, and not so much more that the client would be
// charged unduly.
func (in *sessionInput) takesSpare(bytes int) bool {
	room := cap(in.session.loop.spareInput.buffer)
	return bytes > inputBytes && bytes <= room && room <= 2*max(bytes, in.returned)
}

// distrust stops counting the room that was made for announced bytes: the bytes have come, or the room is gone.
func (in *sessionInput) distrust() {
	in.session.loop.trusted -= in.trusted
	in.trusted = 0
}

// dropIdleBuffer gives up a buffer that is mostly empty, unless its room is for a command that is arriving.
func (in *sessionInput) dropIdleBuffer() {
	if max(len(in.buffer), in.parser.Need()) < cap(in.buffer)/2 {
		in.trim(inputIdle)
	}
}

// trim fits the buffer to what the client has needed of late.
func (in *sessionInput) trim(idle time.Duration) {
	peak := in.peak
	in.peak = 0
	keep := len(in.buffer)
	if in.session.suspended != notSuspended && keep >= max(readAheadBytes, cap(in.buffer)/3) {
		return // the client only seems idle: each tick and each read would copy all that waits
	}
	if idle < inputIdle {
		// The room for a command that is still arriving stays.
		if keep > 0 || peak > inputBytes {
			return
		}
		keep = inputBytes
	}
	if keep >= cap(in.buffer) {
		return
	}
	var trimmed []byte
	if keep > 0 {
		trimmed = longcopy.WithCapacity(in.buffer, keep)
	}
	in.buffer = trimmed
	in.distrust()
	in.publish()
}

// A spareInput is the input buffer that a loop's last long command has left. The next long command takes it, from whichever client:
// its memory is resident and in the processor's cache, which that of a client's own buffer seldom is. Owned by the loop.
type spareInput struct {
	buffer []byte // empty
	used   bool   // since the last tick
}

// swap returns the buffer, and keeps another empty one instead.
func (s *spareInput) swap(other []byte) (buffer []byte) {
	buffer, s.buffer, s.used = s.buffer, other, true
	return buffer
}

// tick gives up a buffer that nobody has needed since the last tick.
func (s *spareInput) tick() {
	if !s.used {
		s.buffer = nil
	}
	s.used = false
}
