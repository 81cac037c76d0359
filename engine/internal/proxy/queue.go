package proxy

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/engine"
	"hyperkv/internal/slot"
)

// A client's pipeline has only a few commands for each leader, and an exchange costs as much as dozens of commands. So
// the trips of Batchable jobs are combined across clients:
//
//  1. Start routes a job, and adds each of its trips to the queue of its route.
//  2. A sender takes all trips that wait, and sends them as one pipeline on a link of the pool. It repeats that until the
//     queue is empty. A second sender is started when trips have waited for queueWaitMax, or do not fit into one exchange.
//  3. When all trips of a job are back, the job is done. Commands that the leader has not run are sent again by Run, on
//     links that they share with nobody.
//
// Trips in one exchange wait for each other, and share the fate of its connection. The route keeps apart trips that would
// wait for different things.

const (
	// queueWaitMax is longer than an exchange usually takes. Exchanges that overlap make the leader's Raft entries smaller.
	queueWaitMax = 5 * time.Millisecond
	// leaderKept is for how long jobs are routed by one answer of Options.Leader.
	leaderKept = time.Millisecond
	// exchangeBytes is from which size on an exchange takes no more trips.
	exchangeBytes = 64 << 10
)

// A route is what the trips in one exchange have in common.
type route struct {
	to     Target
	caller engine.Caller
	// group is that of all commands of the job, or severalGroups. So a client of one group never waits for a script, or for
	// an election, in another group.
	group int
	// writes keeps reads from waiting for commits and for CLIENT PAUSE WRITE.
	writes bool
}

const severalGroups = -1

// queues are the trips that wait for a sender. Safe for concurrent use.
type queues struct {
	mu      sync.Mutex       // guards all of it, and each queue
	byRoute map[route]*queue // has a queue while that has senders
	leaders [slot.ShardsMax]struct {
		to    Target
		asked time.Time
	}
}

type queue struct {
	route    route
	waiting  []queuedTrip
	senders  int
	starting bool        // a sender has been started, and has not taken trips yet
	overdue  *time.Timer // starts one more sender; nil unless trips wait for a sender
}

type queuedTrip struct {
	job     *startedJob
	errands []*engine.Errand
}

// A startedJob is a job between Start and done. Each sender touches only the errands of its own trip.
type startedJob struct {
	*engine.Job
	ctx       context.Context
	done      func(error)
	trips     atomic.Int32 // that are not back
	undecided atomic.Pointer[error]
}

// Start is Run in the background: it does not block, and calls done once, on another goroutine.
func (p *Proxy) Start(ctx context.Context, job *engine.Job, done func(error)) {
	if !job.Batchable || fillsExchange(job) || !p.enqueueJob(&startedJob{Job: job, ctx: ctx, done: done}) {
		go func() { done(p.Run(ctx, job)) }()
	}
}

// fillsExchange reports whether a job is so long that it gains nothing from sharing, and would only hold up other clients.
func fillsExchange(job *engine.Job) bool {
	bytes := 0
	for i := range job.Errands {
		bytes += len(job.Errands[i].Request)
	}
	return bytes >= exchangeBytes
}

// enqueueJob adds the trips of a job to their queues. It reports false, and does nothing, if a group has no leader.
func (p *Proxy) enqueueJob(job *startedJob) bool {
	layout, now := p.o.Router.Layout(), time.Now()
	trips, onlyGroup := make([]trip, 0, 4), groupOf(layout, &job.Errands[0])
	p.queues.mu.Lock()
	defer p.queues.mu.Unlock()
	for i := range job.Errands {
		group := groupOf(layout, &job.Errands[i])
		if group != onlyGroup {
			onlyGroup = severalGroups
		}
		to := p.recentLeader(group, now)
		if to.Address == "" {
			return false
		}
		at := slices.IndexFunc(trips, func(t trip) bool { return t.to == to })
		if at < 0 {
			at, trips = len(trips), append(trips, trip{to: to, errands: make([]*engine.Errand, 0, len(job.Errands)-i)})
		}
		trips[at].errands = append(trips[at].errands, &job.Errands[i])
	}
	job.trips.Store(int32(len(trips)))
	for _, t := range trips {
		p.enqueue(route{t.to, job.Caller, onlyGroup, slices.ContainsFunc(t.errands, isOpenWrite)}, queuedTrip{job, t.errands})
	}
	return true
}

