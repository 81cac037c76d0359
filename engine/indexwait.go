package engine

import (
	"slices"

	"hyperkv/engine/internal/indexes"
)

// indexWait makes a write wait before it runs, while an index that covers one of its keys is backlogged. So writes are accepted
// only as fast as they can be indexed, and a query never finds much left to do. Reads and other writes go on, unless they need the
// memory of an index that is being restored. Safe for concurrent use.
type indexWait struct{ waitingWriters }

// groupsWithoutDocuments are the groups of Redis' own commands that store only other types than hashes and JSON. Immutable.
var groupsWithoutDocuments = []string{"string", "bitmap", "hyperloglog", "list", "set", "sorted-set", "geo", "stream"}

// makesNoDocuments reports whether a command stores only other types than hashes and JSON, as those of all modules but one do.
func makesNoDocuments(c *Command) bool {
	return c.module != "" && c.family != "json" || slices.Contains(groupsWithoutDocuments, c.Group)
}

// holds reports whether a command has to wait. If so, the session is resumed when the backlog of any index has become short.
func (w *indexWait) holds(s *Session, c *Command, args [][]byte) bool {
	if !s.engine.Shards.HasIndexBacklog() || s.engine.closed.load()&closedLoading != 0 || !writesNow(s, c, args) {
		return false
	}
	w.mu.Lock() // before the look at the indexes, so that no release is missed
	defer w.mu.Unlock()
	if !takesReservedRoom(s, c) && !feedsBacklog(s, c, args) {
		return false
	}
	w.add(s)
	return true
}

// takesReservedRoom reports whether a write may add data while restored indexes need the memory.
func takesReservedRoom(s *Session, c *Command) bool {
	grows := func(q queued) bool { return q.command.Is(DenyOOM) || q.command.Script != nil }
	if s.multi == nil && !grows(queued{command: c}) || s.multi != nil && !slices.ContainsFunc(s.multi.commands, grows) {
		return false
	}
	return s.engine.Shards.IndexesNeedTheRoom()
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
		if !c.Is(Write) && c.Script == nil || makesNoDocuments(c) {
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

// release is shard.Hooks.IndexCaughtUp.
func (w *indexWait) release() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.resumeAll(waitIndex)
}
