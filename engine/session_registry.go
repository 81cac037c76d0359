package engine

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/engine/internal/users"
	"hyperkv/internal/openfiles"
	"hyperkv/resp"
)

// registry knows all clients. Safe for concurrent use.
type registry struct {
	mu        sync.Mutex // guards the two maps, and changes of a listed session's account
	sessions  map[int64]*Session
	byAccount map[*users.Account]map[*Session]struct{}

	nextID   atomic.Int64
	count    atomic.Int64
	blocked  atomic.Int64
	replicas atomic.Int64
	// forwarded is how many carry the commands of other nodes' clients.
	forwarded atomic.Int64
	// subscribers is how many subscribe to something.
	subscribers  atomic.Int64
	bytes        atomic.Int64  // what all hold; see session_memory.go
	pendingBytes atomic.Int64  // the part of it that is commands on their way; see sessionMemory.countPending
	released     atomic.Uint64 // what they have held and given up, as far as it came in large pieces
	charged      atomic.Int64  // what counts towards maxmemory-clients
	overdraft    atomic.Int64  // what the connections of tenants hold and are being closed for; see tenant_buffers.go
	evicting     sync.Mutex    // held by who disconnects clients for that
}

func (r *registry) init() {
	r.sessions, r.byAccount = make(map[int64]*Session), make(map[*users.Account]map[*Session]struct{})
}

func (r *registry) add(s *Session, max int64) error {
	if r.count.Add(1) > max && max > 0 {
		r.count.Add(-1)
		return resp.ErrMaxClients
	}
	s.info.id = r.nextID.Add(1)
	r.mu.Lock()
	r.sessions[s.info.id] = s
	r.index(s)
	r.mu.Unlock()
	return nil
}

// ConnectionsMax is how many connections the server may have now. A client counts towards the max_connections of its own node only,
// as far as descriptors allow. Otherwise the workers that wait at all nodes would fill their leader, and lock their producer out.
func (e *Engine) ConnectionsMax() int64 {
	return e.Params.Int("maxclients") + min(e.clients.forwarded.Load(), openfiles.ForwardedSockets())
}

// noteForwarded is called once, when a session begins to act for another node's clients.
func (r *registry) noteForwarded(s *Session) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, s.cluster.countsAsForwarded = r.sessions[s.info.id]; s.cluster.countsAsForwarded {
		r.forwarded.Add(1)
	}
}

func (r *registry) remove(s *Session) {
	r.mu.Lock()
	_, listed := r.sessions[s.info.id]
	delete(r.sessions, s.info.id)
	if listed && s.cluster != nil && s.cluster.countsAsForwarded {
		r.forwarded.Add(-1)
	}
	r.unindex(s)
	r.mu.Unlock()
	if listed {
		r.count.Add(-1)
		s.info.gone.Store(true)
		s.memory.charge()
	}
}

// index files a session under its account. mu is held.
func (r *registry) index(s *Session) {
	account := s.info.account.Load()
	if r.byAccount[account] == nil {
		r.byAccount[account] = make(map[*Session]struct{})
	}
	r.byAccount[account][s] = struct{}{}
}

// unindex undoes index. mu is held.
func (r *registry) unindex(s *Session) {
	account := s.info.account.Load()
	if delete(r.byAccount[account], s); len(r.byAccount[account]) == 0 {
		delete(r.byAccount, account)
	}
}

// setAccount gives a session another account. It is called by the session's owner.
func (r *registry) setAccount(s *Session, account *users.Account) {
	if s.info.account.Load() == account {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.move(s, account)
}

// move is setAccount while mu is held.
func (r *registry) move(s *Session, account *users.Account) {
	r.unindex(s)
	s.info.account.Store(account)
	if r.sessions[s.info.id] == s {
		r.index(s)
	}
}

// of lists the clients that are logged in to an account.
func (r *registry) of(account *users.Account) []*Session {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Keys(r.byAccount[account]))
}

// dropGone removes the identifiers of clients that are gone from a list, in place.
func (r *registry) dropGone(ids []int64) []int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(ids, func(id int64) bool { return r.sessions[id] == nil })
}

// Clients lists all clients by identifier; of a Session that is not the
// caller's own, only what is safe for concurrent use may be asked.
func (e *Engine) Clients() []*Session { return e.ClientsAt("") }

// ClientsAt is Clients without those that have another remote address. Any address fits the empty one.
func (e *Engine) ClientsAt(address string) []*Session {
	all := []*Session{}
	e.clients.mu.Lock()
	for _, s := range e.clients.sessions {
		if remote := s.info.conn.RemoteAddr; address == "" || remote == "" || remote == address {
			all = append(all, s)
		}
	}
	e.clients.mu.Unlock()
	slices.SortFunc(all, func(a, b *Session) int { return cmp.Compare(a.info.id, b.info.id) })
	return all
}

// Client finds a client by its identifier, nil if it is gone.
func (e *Engine) Client(id int64) *Session {
	e.clients.mu.Lock()
	defer e.clients.mu.Unlock()
	return e.clients.sessions[id]
}

