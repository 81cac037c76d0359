package engine

import (
	"sync/atomic"
	"time"

	"hyperkv/engine/internal/users"
	"hyperkv/internal/clock"
	"hyperkv/shard"
)

// An Outlet is what a session needs of its connection. All methods are called
// on the session's loop.
type Outlet interface {
	// Write sends p, or queues what the peer does not take yet; p is borrowed.
	Write(p []byte)
	// WriteAnyway is Write for what promises no change: it leaves also while changes cannot
	// be kept.
	WriteAnyway(p []byte)
	// Unsent is how many bytes are queued.
	Unsent() int
	// NotifyDrained calls f on the loop once fewer than below bytes are queued.
	NotifyDrained(below int, f func())
	// Close ends the connection after what is queued has had a chance to leave.
	Close()
}

// ConnInfo describes a connection.
type ConnInfo struct {
	RemoteAddr, LocalAddr string
	FD                    int
	Unix, TLS             bool
	// Relayed says that the server holds the connection for a client that has come another way, which is never
	// local, whatever its address. Near says that this client is known to be on this machine, so that protected
	// mode lets it in.
	Relayed, Near bool
	// CertificateUsers are the user names in the client's certificate. The client logs in as the first one that exists.
	CertificateUsers []string
}

// A Session is one client. Owned by its loop, or by the goroutine that runs a transaction for it while it is suspended for
// waitTransaction; info and memory are for everyone.
type Session struct {
	engine *Engine
	loop   *Loop // nil on the way from one loop to another
	// destination is the loop, or the loop that the session is on its way to, for other goroutines.
	destination atomic.Pointer[Loop]
	// arriving are tasks that wait until the session has arrived there; owned by that loop.
	arriving []func()
	out      Outlet
	socket   socketOutlet // out, or nil for a client inside the process
	client   shard.Client

	// suspended is why the session runs no commands at present. Only session_suspend.go changes it.
	suspended  waitReason
	stalledBy  stallSet    // the cause of waitStall
	yielded    bool        // the loop will continue the input by itself
	collected  bool        // the session has input in the loop's round
	inputEnded atomic.Bool // see InputEnded and MayBeGone
	closing    bool        // nothing more is read; closes once the replies are out
	closed     bool

	authenticated bool
	redirectRules ruleSet // the rules of the gate that are active for the client on a replica; see dispatch_gate.go
	repliesOnly   bool    // see RepliesOnly
	reply         replyMode
	muted         bool // the reply of the session command under way is unwanted
	db            int
	proto         int
	multi         *multi    // nil outside MULTI
	blocked       *blocking // nil unless a command that has begun keeps the session suspended
	compiling     *longTask // that runs a command with the flag Compiles, while its body does

	// The way of a command: input, disk prefetch, dispatch, the order of the replies, the connection.
	input    sessionInput
	disk     diskPrefetch
	posted   postedStep
	pipeline pipeline
	replies  replyWriter

	// What only some clients are.
	cluster    *clusterSession // nil on a single server
	replica    *replicaSession // nil unless the client is a replica
	wishes     ReplicaWishes
	subscriber *subscriber // nil until the client subscribes
	tracking   trackingClient
	tenancy    tenancy

	// loopQueryNanos is how long queries have had the loop in this call of process.
	loopQueryNanos int64

	ticks  tickEntry
	memory sessionMemory
	info   sessionInfo
}

// replyMode is CLIENT REPLY.
type replyMode uint8

const (
	replyOn replyMode = iota
	replyOff
	replySkipNext // the command after this one is not answered
)

// sessionInfo is what other goroutines may know of a session.
type sessionInfo struct {
	id      int64
	created time.Time
	conn    ConnInfo // but for FD, which changes

	fd                        atomic.Int64
	name, libName, libVersion atomic.Pointer[string]
	lastActive                atomic.Int64 // when it last sent something, as quietMillis counts
	db                        atomic.Int32
	proto                     atomic.Int32
	command                   atomic.Pointer[Command]
	multi                     atomic.Int32 // queued commands, -1 outside MULTI
	flags                     atomic.Uint32
	inputBytes, inputFree     atomic.Int64
	outputBytes, multiBytes   atomic.Int64
	bytesIn, bytesOut         atomic.Uint64
	commands                  atomic.Uint64
	reads                     atomic.Uint64 // from the connection
	batches, batchedCommands  atomic.Uint64 // see countBatch
	gone                      atomic.Bool   // from the registry
	killed                    atomic.Bool
	deputy                    atomic.Bool              // runs the commands of a job, or of another node's clients
	blocking                  atomic.Pointer[blocking] // the wait that Unblock may end
	watch                     atomic.Pointer[shard.WatchSet]
	subscriptions             subscriptionCounts
	account                   atomic.Pointer[users.Account] // see Session.Account
}

