package journal

import (
	"sync"
	"sync/atomic"
	"time"
)

// rounds are the syncs that replies wait for, under Always or past the sync deadline: one at a time over all logs, each for everybody who
// has asked since the one before began (group commit).
type rounds struct {
	asked chan struct{}
	// begun and ended are the numbers of the last rounds that have. One has begun before it looks at the logs.
	begun, ended atomic.Uint64

	running sync.Mutex // held by who runs a round; guards slow and moment
	moment  moment     // memory of commit
	slow    int        // how many rounds must be quick before SyncIfQuick runs one

	mu      sync.Mutex
	changed *sync.Cond // ended has
}

const (
	// A round is quick if it takes less than quickRound. At the start, and after one that is not, quickRounds must be.
	quickRound  = 2 * time.Millisecond
	quickRounds = 16
)

// lacksSync says that something was recorded which no round has taken yet.
func (j *Journal) lacksSync() bool { return !j.unsynced.empty() }

// ticket is that of the round which makes durable all that was recorded before it, 0 if that round is over.
func (j *Journal) ticket() Ticket {
	if j.lacksSync() {
		return j.ask()
	}
	if begun := j.rounds.begun.Load(); j.rounds.ended.Load() < begun { // it has drained unsynced
		return Ticket(begun)
	}
	return 0
}

// ask asks for a sync that begins from now on.
func (j *Journal) ask() Ticket {
	r := &j.rounds
	t := Ticket(r.begun.Load() + 1)
	select {
	case r.asked <- struct{}{}:
	default:
	}
	return t
}

// await returns when the time of a ticket has come, or the journal has failed.
func (j *Journal) await(t Ticket) {
	r := &j.rounds
	r.mu.Lock()
	defer r.mu.Unlock()
	for r.ended.Load() < uint64(t) && j.Failed() == nil {
		r.changed.Wait()
	}
}

// sync runs the rounds that are asked for.
func (j *Journal) sync() {
	r := &j.rounds
	for {
		select {
		case <-j.stop:
			r.running.Lock() // the logs are about to be closed
			defer r.running.Unlock()
			return
		case <-r.asked:
		}
		r.running.Lock()
		j.runRound()
	}
}

// SyncIfQuick does now what the next Commit would ask for under Always, unless a sync is under way or the
// medium has been slow of late. Where a sync takes a fraction of a millisecond, it costs more to wake another
// thread for it and be woken again.
func (j *Journal) SyncIfQuick() {
	r := &j.rounds
	if j.Policy() != Always || j.Failed() != nil || !j.lacksSync() || !r.running.TryLock() {
		return
	}
	select {
	case <-j.stop:
	default:
		if r.slow == 0 {
			j.runRound()
			return
		}
	}
	r.running.Unlock()
}

// runRound is called with running locked, and unlocks it.
func (j *Journal) runRound() {
	r := &j.rounds
	round := r.begun.Add(1)
	began, syncs := j.since(), j.lacksSync()
	if j.commit() == nil {
		if j.Policy() != Always { // there every commit would have to fetch its cache line again
			j.extendSyncDeadline(began)
		}
		r.ended.Store(round)
	}
	if j.since()-began >= int64(quickRound) {
		r.slow = quickRounds
	} else if syncs {
		r.slow = max(r.slow-1, 0)
	}
	r.running.Unlock()
	r.mu.Lock()
	r.changed.Broadcast()
	r.mu.Unlock()
	if j.o.Committed != nil {
		j.o.Committed()
	}
}
