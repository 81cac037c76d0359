package group

import (
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/internal/backoff"
)

// Clients that each wait for a reply before their next command fall into two cohorts: one waits for the batches in flight, while
// the other fills the next batches. Each client then waits for two round trips, and entries are half as full as they could be.
// Gathering, which is a commit delay for all groups of a node, joins the cohorts:
//
//  1. The node counts the clients that wait for open batches and for batches in flight (Leadership.NoteWaiter). The largest sum in a
//     round is the crowd.
//  2. With a crowd of crowdMin or more, open batches wait until the whole crowd waits for them, or for gatheringMax. That ends the
//     round. The batches are proposed together, and share their writes to the log and to the peers.
//  3. Where clients go at their own pace, rounds run out of time, and the delay only adds to their latency. So a round that ends in time
//     earns a credit, and any other costs timeoutCredits. Without credit the node rests from gathering, twice as long each time.

const (
	crowdMin     = 8
	gatheringMax = time.Millisecond

	// The credit begins at 0, and is used up at creditMin.
	creditMin, creditMax, timeoutCredits = -8, 64, 2
	restMin, restMax                     = 50 * time.Millisecond, 5 * time.Second
)

// A gathering is that of one node. Safe for concurrent use.
type gathering struct {
	queued, flying atomic.Int64 // clients that wait for open batches, and for batches in flight

	mu        sync.Mutex // guards what follows; the atomics may be read without it
	crowd     atomic.Int64
	round     atomic.Uint64
	isWaiting atomic.Bool // there are proposers
	proposers []bell      // whose batches wait for the end of the round
	timer     *time.Timer
	credit    int
	rest      time.Duration // the last one
	restUntil time.Time
}

// waiters is a leadership's part in the gathering. Guarded by the lock of the leadership.
type waiters struct {
	*gathering
	ofOpen, ofFlying int64
	openedIn         uint64 // the round in which the open batch has begun
	isDelayed        bool   // the open batch is among the proposers
}

// NoteWaiter says that a client has begun to wait for a ticket, and has no other that is pending. A state need not call it.
func (l *Leadership) NoteWaiter() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if w := &l.waiters; l.open {
		w.ofOpen++
		if w.queued.Add(1); w.isWaiting.Load() && w.isComplete() {
			w.endRound(w.round.Load())
		}
	} else if l.flying > 0 && !l.decided.Load() {
		w.ofFlying++
		w.flying.Add(1)
	}
}

func (w *waiters) opened() { w.openedIn, w.isDelayed = w.round.Load(), false }

func (w *waiters) proposed() {
	w.queued.Add(-w.ofOpen)
	w.flying.Add(w.ofOpen)
	w.ofOpen, w.ofFlying = 0, w.ofFlying+w.ofOpen
}

func (w *waiters) landed() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.countCrowd()
	w.flying.Add(-w.ofFlying)
	w.ofFlying = 0
}

// delays reports whether the open batch has to wait for the end of its round, which then wakes the proposer.
func (w *waiters) delays(proposer bell) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch round := w.round.Load(); {
	case w.openedIn != round:
		return false
	case w.isDelayed:
		return true
	case w.countCrowd() < crowdMin || w.isComplete() || time.Now().Before(w.restUntil):
		w.nextRound()
		return false
	case !w.isWaiting.Swap(true):
		w.timer = time.AfterFunc(gatheringMax, func() { w.endRound(round) })
	}
	w.isDelayed, w.proposers = true, append(w.proposers, proposer)
	return true
}

// countCrowd needs mu.
func (g *gathering) countCrowd() int64 {
	g.crowd.Store(max(g.crowd.Load(), g.queued.Load()+g.flying.Load()))
	return g.crowd.Load()
}

func (g *gathering) isComplete() bool { return g.queued.Load() >= g.crowd.Load() }

func (g *gathering) endRound(round uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.round.Load() == round {
		g.nextRound()
	}
}

// nextRound needs mu.
func (g *gathering) nextRound() {
	if g.isWaiting.Swap(false) {
		g.timer.Stop()
		g.judge(g.isComplete())
	}
	g.round.Add(1)
	g.crowd.Store(0)
	for _, proposer := range g.proposers {
		proposer.ring()
	}
	g.proposers = g.proposers[:0]
}

// judge needs mu.
func (g *gathering) judge(inTime bool) {
	if inTime {
		if g.credit = min(g.credit+1, creditMax); g.credit == creditMax {
			g.rest = 0
		}
	} else if g.credit -= timeoutCredits; g.credit <= creditMin {
		g.credit, g.rest = 0, backoff.Double(g.rest, restMin, restMax)
		g.restUntil = time.Now().Add(g.rest)
	}
}