// Client flags, as CLIENT LIST shows them.
const (
	flagMulti uint32 = 1 << iota
	flagBlocked
	flagCloseAfterReply
	flagNoEvict
	flagNoTouch
	flagMonitor
	flagUnix
	flagReplica
	flagPrimary
	flagSubscriber
	flagTracking
	flagReadOnly
	flagRedirect
	flagImportSource

	// flagsOfPushes are those of clients that are sent more than replies.
	flagsOfPushes = flagMonitor | flagReplica | flagSubscriber | flagTracking
)

// newSession returns a session that no list has yet.
func newSession(l *Loop, out Outlet, conn ConnInfo) *Session {
	s := &Session{engine: l.engine, loop: l, out: out, proto: 2}
	s.input.session, s.disk.session, s.tracking.session, s.memory.session = s, s, s, s
	s.replies = replyWriter{session: s, usualBytes: replySizeFirst}
	s.socket, _ = out.(socketOutlet)
	s.destination.Store(l)
	i, empty := &s.info, ""
	i.conn, i.created = conn, time.Now()
	i.fd.Store(int64(conn.FD))
	i.multi.Store(-1)
	i.proto.Store(2)
	i.lastActive.Store(quietMillis())
	i.name.Store(&empty)
	i.libName.Store(&empty)
	i.libVersion.Store(&empty)
	return s
}

// Open adds a client. An error means that it cannot be served; its text is the
// reply to send before the connection is closed.
func (l *Loop) Open(out Outlet, conn ConnInfo) (*Session, error) {
	e := l.engine
	e.Totals.ConnectionsReceived.Add(1)
	s := newSession(l, out, conn)
	s.cluster = newClusterSession(s)
	l.now = s.info.lastActive.Load()
	if conn.Unix {
		s.setFlag(flagUnix, true)
	}
	s.arrive()
	var err error
	if !s.authenticated && (e.cluster == nil || conn.Relayed) {
		err = s.refuseStranger()
	}
	if err == nil {
		err = e.clients.add(s, e.ConnectionsMax())
	}
	if err != nil {
		e.Totals.ConnectionsRejected.Add(1)
		return nil, err
	}
	s.client = shard.Client{ID: s.info.id, Session: s}
	if err := s.identify(conn.CertificateUsers); err != nil {
		e.clients.remove(s)
		e.Totals.ConnectionsRejected.Add(1)
		return nil, err
	}
	l.sessions[s] = struct{}{}
	l.ticks.add(s)
	return s, nil
}

// Closed tells the session that its connection is gone.
func (s *Session) Closed(error) {
	if s.closed {
		return
	}
	s.loop.runCollected(s)
	s.loop.enter()
	s.closed = true
	s.inputEnded.Store(true)
	s.memory.occupy(roomOutput, 0)
	s.cancelWait()
	s.disk.endLease()
	s.cluster.leaveIfDone()
	delete(s.loop.sessions, s)
	s.loop.ticks.remove(s)
	s.engine.clients.remove(s)
	s.replica.closed()
	if s.suspended != waitTransaction {
		s.forget()
	}
	s.loop.leave()
}

// forget drops what a client that is gone leaves behind. While a transaction
// runs with the session it has to wait for it.
func (s *Session) forget() {
	s.Untrack()
	s.tenancy.leaveSeat()
	s.memory.setPayer(nil)
	s.dropWatch()
	s.engine.Monitors.remove(s)
	s.subscriber.unsubscribeAll()
	s.input.discard()
	s.input.distrust()
	s.memory.occupy(roomInput, 0)
	s.multi = nil
	s.memory.occupy(roomMulti, 0)
	s.memory.occupy(roomNames, 0)
}

// close ends the connection without waiting for the replies under way, which may
// be those of a command that blocks.
func (s *Session) close() {
	s.closing = true
	s.setFlag(flagCloseAfterReply, true)
	s.input.discard()
	if !s.closed {
		s.hangUp()
	}
}

// setFlag may be called by a transaction and by the loop at the same time.
func (s *Session) setFlag(flag uint32, on bool) {
	switch set := s.info.flags.Load()&flag != 0; {
	case on && !set:
		s.info.flags.Or(flag)
	case !on && set:
		s.info.flags.And(^flag)
	}
}

// ID is the client's number, unique in this run of the server. Safe for concurrent use.
func (s *Session) ID() int64 { return s.info.id }

// Name is what CLIENT SETNAME gave the client. Safe for concurrent use.
func (s *Session) Name() string { return *s.info.name.Load() }

// SetName names the client.
func (s *Session) SetName(name string) {
	s.info.name.Store(&name)
	s.memory.countNames()
}

