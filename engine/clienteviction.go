package engine

import (
	"cmp"
	"slices"
)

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
