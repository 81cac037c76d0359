package engine

import (
	"context"
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/engine/internal/indexes"
	"hyperkv/internal/clock"
	"hyperkv/shard"
)

// A write stall makes writes wait before they run, where the gate would refuse them. Each cause of a stall is one row of
// stallRules, and every way into the keyspace asks that table:
//
//   - A session asks stallOf about its next command, and is suspended for waitStall until the cause changes. That holds for
//     a command of a client, for each script of a pipeline, and for a blocked command that goes on in a new tenure.
//   - A writer with a goroutine of its own calls AwaitWrite.
//   - A writer that holds a turn cannot wait. It asks writeStalls.holdsLateWrite, and tries again later.
//
// One atomic word has a bit for each active cause. The fast path loads only that word, and leaves a command to the table
// if an active cause applies to the command.

// A stallSet has one bit for each row of stallRules, in the order of the rows.
type stallSet uint8

const (
	stallPause stallSet = 1 << iota
	stallJournal
	stallIndex
	stallBackend
	stallReplicaDisk

	stallCauses = iota
)

func (cause stallSet) row() int { return bits.TrailingZeros8(uint8(cause)) }

// A Writer is a way into the keyspace.
type Writer uint16

const (
	// writerSession is the next command of a session.
	writerSession Writer = 1 << iota
	// writerLate is the write of a command that has passed the table, and has waited since, such as MIGRATE or a blocked pop.
	writerLate
	// writerPrefetch loads values from the storage backend, ahead of the commands of a session.
	writerPrefetch
	// WriterFetch does the same ahead of the changes of an Applier, or of the samples that a follower compares.
	WriterFetch
	// writerReplica is a replica, before a batch of its primary's stream.
	writerReplica
	// WriterReplicaLink is a replica, before it reads more of its primary's stream.
	WriterReplicaLink
	// WriterFollower is a follower in a cluster, before a committed batch.
	WriterFollower
	// WriterSlotMove is a leader that takes in or deletes the keys of slots that move.
	WriterSlotMove
	// WriterSite is the link from another site, before a frame.
	WriterSite
	// WriterLoad loads a snapshot, an AOF or a file of Redis. No client is served those keys meanwhile.
	WriterLoad
)

// A PendingWrite is what a writer without a session is about to do.
type PendingWrite struct {
	By Writer
	// Shards are those whose indexes the write may feed.
	Shards []*shard.Shard
	// Bytes is the size of a site's frame, or what a replica's link has applied since it last asked.
	Bytes int
}

// A stallRule is one cause of a write stall.
type stallRule struct {
	cause   stallSet
	writers Writer
	// allCommands says that the rule may hold a session's command that is no write.
	allCommands bool
	// blocksClient says that only a client or a timeout ends the stall, so a waiting client counts as blocked.
	blocksClient bool
	// holdsExpiry says that expiry and eviction wait too.
	holdsExpiry bool
	// holds is asked about a session's command while the cause is active, and may still let the command pass.
	holds func(*Session, *Command, [][]byte) bool
	// await is for a writer of AwaitWrite, and is called whether or not the cause is active. Without it, such a writer waits
	// until the cause is no longer active.
	await func(context.Context, *Engine, PendingWrite) error
}

// stallRules is in the order in which a writer waits for the causes.
var stallRules = [stallCauses]stallRule{
	// CLIENT PAUSE, a failover, or a node that stops. What another server has accepted is applied all the same.
	{cause: stallPause, writers: writerSession | writerLate, allCommands: true, blocksClient: true, holdsExpiry: true, holds: pauseHolds},
	// The AOF lags behind its disk, or a log needs a snapshot to make room. So a disk that stalls fills no memory, and reads go on.
	{cause: stallJournal, writers: writerSession | WriterSite, holdsExpiry: true, holds: writesNow},
	// An index has a long backlog. So writes are accepted only as fast as they can be indexed, and a query finds little left to do.
	{cause: stallIndex, writers: writerSession | writerReplica | WriterFollower | WriterSlotMove | WriterSite, holds: indexHolds, await: awaitIndexes},
	// Changes that the storage backend does not have yet crowd memory.
	{cause: stallBackend, writers: writerPrefetch | WriterFetch | WriterSlotMove | WriterSite | WriterLoad, await: awaitBackend},
	// A replica has much in memory that its disk has not taken. Unlike a primary, a replica goes on while its disk fails.
	{cause: stallReplicaDisk, writers: WriterReplicaLink, await: awaitReplicaDisk},
}

// stallsOf is the causes that may hold a session's command.
func stallsOf(c *Command) (causes stallSet) {
	mayWrite := c.Is(Write) || c.Script != nil || c.aborts
	for i := range stallRules {
		if r := &stallRules[i]; r.writers&writerSession != 0 && (mayWrite || r.allCommands) {
			causes |= r.cause
		}
	}
	return causes
}

