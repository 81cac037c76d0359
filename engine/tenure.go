package engine

import (
	"sync/atomic"
	"time"

	"hyperkv/internal/slot"
	"hyperkv/shard"
)

// A Ticket is what a reply waits for. Its numbers mean something to its Guarantor.
type Ticket struct{ Number, Question uint64 }

// A Guarantor says when replies may leave. Safe for concurrent use.
type Guarantor interface {
	// Ticket covers all commands that have run so far.
	Ticket(ReadLevel) Ticket
	// Outcome says whether it is decided, and then whether the replies are true.
	Outcome(Ticket) (decided, kept bool)
}

// A Lead is the right to change the keys of a group.
type Lead interface {
	Guarantor
	// Full says that commands which write are to wait.
	Full() bool
	// NoteWaiter says that one more client waits for a ticket. The size of batches follows their number.
	NoteWaiter()
}

// Terms say what commands may do during a Tenure.
type Terms struct {
	Group  int
	Shards []*shard.Shard
	// Lead is nil on a follower, where Fresh says whether what it has is at most so old.
	Lead  Lead
	Fresh func(staleness time.Duration) bool
	// GoodFollowers is how many count for min-replicas-to-write. It is nil on a follower.
	GoodFollowers func() int
	// Moving says that slots come or go, and Sealed which of them are not served; nil for none.
	Moving bool
	Sealed *slot.Range
}

// A Tenure is a time in which nothing changes about a node's part in a group. A command enters it before it goes
// to its shards, and its session leaves when all that it has sent there has run. A tenure ends only when all
// have left: so no command has to ask under the turn whether it still may run. Safe for concurrent use.
type Tenure struct {
	Terms
	engine *Engine
	layout *shard.Layout
	users  atomic.Int64  // plus tenureEnded
	vacant chan struct{} // closed when it has ended, and all have left
}

const (
	tenureEnded = 1 << 62
	// recallEvery is how often the sessions of a tenure that ends are told so.
	recallEvery = 10 * time.Millisecond
)

// BeginTenure lets commands run in a group whose last tenure has ended.
func (e *Engine) BeginTenure(terms Terms) *Tenure {
	t := &Tenure{Terms: terms, engine: e, layout: e.Shards.Router.Layout(), vacant: make(chan struct{})}
	e.cluster.tenures[t.Group].Store(t)
	e.ClusterChanged()
	return t
}

// Tenure is the present one of a group, nil between two.
func (e *Engine) Tenure(group int) *Tenure { return e.cluster.tenures[group].Load() }

// Enter keeps the tenure from ending until Leave. False says that it has.
func (t *Tenure) Enter() bool {
	for {
		users := t.users.Load()
		if users >= tenureEnded || t.users.CompareAndSwap(users, users+1) {
			return users < tenureEnded
		}
	}
}

// Leave undoes Enter.
func (t *Tenure) Leave() {
	if t.users.Add(-1) == tenureEnded {
		close(t.vacant)
	}
}

func (t *Tenure) ended() bool { return t.users.Load() >= tenureEnded }

// Serves says whether commands may use a slot.
func (t *Tenure) Serves(slot int) bool {
	return slot == allSlots || t.layout.GroupOf(slot) == t.Group && (t.Sealed == nil || !t.Sealed.Has(slot))
}

// End returns when no command of the tenure runs any more. Those that wait for keys are admitted again (resume.go).
// It is called once, while the event loops run, by one who holds no turn.
func (t *Tenure) End() {
	e := t.engine
	e.cluster.tenures[t.Group].Store(nil)
	for vacant := t.users.Add(tenureEnded) == tenureEnded; !vacant; {
		e.eachLoop(func(l *Loop) { l.recallSessions(t) })
		select {
		case <-t.vacant:
			vacant = true
		case <-time.After(recallEvery):
		}
	}
}

// eachSession has each loop call f for its sessions.
func (e *Engine) eachSession(f func(*Session)) {
	e.eachLoop(func(l *Loop) {
		for s := range l.sessions {
			f(s)
		}
	})
}

// eachLoop has each loop call f.
func (e *Engine) eachLoop(f func(*Loop)) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, l := range e.loops {
		l.post(func() { f(l) })
	}
}
