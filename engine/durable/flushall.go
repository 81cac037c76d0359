package durable

import (
	"sync/atomic"
	"time"

	"hyperkv/engine"
	"hyperkv/shard"
)

// flushSaves makes FLUSHALL durable on a server that keeps its data without an AOF, as Redis does:
//
//  1. The handler counts the flush, whether a client, a transaction, a script or a primary has sent it.
//  2. Commit gives replies to writes a ticket with that count, and wakes the saver. Reads go on.
//  3. The saver takes a snapshot or checkpoint, after any that a client has begun. Then the replies leave, also after a
//     failure, which is reported and retried as that of any snapshot.
//
// Another snapshot can take minutes, as for a slow replica. Replies wait flushQueuedMax for such a snapshot, and then leave ahead
// of step 3.
type flushSaves struct {
	// The counts of the last flush, of the last that is saved, and of the last whose replies have left ahead. Safe for concurrent use.
	counted, saved, excused atomic.Uint64
	// running says that the snapshot of step 3 is under way. The saver writes it.
	running atomic.Bool
	// queuedSince is when a flush began to wait for step 3, zero if none waits. Owned by Data.watch.
	queuedSince time.Time
}

const flushQueuedMax = 3 * time.Second

// reviewFlush enforces flushQueuedMax. Called by watch.
func (d *Data) reviewFlush() {
	f := &d.saver.flushes
	switch counted := f.counted.Load(); {
	case counted <= f.saved.Load() || f.running.Load():
		f.queuedSince = time.Time{}
	case f.queuedSince.IsZero():
		f.queuedSince = time.Now()
	case time.Since(f.queuedSince) >= flushQueuedMax && f.excused.Swap(counted) != counted:
		d.log.Warn("FLUSHALL is saved only after the snapshot or script that is running: until then a crash brings the keys back")
		d.roundEnded()
	}
}

// flushTicket marks a Ticket as a count of flushSaves. The tickets of a journal stay far below.
const flushTicket Ticket = 1 << 62

// flushPoll is how often AwaitFlushAll looks at its ticket.
const flushPoll = time.Millisecond

// noteFlushAll is shard.Set.OnFlushAll.
func (d *Data) noteFlushAll() {
	if d.journal.Load() == nil && (d.checkpointed() || d.engine.SavesAtEnd()) {
		d.saver.flushes.counted.Add(1)
	}
}

// commitFlush returns the ticket of the last FLUSHALL, or Now. Any goroutine may call it.
func (s *saver) commitFlush() Ticket {
	t := s.flushCommitted(flushTicket | Ticket(s.flushes.counted.Load()))
	if t == Now {
		return Now
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.abort != nil && s.scheduled { // nobody waits for that snapshot of the flushed keys
		s.abort(engine.ErrSnapshotCancelled)
	}
	s.kick()
	return t
}

// flushCommitted is Data.Committed for a flushTicket.
func (s *saver) flushCommitted(t Ticket) Ticket {
	if max(s.flushes.saved.Load(), s.flushes.excused.Load()) >= uint64(t&^flushTicket) {
		return Now
	}
	return t
}

// AwaitFlushAll returns when the reply to each FLUSHALL before it may leave, or the saver has ended. The caller must hold nothing that
// Options.Rounds waits for. Any goroutine may call it.
func (d *Data) AwaitFlushAll() {
	for t := d.saver.commitFlush(); t != Now; t = d.saver.flushCommitted(t) {
		select {
		case <-time.After(flushPoll):
		case <-d.saver.stopped:
			return
		}
	}
}

// saveFlush is step 3. INFO does not show the snapshot as running, so that a SAVE or BGSAVE behind FLUSHALL is not refused.
func (s *saver) saveFlush() {
	f := &s.flushes
	if f.counted.Load() == f.saved.Load() || !s.awaitShards() {
		return
	}
	covered := f.counted.Load()
	why := engine.SnapshotSave
	if s.d.checkpointed() {
		why = engine.SnapshotRewrite
	} else {
		s.awaitOtherCuts()
	}
	f.running.Store(true)
	if s.kept.Load() == nil && s.mendFiles(why) == nil { // an AOF that was switched on meanwhile began behind the flush
		_ = s.take(s.ctx, why, false) // which reports its failure
	}
	if f.running.Store(false); s.ctx.Err() != nil {
		return
	}
	f.saved.Store(covered)
	s.d.roundEnded()
}

// awaitShards waits until the flush is over on all shards, and returns false if the server stops first. The flush may be part of a
// script that never ends, and a snapshot that waits for its cut cannot be cancelled.
func (s *saver) awaitShards() bool {
	set, reached := s.d.engine.Shards, make(chan struct{})
	set.Submit(&shard.Transaction{Shards: set.Shards, Part: func(int, *shard.Shard) {}, Done: func() { close(reached) }})
	select {
	case <-reached:
		return true
	case <-s.ctx.Done():
		return false
	}
}

// awaitOtherCuts waits for a snapshot that is not the saver's, as that of a replica.
func (s *saver) awaitOtherCuts() {
	s.d.engine.Cutting.Lock()
	defer s.d.engine.Cutting.Unlock()
}