// writeStalls has the active causes, and the writers that wait for them. Safe for concurrent use.
type writeStalls struct {
	word atomic.Uint32 // a stallSet
	// wakes counts the calls of wakeStalled. A session that has read it before it looks at the causes misses none.
	wakes atomic.Uint64
	// delayed counts the times that a session's command has waited, by row.
	delayed [stallCauses]atomic.Uint64

	mu       sync.Mutex // guards changes of word and wakes, and what follows
	sessions [stallCauses]map[*Session]struct{}
	// ended has a channel for each active cause, which is closed when the cause ends.
	ended [stallCauses]chan struct{}
}

func (w *writeStalls) active() stallSet { return stallSet(w.word.Load()) }

// delays is how often a session's command has waited for a cause.
func (w *writeStalls) delays(cause stallSet) uint64 { return w.delayed[cause.row()].Load() }

// setStall says whether a cause is active. The writers that wait for the cause go on when it ends.
func (e *Engine) setStall(cause stallSet, isActive bool) {
	e.stalls.mu.Lock()
	defer e.stalls.mu.Unlock()
	e.setStallLocked(cause, isActive)
}

func (e *Engine) setStallLocked(cause stallSet, isActive bool) {
	w, row := &e.stalls, cause.row()
	if (w.active()&cause != 0) == isActive {
		return
	}
	w.word.Store(uint32(w.active() ^ cause))
	holds := int32(1)
	if isActive {
		w.ended[row] = make(chan struct{})
	} else {
		holds = -1
		close(w.ended[row])
		w.ended[row] = nil
		defer e.wakeStalledLocked(cause)
	}
	if stallRules[row].holdsExpiry {
		e.Shards.ExpiryHeld.Add(holds)
	}
}

// wakeStalled has the sessions that wait for a cause ask again, because the cause may hold fewer commands now.
func (e *Engine) wakeStalled(cause stallSet) {
	e.stalls.mu.Lock()
	defer e.stalls.mu.Unlock()
	e.wakeStalledLocked(cause)
}

func (e *Engine) wakeStalledLocked(cause stallSet) {
	w, row := &e.stalls, cause.row()
	w.wakes.Add(1)
	for s := range w.sessions[row] {
		if stallRules[row].blocksClient {
			e.clients.blocked.Add(-1)
		}
		s.post(func() {
			if s.suspended == waitStall && s.stalledBy == cause {
				leaveStall(s)
				s.resume()
			}
		})
	}
	w.sessions[row] = nil
}

// stallOf is the first cause that holds a session's command now, 0 if none does.
func stallOf(s *Session, c *Command, args [][]byte) stallSet {
	for causes := s.engine.stalls.active() & c.rules.stalls; causes != 0; causes &= causes - 1 {
		if r := &stallRules[causes.row()]; r.holds(s, c, args) {
			return r.cause
		}
	}
	return 0
}

// joinStall reports whether a command has to wait for waitStall. If so, the session is resumed when the cause changes.
func joinStall(s *Session, c *Command, args [][]byte) bool {
	w := &s.engine.stalls
	for w.active()&c.rules.stalls != 0 {
		seen := w.wakes.Load()
		cause := stallOf(s, c, args)
		if cause == 0 {
			break
		}
		if s.flush(); w.enlist(s, cause, seen) {
			return true
		}
	}
	return false
}

// enlist reports false, and does nothing, if sessions were woken since wakes was seen.
func (w *writeStalls) enlist(s *Session, cause stallSet, seen uint64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.wakes.Load() != seen {
		return false
	}
	row := cause.row()
	if w.sessions[row] == nil {
		w.sessions[row] = map[*Session]struct{}{}
	}
	w.sessions[row][s], s.stalledBy = struct{}{}, cause
	w.delayed[row].Add(1)
	if stallRules[row].blocksClient {
		s.setFlag(flagBlocked, true)
		s.engine.clients.blocked.Add(1)
	}
	return true
}

// leaveStall takes a session that is suspended for waitStall off its list. On the session's loop.
func leaveStall(s *Session) {
	w, row := &s.engine.stalls, s.stalledBy.row()
	w.mu.Lock()
	defer w.mu.Unlock()
	_, isListed := w.sessions[row][s]
	delete(w.sessions[row], s)
	if stallRules[row].blocksClient {
		if s.setFlag(flagBlocked, false); isListed {
			s.engine.clients.blocked.Add(-1)
		}
	}
}

// isBlockedByStall reports whether a session waits for a stall that the server does not end by itself.
func isBlockedByStall(s *Session) bool {
	return s.suspended == waitStall && stallRules[s.stalledBy.row()].blocksClient
}

// holdsLateWrite reports whether an active cause holds writerLate.
func (w *writeStalls) holdsLateWrite() bool {
	for causes := w.active(); causes != 0; causes &= causes - 1 {
		if stallRules[causes.row()].writers&writerLate != 0 {
			return true
		}
	}
	return false
}