// recentLeader is Options.Leader as of leaderKept ago at most, and the same for all errands of a job. A node that has
// ceased to lead meanwhile turns the errands away. It is called under the lock.
func (p *Proxy) recentLeader(group int, now time.Time) Target {
	l := &p.queues.leaders[group]
	if l.to.Address == "" || now.Sub(l.asked) > leaderKept {
		l.to, _ = p.o.Leader(group) // Run answers with the error
		l.asked = now
	}
	return l.to
}

// isOpenWrite reports whether an errand is a write without a reply.
func isOpenWrite(e *engine.Errand) bool { return e.Kind == engine.ErrandWrite && e.Reply == nil }

// enqueue is called under the lock.
func (p *Proxy) enqueue(r route, t queuedTrip) {
	q := p.queues.byRoute[r]
	if q == nil {
		q = &queue{route: r}
		p.queues.byRoute[r] = q
	}
	q.waiting = append(q.waiting, t)
	switch {
	case q.senders == 0:
		p.addSender(q)
	case q.overdue == nil && !q.starting:
		q.overdue = time.AfterFunc(queueWaitMax, func() {
			p.queues.mu.Lock()
			defer p.queues.mu.Unlock()
			p.addSender(q)
		})
	}
}

// addSender sees to it that a sender is about to take the trips that wait. It is called under the lock.
func (p *Proxy) addSender(q *queue) {
	if len(q.waiting) == 0 || q.starting {
		return
	}
	q.senders, q.starting = q.senders+1, true
	go func() {
		for trips := p.take(q); len(trips) > 0; trips = p.take(q) {
			p.send(q.route, trips)
		}
	}()
}

// take returns the trips of a sender's next exchange. Without any the sender has ended.
func (p *Proxy) take(q *queue) (trips []queuedTrip) {
	p.queues.mu.Lock()
	defer p.queues.mu.Unlock()
	if q.starting = false; q.overdue != nil {
		q.overdue.Stop()
		q.overdue = nil
	}
	count := 0
	for bytes := 0; count < len(q.waiting) && bytes < exchangeBytes; count++ {
		for _, e := range q.waiting[count].errands {
			bytes += len(e.Request)
		}
	}
	trips, q.waiting = q.waiting[:count], q.waiting[count:]
	if count > 0 {
		p.addSender(q)
	} else if q.senders--; q.senders == 0 {
		delete(p.queues.byRoute, q.route)
	}
	return trips
}

// send is one exchange.
func (p *Proxy) send(r route, trips []queuedTrip) {
	count := 0
	for _, t := range trips {
		count += len(t.errands)
	}
	errands := make([]*engine.Errand, 0, count)
	for _, t := range trips {
		errands = append(errands, t.errands...)
	}
	l, err := p.link(context.Background(), r.to)
	if err == nil {
		err = l.exchange(context.Background(), r.caller, errands)
		p.pool.put(l)
	}
	for _, t := range trips {
		if errors.Is(err, errUndecided) && slices.ContainsFunc(t.errands, isOpenWrite) {
			t.job.undecided.Store(new(err))
		}
		if t.job.trips.Add(-1) == 0 {
			p.finish(t.job)
		}
	}
	clear(trips)
}

// finish ends a job whose trips are back, or has the rest of the job sent again.
func (p *Proxy) finish(job *startedJob) {
	if err := job.undecided.Load(); err != nil {
		job.done(*err)
		return
	}
	for i := range job.Errands {
		if job.Errands[i].Reply == nil {
			go func() { job.done(p.Run(job.ctx, job.Job)) }()
			return
		}
	}
	job.done(nil)
}