// ClientCount is how many clients are connected, BlockedCount how many of them wait, and
// ReplicaCount how many of them are replicas. SubscriberCount is how many subscribe to something.
func (e *Engine) ClientCount() int64     { return e.clients.count.Load() }
func (e *Engine) BlockedCount() int64    { return e.clients.blocked.Load() }
func (e *Engine) ReplicaCount() int64    { return e.clients.replicas.Load() }
func (e *Engine) SubscriberCount() int64 { return e.clients.subscribers.Load() }

// Kill ends a client's connection. Safe for concurrent use; a client that kills
// itself still reads the reply.
func (s *Session) Kill(by *Session) {
	s.info.killed.Store(true)
	s.engine.clients.remove(s)
	if s == by {
		if s.suspended != waitTransaction { // else the loop has the rest of the session; see finished
			s.CloseAfterReply()
		}
		return
	}
	s.Disconnect()
}

// Killed says whether Kill was called. Safe for concurrent use.
func (s *Session) Killed() bool { return s.info.killed.Load() }

// Local says whether the client is on the same machine. Safe for concurrent use.
func (s *Session) Local() bool {
	if s.info.conn.Relayed {
		return false
	}
	if s.info.conn.Unix || s.info.conn.RemoteAddr == "" {
		return true
	}
	host, _, err := net.SplitHostPort(s.info.conn.RemoteAddr)
	if err != nil {
		return false
	}
	ip := net.ParseIP(host)
	return ip != nil && ip.IsLoopback()
}

// A ClientInfo is one client as CLIENT LIST describes it.
type ClientInfo struct {
	ID                        int64
	Addr, LocalAddr           string
	FD                        int
	Name, LibName, LibVersion string
	User                      string
	Age, Idle                 time.Duration
	DB, Proto                 int
	Multi                     int // queued commands, -1 outside MULTI
	Watching                  int
	Channels, Patterns        int // that it subscribes to
	ShardChannels             int
	InputBytes, InputFree     int64
	OutputBytes               int64
	ArgvBytes                 int64 // of a large command that is arriving
	MultiBytes                int64 // of what is queued
	HeldBytes                 int64 // all that the client occupies, queued commands and unread replies with it
	BytesIn, BytesOut         uint64
	Commands                  uint64
	Command                   string // full name of the last command, "" before the first
	Blocked, Monitor, Closing bool
	NoEvict, NoTouch, Unix    bool
	Replica, Primary          bool
	Subscriber                bool
	Tracking                  *TrackingOptions // nil if it does not
	TrackingBroken            bool             // the client is gone that is told instead
	DirtyWatch, InMulti       bool

	ReadOnly         bool // it has sent READONLY
	AcceptsRedirects bool // it has sent CLIENT CAPA redirect
	ImportSource     bool // it has sent CLIENT IMPORT-SOURCE ON
	EventLoop        int  // the index of the loop that serves it; 0 inside the process
	// Reads is how often input has arrived. Batches is how often that input had complete commands, and BatchedCommands how many.
	Reads, Batches, BatchedCommands uint64
}

// Info describes the client. Safe for concurrent use.
func (s *Session) Info() ClientInfo {
	i := &s.info
	flags := i.flags.Load()
	now := time.Now()
	info := ClientInfo{
		ID: i.id, Addr: i.conn.RemoteAddr, LocalAddr: i.conn.LocalAddr, FD: int(i.fd.Load()),
		Name: *i.name.Load(), LibName: *i.libName.Load(), LibVersion: *i.libVersion.Load(),
		User: s.UserName(),
		Age:  now.Sub(i.created), Idle: max(0, time.Duration(quietMillis()-i.lastActive.Load())*time.Millisecond),
		DB: int(i.db.Load()), Proto: int(i.proto.Load()), Multi: int(i.multi.Load()),
		InputBytes: i.inputBytes.Load(), InputFree: i.inputFree.Load(), OutputBytes: i.outputBytes.Load(),
		ArgvBytes: s.memory.rooms[roomLarge].Load(), MultiBytes: i.multiBytes.Load(), HeldBytes: s.memory.held(),
		BytesIn: i.bytesIn.Load(), BytesOut: i.bytesOut.Load(), Commands: i.commands.Load(),
		Blocked: flags&flagBlocked != 0, Monitor: flags&flagMonitor != 0, Closing: flags&flagCloseAfterReply != 0,
		NoEvict: flags&flagNoEvict != 0, NoTouch: flags&flagNoTouch != 0, Unix: flags&flagUnix != 0,
		InMulti: flags&flagMulti != 0, Subscriber: flags&flagSubscriber != 0,
		Channels: int(i.subscriptions[PlainChannel].Load()), Patterns: int(i.subscriptions[Pattern].Load()),
		ShardChannels: int(i.subscriptions[ShardChannel].Load()),
		Replica:       flags&flagReplica != 0, Primary: flags&flagPrimary != 0,
		ReadOnly: flags&flagReadOnly != 0, AcceptsRedirects: flags&flagRedirect != 0, ImportSource: flags&flagImportSource != 0,
		EventLoop: max(s.destination.Load().index, 0),
		Reads:     i.reads.Load(), Batches: i.batches.Load(), BatchedCommands: i.batchedCommands.Load(),
	}
	info.Tracking, info.TrackingBroken = s.Tracking()
	if w := i.watch.Load(); w != nil {
		info.Watching, info.DirtyWatch = w.Keys(), w.Dirty()
	}
	if c := i.command.Load(); c != nil {
		info.Command = c.fullName
	}
	return info
}