// AwaitWrite returns when a writer without a session may write. It fails only if ctx ends while the writer waits. The caller
// holds no turn.
func (e *Engine) AwaitWrite(ctx context.Context, write PendingWrite) (err error) {
	for i := 0; i < len(stallRules) && err == nil; i++ {
		switch r := &stallRules[i]; {
		case r.writers&write.By == 0:
		case r.await != nil:
			err = r.await(ctx, e, write)
		case e.stalls.active()&r.cause != 0:
			err = e.stalls.awaitEnd(ctx, r.cause)
		}
	}
	return err
}

// AwaitLoad is AwaitWrite for WriterLoad, whose waits end by themselves.
func (e *Engine) AwaitLoad() { _ = e.AwaitWrite(context.Background(), PendingWrite{By: WriterLoad}) }

func (w *writeStalls) awaitEnd(ctx context.Context, cause stallSet) error {
	w.mu.Lock()
	ended := w.ended[cause.row()]
	w.mu.Unlock()
	if ended == nil {
		return nil
	}
	select {
	case <-ended:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// SetJournalLagging says whether writes have to wait for the AOF.
func (e *Engine) SetJournalLagging(lagging bool) { e.setStall(stallJournal, lagging) }

// writesNow reports whether a command may change the dataset when it is dispatched. Inside MULTI only EXEC does.
func writesNow(s *Session, c *Command, args [][]byte) bool {
	writes := func(c *Command, args [][]byte) bool {
		return (c.Is(Write) || c.Script != nil) && c.mayChange(s.engine, args)
	}
	if s.multi == nil {
		return writes(c, args)
	}
	return c.aborts && slices.ContainsFunc(s.multi.commands, func(q queued) bool { return writes(q.command, q.args) })
}

// indexBacklogChanged is shard.Hooks.IndexBacklog.
func (e *Engine) indexBacklogChanged(hasEased bool) {
	e.stalls.mu.Lock() // before the look at the shards, whose calls may overtake each other
	defer e.stalls.mu.Unlock()
	if e.setStallLocked(stallIndex, e.Shards.HasIndexBacklog()); hasEased {
		e.wakeStalledLocked(stallIndex)
	}
}

// indexHolds reports whether a write may feed a backlogged index, or take the memory of an index that is being restored.
func indexHolds(s *Session, c *Command, args [][]byte) bool {
	return s.engine.closed.load()&closedLoading == 0 && writesNow(s, c, args) && (takesReservedRoom(s, c) || feedsBacklog(s, c, args))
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

// groupsWithoutDocuments are the groups of Redis' own commands that store only other types than hashes and JSON. Immutable.
var groupsWithoutDocuments = []string{"string", "bitmap", "hyperloglog", "list", "set", "sorted-set", "geo", "stream"}

// makesNoDocuments reports whether a command stores only other types than hashes and JSON, as those of all modules but one do.
func makesNoDocuments(c *Command) bool {
	return c.module != "" && c.family != "json" || slices.Contains(groupsWithoutDocuments, c.Group)
}

const (
	// A writer without a session looks at the indexes every indexPoll. It waits for indexPatience at most, since it may have a
	// peer to answer.
	indexPoll, indexPatience = 200 * time.Microsecond, 250 * time.Millisecond
	// That patience stands for a usual frame of a site. A step of a large load has many times as many documents, so each
	// indexedBytes add the same patience again, up to indexWaitsMax times.
	indexedBytes, indexWaitsMax = 32 << 10, 12
)

// awaitIndexes lets the indexes of the write's shards catch up.
func awaitIndexes(ctx context.Context, e *Engine, write PendingWrite) error {
	if e.stalls.active()&stallIndex == 0 {
		return nil
	}
	end := clock.Monotonic() + int64(indexPatience)*int64(1+min(write.Bytes/indexedBytes, indexWaitsMax))
	for _, s := range write.Shards {
		for s.HasLongBacklog() && clock.Monotonic() < end {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			time.Sleep(indexPoll)
		}
	}
	return nil
}

// awaitBackend waits for two checkpoints at most.
func awaitBackend(_ context.Context, e *Engine, write PendingWrite) error {
	// While checkpoints fail, a replica would wait in vain for each command of a batch. Its link waits behind the batch instead.
	if write.By != WriterFetch || e.diskRoom.stalled.Load() == nil || !e.appliesReplicationStream() {
		e.Shards.AwaitRoom()
	}
	return nil
}

func awaitReplicaDisk(ctx context.Context, e *Engine, write PendingWrite) error {
	if d := e.durability.Load(); d != nil && d.AwaitReplicaRoom != nil {
		return d.AwaitReplicaRoom(ctx, write.Bytes)
	}
	return nil
}
