package durable

import (
	"sync/atomic"
	"time"

	"hyperkv/persist/journal"
)

// lagWatch is what Data knows of a disk that is behind. Safe for concurrent use.
type lagWatch struct {
	// since is when the journal began to lag, nil while it does not.
	since atomic.Pointer[time.Time]
	// newest is the last ticket that replies were given. Under aof_fsync_policy always, only its age shows a stall: the
	// journal gives no newer ticket until the running sync has ended.
	newest atomic.Pointer[givenTicket]
}

type givenTicket struct {
	journal *journal.Journal
	ticket  journal.Ticket
	since   time.Time
}

// noteTicket is called when replies have to wait for the journal.
func (d *Data) noteTicket(j *journal.Journal, t journal.Ticket) {
	if g := d.lag.newest.Load(); g == nil || g.journal != j || g.ticket < t {
		d.lag.newest.Store(&givenTicket{j, t, time.Now()})
	}
	if d.lag.since.Load() == nil && j.Lagging() {
		d.wakeWatch()
	}
}

// roundEnded is journal.Options.Committed.
func (d *Data) roundEnded() {
	if d.lag.since.Load() != nil {
		d.wakeWatch()
	}
	if d.o.Committed != nil {
		d.o.Committed()
	}
}

func (d *Data) wakeWatch() {
	select {
	case d.changed <- struct{}{}:
	default:
	}
}

// reviewLag holds writes while the journal lags, or has spent its budget. Called by review.
func (d *Data) reviewLag() {
	j := d.journal.Load()
	if g := d.lag.newest.Load(); g != nil {
		if over, err := g.journal.Committed(g.ticket); over || err != nil || g.journal != j {
			d.lag.newest.CompareAndSwap(g, nil)
		}
	}
	lagging := j != nil && j.Lagging() || d.budget.spent()
	if !lagging {
		d.lag.since.Store(nil)
	} else if d.lag.since.CompareAndSwap(nil, new(time.Now())) {
		d.wakeWatch() // the round that ends the lag may be over already
	}
	d.engine.SetJournalLagging(lagging)
}

// waited is engine.Durability.Waited.
func (d *Data) waited() (waited time.Duration) {
	if since := d.lag.since.Load(); since != nil {
		waited = time.Since(*since)
	}
	if g := d.lag.newest.Load(); g != nil {
		waited = max(waited, time.Since(g.since))
	}
	return waited
}