// SetLibrary notes the name and version of the client's library, as far as they are given.
func (s *Session) SetLibrary(name, version *string) {
	if name != nil {
		s.info.libName.Store(name)
	}
	if version != nil {
		s.info.libVersion.Store(version)
	}
	s.memory.countNames()
}

// Addresses are the two ends of the connection. Safe for concurrent use.
func (s *Session) Addresses() (remote, local string) {
	return s.info.conn.RemoteAddr, s.info.conn.LocalAddr
}

// DB is the selected database.
func (s *Session) DB() int { return s.db }

// Select selects a database, which the caller has checked to exist.
func (s *Session) Select(db int) {
	s.db = db
	s.info.db.Store(int32(db))
}

// Proto is the protocol version of the replies, 2 or 3.
func (s *Session) Proto() int { return s.proto }

// SetProto changes the protocol version from the next reply on.
func (s *Session) SetProto(proto int) {
	s.proto = proto
	s.info.proto.Store(int32(proto))
}

// Authenticated says whether the client has proved who it is, if it must.
func (s *Session) Authenticated() bool { return s.authenticated }

// NoTouch and NoEvict are the modes of CLIENT NO-TOUCH and CLIENT NO-EVICT.
func (s *Session) SetNoTouch(on bool) {
	s.client.NoTouch = on
	s.setFlag(flagNoTouch, on)
}

// SetNoEvict exempts the client from client eviction.
func (s *Session) SetNoEvict(on bool) {
	s.setFlag(flagNoEvict, on)
	s.memory.limitClients()
}

// Shard returns what shards know of the client.
func (s *Session) Shard() *shard.Client { return &s.client }

// CloseAfterReply ends the connection once the current reply has left (QUIT).
func (s *Session) CloseAfterReply() {
	s.closing = true
	s.setFlag(flagCloseAfterReply, true)
}

// Reset brings the session back to the state of a new connection (RESET).
func (s *Session) Reset() {
	s.discard()
	s.engine.Monitors.remove(s)
	s.subscriber.unsubscribeAll()
	s.Select(0)
	s.SetProto(2)
	s.SetName("")
	s.SetNoTouch(false)
	s.SetNoEvict(false)
	s.SetReadOnly(false)
	s.Untrack()
	s.reply, s.muted = replyOn, false
	s.cluster.reset()
	s.arrive()
}

// SetReply is CLIENT REPLY: on, off, or skip the next reply.
func (s *Session) SetReply(on, skip bool) {
	switch {
	case on:
		s.reply, s.muted = replyOn, false
	case skip:
		if s.reply == replyOn {
			s.reply = replySkipNext
		}
	default:
		s.reply = replyOff
	}
}

// quietMillis counts milliseconds by a clock that nobody sets, from 1 on: when the time of day
// jumps, no client was quiet for longer, or has left replies unread for longer.
func quietMillis() int64 { return quietMillisAt(clock.Monotonic()) }

func quietMillisAt(monotonic int64) int64 { return monotonic/int64(time.Millisecond) + 1 }

// tick looks after a client that has been quiet or does not read. See tickList for when it is called.
func (s *Session) tick(millis int64) {
	e := s.engine
	if timeout := e.limits.timeout.Load(); timeout > 0 && s.suspended == notSuspended && s.pipeline.empty() &&
		s.info.flags.Load()&(flagMonitor|flagReplica|flagSubscriber) == 0 &&
		!s.cluster.holdsReplies() && !s.Proxied() && millis-s.info.lastActive.Load() > timeout*1000 {
		s.out.Close()
		return
	}
	if s.suspended != waitTransaction {
		s.isTenant() // a subscriber gets a new limit without a command
	}
	s.replies.checkLimits(millis)
	s.memory.limitClients()
	if w := s.info.watch.Load(); w != nil && s.suspended != waitTransaction { // which ends it
		s.memory.occupy(roomWatch, w.Bytes())
	}
	if s.suspended != waitTransaction && s.subscriber != nil {
		s.subscriber.trim()
	}
	s.input.reviewBackpressure()
	s.input.trim(time.Duration(millis-s.info.lastActive.Load()) * time.Millisecond)
}

// hangUp ends the connection. Nothing is published or kept for the client any more, even if it takes a
// while until it has what it was sent.
func (s *Session) hangUp() {
	if s.suspended != waitTransaction { // else the transaction has the subscriptions
		s.subscriber.unsubscribeAll()
	}
	s.replica.hangUp()
	if !s.cluster.closeBehindHeld() {
		s.out.Close()
	}
}

// Disconnect ends the connection. Safe for concurrent use.
func (s *Session) Disconnect() {
	s.post(func() {
		if !s.closed {
			s.closing = true
			s.hangUp()
		}
	})
}
