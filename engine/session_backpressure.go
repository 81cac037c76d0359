package engine

import "hyperkv/internal/accounts"

// A session that cannot run its commands stops reading them, and the kernel's flow control slows the client down. How much
// input the session takes meanwhile depends on who ends its wait:
//
//   - The server by itself, as for a busy shard, the disk or a majority: readAheadBytes.
//   - The client by reading its replies, or a replica by answering WAIT: as much, but the bound doubles with each tick in which
//     the client has taken no reply. A client that sends its whole pipeline before it reads would otherwise deadlock.
//     Such a client waits for no tick while the server has memory to spare: see spareInputBytes.
//   - Another client, as for BLPOP or CLIENT PAUSE: everything. The session has to notice when its client goes, and the end of
//     a connection cannot be seen behind unread input.
//
// sessionInput.exceeds closes a client that sends too much in the last two cases.

const (
	// readAheadBytes is how much input may wait before reading is paused. Reading resumes below half of the bound.
	readAheadBytes = 256 << 10
	// readAheadBytesMin is the bound instead while all clients together hold more than accounts.ReadAhead.
	readAheadBytesMin = 16 << 10
	// stalledTicksMax is after how many doublings there is no bound.
	stalledTicksMax = 12
	// inputMarginBytes is for the input that still arrives when reading has been paused.
	inputMarginBytes = 2 << 20
)

// A socketOutlet is an Outlet that has a socket, as netio.Conn does.
type socketOutlet interface {
	// PauseReading leaves further input in the kernel until ResumeReading. A few calls of Feed may still follow.
	PauseReading()
	ResumeReading()
	// Uncommitted is how many bytes of replies wait for the AOF. Unsent does not count them.
	Uncommitted() int
	// WriteWithoutCommit is Write for replies that neither promise nor show any data.
	WriteWithoutCommit(p []byte)
	// NoteReplicaWait says that the next reply waits for replicas.
	NoteReplicaWait()
}

// backpressure is the state of a session's reading. Owned by the session's loop.
type backpressure struct {
	paused bool
	// stalledTicks counts the ticks at which reading was paused, since the client last took a reply.
	stalledTicks uint8
	// takenBytes is how much output the kernel had taken at the last tick.
	takenBytes int64
}

// waitingBytes is the size of the commands that have arrived and not run, but for a large command.
func (in *sessionInput) waitingBytes() int { return len(in.buffer) + in.parsedBytes }

// regulate pauses or resumes reading. It is called when input has arrived or run, and with each tick while reading is paused.
func (in *sessionInput) regulate() {
	socket, b := in.session.socket, &in.backpressure
	if !b.paused && in.waitingBytes() < readAheadBytesMin || socket == nil {
		return
	}
	switch bound, bounded := in.readAheadBound(); {
	case !b.paused && bounded && in.waitingBytes() >= bound:
		b.paused = true
		in.session.wantTick()
		socket.PauseReading()
	case b.paused && (!bounded || in.waitingBytes() < bound/2):
		b.paused = false
		socket.ResumeReading()
	}
}

// readAheadBound returns how much input may wait at present.
func (in *sessionInput) readAheadBound() (bytes int, bounded bool) {
	s := in.session
	switch {
	case s.suspended == notSuspended && !s.yielded: // the next command is incomplete
		return 0, false
	case isBlockedByStall(s), s.blocked != nil && s.blocked.waiter.Load() != nil, s.cluster.blocksElsewhere(), s.cluster.betweenWaits():
		return 0, false
	case s.info.deputy.Load():
		// Another node sends one batch at a time, and slows its own clients. It would take a full socket for a broken link.
		return 0, false
	case in.waitsForPeer():
		return max(readAheadBytes<<in.backpressure.stalledTicks, in.spareInputBytes()), in.backpressure.stalledTicks < stalledTicksMax
	}
	if limit := s.engine.limits.maxMemory.Load(); limit > 0 && s.engine.clients.bytes.Load() > accounts.ReadAhead.Of(limit) {
		return readAheadBytesMin, true
	}
	return readAheadBytes, true
}

// spareInputBytes is how much input may wait behind unread replies, whether or not the client reads. It stays clear of every limit
// at which a client is closed or a write refused, since a slow reader that is paused instead meets none.
func (in *sessionInput) spareInputBytes() int {
	s, e := in.session, in.session.engine
	if s.suspended != waitOutput {
		return 0
	}
	held := e.clients.bytes.Load()
	if limit := e.limits.clientsMax(); limit > 0 && held > limit/2 {
		return 0
	}
	if payer := s.memory.payer(); payer != nil && payer.buffers.bytes.Load() > payer.allowance()/2 {
		return 0
	}
	if limit := e.limits.maxMemory.Load(); limit > 0 && 2*held > limit-e.memory() && (!e.Shards.Evicts() || e.Shards.Exhausted() || held > accounts.CacheInput.Of(limit)) {
		return 0
	}
	return int(in.limit() - s.memory.rooms[roomMulti].Load() - inputMarginBytes)
}

// waitsForPeer reports whether the session waits for its client to read, or in a command such as WAIT.
func (in *sessionInput) waitsForPeer() bool {
	s := in.session
	return s.suspended == waitOutput && s.out.Unsent() > 0 || s.blocked.waitsForOthers()
}

// reviewBackpressure is called with each tick of the session.
func (in *sessionInput) reviewBackpressure() {
	s, b := in.session, &in.backpressure
	taken := int64(s.info.bytesOut.Load()) - int64(s.replies.unsent())
	if taken > b.takenBytes || !in.waitsForPeer() {
		b.stalledTicks = 0
	} else if b.paused {
		b.stalledTicks++
	}
	b.takenBytes = taken
	in.regulate()
}

// hasMuchUnderWay reports whether the session has to wait for its outstanding replies: they are many, or the commands that
// it has copied for busy shards and other nodes are large.
func (in *sessionInput) hasMuchUnderWay() bool {
	s := in.session
	return !s.pipeline.empty() && (s.pipeline.full(s.replies.usualBytes) || s.memory.rooms[roomWork].Load() >= readAheadBytes)
}
