package engine

import (
	"cmp"
	"slices"
	"sync/atomic"
	"unsafe"

	"hyperkv/internal/accounts"
	"hyperkv/shard"
)

// What clients have sent and what has not run yet, or is not read yet, is memory like the
// dataset: it counts towards max_memory, and INFO and CLIENT LIST tell it. Each client
// publishes what it holds, by kind, and the sum over all is kept; see sessionMemory.count.
type room uint8

const (
	roomInput         room = iota // the input buffer, as large as it is
	roomLarge                     // a large command that is arriving, or waits
	roomMulti                     // what MULTI has queued
	roomWork                      // commands on their way to busy shards, or waiting for keys
	roomOutput                    // replies that are not read
	roomWatch                     // watched keys
	roomSubscriptions             // channels and patterns
	roomNames                     // the client's name and library, if they are long
	roomTracking                  // the prefixes of CLIENT TRACKING
	rooms
)

const (
	// argRoom, commandRoom and watchRoom are what an argument, a queued command and a
	// watched key occupy besides their bytes.
	argRoom     = 24
	commandRoom = 64
	watchRoom   = shard.WatchedKeyBytes
	// waitRoom is the same for a key that a blocked command waits for: its queue, lane and entry, and their place in a map.
	waitRoom = 352
	// workRoomMin is the least work that is counted: a client may have no more than
	// pipelineMax pieces of it under way.
	workRoomMin = 4 << 10
	// SessionBytes is what a client costs besides its buffers.
	SessionBytes = int64(unsafe.Sizeof(Session{}))
)

// sessionMemory is the memory that one client holds. Safe for concurrent use.
type sessionMemory struct {
	session *Session
	rooms   [rooms]atomic.Int64
	// charged is how much of it counts towards maxmemory-clients; see charge.
	charged atomic.Int64
	// pending is its part of shard.Hooks.PendingBytes.
	pending atomic.Int64
	tenant  bufferCharge
}

// occupy publishes how much of a kind the session holds now. By its loop, or by the
// transaction that it waits for.
func (m *sessionMemory) occupy(r room, bytes int) {
	held := &m.rooms[r]
	if now := int64(bytes); held.Load() != now {
		more := now - held.Swap(now)
		if more > 0 && m.tenant.payer.Load() != nil {
			m.chargePayer() // first, so that an overdraft never counts
		}
		m.count(more)
		if more <= -workBytes {
			m.session.engine.clients.released.Add(uint64(-more))
		}
		m.limitClients()
	}
}

// clientBytesStep is by how much the clients of an event loop must grow or shrink before the sum over all loops changes.
const clientBytesStep = 64 << 10

// count adds to the memory of all clients. The change stays with the session's loop until that has collected
// clientBytesStep, or ticks. So the sum is behind by less than a step per loop, and may be negative for a moment after a
// session has moved. Clients inside the process have a loop each, which never ticks: their changes count at once.
func (m *sessionMemory) count(more int64) {
	l := m.session.destination.Load()
	if n := l.unpublishedBytes.Add(more); n >= clientBytesStep || n <= -clientBytesStep || l.index < 0 {
		l.publishClientBytes()
	}
	if m.session.engine.hasBackend() {
		m.countPending()
	}
}

// countPending publishes the size of the commands that the client has sent and that have not run. Writers that wait for room
// would otherwise be refused because of their own input.
func (m *sessionMemory) countPending() {
	e := m.session.engine
	most := accounts.PendingInput.Of(e.limits.maxMemory.Load())
	for {
		now := min(m.rooms[roomInput].Load()+m.rooms[roomLarge].Load()+m.rooms[roomWork].Load(), most)
		was := m.pending.Swap(now)
		if was == now { // otherwise somebody may have published what is newer
			return
		}
		e.clients.pendingBytes.Add(now - was)
	}
}

// publishClientBytes adds what the loop has collected to the sum. Any goroutine may call it.
func (l *Loop) publishClientBytes() {
	if n := l.unpublishedBytes.Swap(0); n != 0 {
		l.engine.clients.bytes.Add(n)
	}
}

// exactClientBytes brings the sum up to date, and returns it.
func (e *Engine) exactClientBytes() int64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, l := range e.loops {
		l.publishClientBytes()
	}
	return max(e.clients.bytes.Load(), 0)
}

// namesFreeBytes is how long the names of a client may be together before they count.
const namesFreeBytes = 1 << 10

