package engine

import (
	"slices"
	"sync"

	"hyperkv/engine/internal/indexes"
)

// indexWait makes a write wait before it runs, while an index that covers one of its keys is backlogged. So writes are accepted
// only as fast as they can be indexed, and a query never finds much left to do. Reads and other writes go on. Safe for concurrent use.
type indexWait struct {
	mu       sync.Mutex // guards sessions
	sessions map[*Session]struct{}
}

// holds reports whether a command has to wait. If so, the session is resumed when the backlog of any index has become short.
func (w *indexWait) holds(s *Session, c *Command, args [][]byte) bool {
	if !s.engine.Shards.HasIndexBacklog() || s.engine.closed.load()&closedLoading != 0 || !writesNow(s, c, args) {
		return false
	}
	w.mu.Lock() // before the look at the indexes, so that no release is missed
	defer w.mu.Unlock()
	if !feedsBacklog(s, c, args) {
		return false
	}
	if w.sessions == nil {
		w.sessions = map[*Session]struct{}{}
	}
	w.sessions[s] = struct{}{}
	return true
}

// feedsBacklog goes by the keys that a command names. A script that names none may write any, and a transaction that may select
// another database may write there.
func feedsBacklog(s *Session, c *Command, args [][]byte) bool {
	catalog, database := indexes.Of(s.engine.Shards), s.DB()
	var keys keyFinder
	feeds := func(c *Command, args [][]byte) bool {
		if c.fullName == "select" {
			database = indexes.AllDatabases
		}
		if !c.Is(Write) && c.Script == nil {
			return false
		}
		positions := keys.find(c, args)
		if len(positions) == 0 && c.Script != nil {
			return catalog.IsBacklogged(database, nil)
		}
		return slices.ContainsFunc(positions, func(at int) bool { return at < len(args) && catalog.IsBacklogged(database, args[at]) })
	}
	if s.multi == nil {
		return feeds(c, args)
	}
	return slices.ContainsFunc(s.multi.commands, func(q queued) bool { return feeds(q.command, q.args) })
}

// release is shard.Hooks.IndexCaughtUp. Each session looks again whether it has to wait.
func (w *indexWait) release() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for s := range w.sessions {
		s.post(func() {
			if s.suspended == waitIndex {
				s.resume()
			}
		})
	}
	w.sessions = nil
}

// withdraw forgets a session whose client is gone.
func (w *indexWait) withdraw(s *Session) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.sessions, s)
}