// countNames publishes what the names of the client occupy.
func (m *sessionMemory) countNames() {
	i := &m.session.info
	m.occupy(roomNames, max(len(*i.name.Load())+len(*i.libName.Load())+len(*i.libVersion.Load())-namesFreeBytes, 0))
}

// workBytes is how much memory that clients have given up counts as one command's work.
const workBytes = 64 << 10

// Work is how much the server has done, for whoever wants to know when it has come to rest:
// commands that have run, and memory that clients have left to the collector.
func (e *Engine) Work() uint64 { return e.Activity() + e.clients.released.Load()/workBytes }

// engage counts work that leaves the loop, until completed sees it again.
func (m *sessionMemory) engage(p *pending, bytes int) {
	if bytes >= workRoomMin {
		p.room = int64(bytes)
		m.rooms[roomWork].Add(p.room)
		m.count(p.room)
		m.limitClients()
	}
}

// disengage says that the work is back.
func (m *sessionMemory) disengage(p *pending) {
	if p.room != 0 {
		m.rooms[roomWork].Add(-p.room)
		m.count(-p.room)
		p.room = 0
		m.limitClients()
	}
}

// argsRoom is what a copy of a command's arguments occupies.
func argsRoom(args [][]byte) int {
	n := argRoom * len(args)
	for _, arg := range args {
		n += len(arg)
	}
	return n
}

// held is what the client occupies, all in all.
func (m *sessionMemory) held() (n int64) {
	for r := range m.rooms {
		n += m.rooms[r].Load()
	}
	return n
}

// memory is what counts towards max_memory: the dataset and otherBytes.
func (e *Engine) memory() int64 { return e.Shards.Used() }

// otherBytes is shard.Hooks.OtherBytes.
func (e *Engine) otherBytes() int64 { return e.heldBytes() + e.countedOverhead() }

// heldBytes is what clients occupy with what they hold, and the sources of scripts and functions.
func (e *Engine) heldBytes() int64 {
	return max(e.clients.bytes.Load()-e.clients.overdraft.Load(), 0) + e.clients.count.Load()*SessionBytes + e.SourceBytes.Load()
}

// When all clients together hold more than maxmemory-clients, those that hold most are disconnected.
// Replicas, the primary and who has said CLIENT NO-EVICT do not count.

// clientsBytesMin is the least that the limit is taken to be, as in Redis: below it nobody could raise it again.
const clientsBytesMin = 128 << 10

// clientsMax is maxmemory-clients in bytes, 0 for no limit.
func (l *limits) clientsMax() int64 {
	n := l.clientsMemory.Load()
	if n < 0 {
		n = l.maxMemory.Load() / 100 * -n
	}
	if n == 0 {
		return 0
	}
	return max(n, clientsBytesMin)
}

// charge counts what the session holds now towards the limit. Safe for concurrent use.
func (m *sessionMemory) charge() {
	s := m.session
	for {
		var due int64
		if s.info.flags.Load()&(flagNoEvict|flagReplica|flagPrimary) == 0 && !s.info.gone.Load() {
			due = m.held()
		}
		was := m.charged.Swap(due)
		if was == due { // otherwise somebody may have charged what is newer
			return
		}
		s.engine.clients.charged.Add(due - was)
	}
}

// limitClients is called when what the session holds has changed.
func (m *sessionMemory) limitClients() {
	if m.tenant.payer.Load() != nil {
		m.chargePayer()
	}
	e := m.session.engine
	if limit := e.limits.clientsMax(); limit > 0 {
		if m.charge(); e.clients.charged.Load() > limit {
			e.evictClients()
		}
	}
}

// evictClients disconnects clients until the others are within the limit.
func (e *Engine) evictClients() {
	limit := e.limits.clientsMax()
	if limit == 0 {
		return
	}
	e.clients.evicting.Lock()
	defer e.clients.evicting.Unlock()
	type holder struct {
		session *Session
		bytes   int64
	}
	var holders []holder
	for _, s := range e.Clients() {
		if s.memory.charge(); s.memory.charged.Load() > 0 {
			holders = append(holders, holder{s, s.memory.charged.Load()})
		}
	}
	slices.SortFunc(holders, func(a, b holder) int { return cmp.Compare(b.bytes, a.bytes) })
	for _, h := range holders {
		if e.clients.charged.Load() <= limit {
			return
		}
		e.Log.Warn("clients hold more than maxmemory-clients: closing the one that holds most", "client", h.session.ID(), "bytes", h.bytes)
		e.Totals.EvictedClients.Add(1)
		h.session.Kill(nil)
		h.session.post(h.session.replies.drop)
	}
}
