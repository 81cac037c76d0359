package proxy

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"hyperkv/engine"
	"hyperkv/internal/backoff"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A Target is one run of a node.
type Target struct {
	Address, Token string
	TLS            bool
}

// Options say where leaders are.
type Options struct {
	Router shard.Router
	// Leader is the zero Target while there is none. Its error is the reply when there has been none for long.
	Leader func(group int) (Target, error)
	TLS    func() *tls.Config
	// Source, if set, is the local address of new connections.
	Source func() net.Addr
	// Patience is how long a reply may be in coming from a node that no longer leads.
	Patience time.Duration
	// PatienceNow, if set, returns the Patience, which then may change.
	PatienceNow func() time.Duration
	// Unreached, if set, is called when a node's port cannot be reached, or has fallen silent. It must not block.
	Unreached func()
}

// A Proxy is the connections of a node to the client ports of the others, and to its own. Safe for concurrent use.
type Proxy struct {
	o    Options
	pool pool

	queues queues
}

// New makes one. Close has to follow.
func New(o Options) *Proxy {
	return &Proxy{o: o, pool: pool{idle: map[Target][]*link{}}, queues: queues{byRoute: map[route]*queue{}}}
}

func (p *Proxy) patience() time.Duration {
	if p.o.PatienceNow != nil {
		return p.o.PatienceNow()
	}
	return p.o.Patience
}

const (
	// An errand is tried again after a pause that doubles from retryMin to retryMax, for retryPatiences times the Patience.
	retryMin, retryMax = time.Millisecond, 16 * time.Millisecond
	retryPatiences     = 5
	// silencePatiences is after how many times the Patience a link ends on which the node's machine acknowledges nothing.
	silencePatiences = 2.5
)

// Run gives each errand its reply. After an error nobody knows which have run.
func (p *Proxy) Run(ctx context.Context, job *engine.Job) error {
	if job.Pin != nil {
		return p.runPinned(ctx, job)
	}
	began, trouble := time.Now(), error(errTurnedAway)
	for pauses := (backoff.Backoff{Min: retryMin, Max: retryMax}); ; {
		trips := p.route(job)
		var away sync.WaitGroup
		for i := 1; i < len(trips); i++ {
			away.Go(func() { p.travel(ctx, job, &trips[i]) })
		}
		if len(trips) > 0 {
			p.travel(ctx, job, &trips[0])
		}
		away.Wait()
		for _, t := range trips {
			if errors.Is(t.err, errUndecided) {
				return t.err
			}
			if errors.Is(t.err, errHandedBack) { // the time that the command has waited for keys does not count
				began = time.Now()
				pauses.Reset()
				continue
			}
			trouble = cmp.Or(t.err, trouble)
		}
		if !slices.ContainsFunc(job.Errands, func(e engine.Errand) bool { return e.Reply == nil }) || ctx.Err() != nil {
			return ctx.Err()
		}
		if time.Since(began) > retryPatiences*p.patience() {
			for _, t := range trips {
				for _, e := range t.errands {
					e.Unreached = e.Reply == nil && errors.Is(t.err, errUnreached)
				}
			}
			for i := range job.Errands {
				refuse(&job.Errands[i], resp.Error("CLUSTERDOWN No leader takes the command: "+trouble.Error()))
			}
			return nil
		}
		time.Sleep(pauses.Next(0))
	}
}

// refuse answers an errand that has no reply yet.
func refuse(e *engine.Errand, err error) {
	if e.Reply == nil {
		var w resp.Writer
		w.Error(err)
		e.Reply = w.Buf
	}
}

// A trip is the errands for one node.
type trip struct {
	to      Target
	errands []*engine.Errand
	err     error
}

func groupOf(layout *shard.Layout, e *engine.Errand) int {
	if e.Slot < 0 {
		return e.Group
	}
	return layout.GroupOf(e.Slot)
}

// route divides the errands that are left. It asks once for each group, so that those of a slot stay together.
func (p *Proxy) route(job *engine.Job) (trips []trip) {
	layout, leaders := p.o.Router.Layout(), map[int]trip{}
	for i := range job.Errands {
		e := &job.Errands[i]
		if e.Reply != nil {
			continue
		}
		group := groupOf(layout, e)
		leader, known := leaders[group]
		if !known {
			leader.to, leader.err = p.o.Leader(group)
			leaders[group] = leader
		}
		switch at := slices.IndexFunc(trips, func(t trip) bool { return t.to == leader.to }); {
		case leader.err != nil:
			refuse(e, leader.err)
		case at >= 0:
			trips[at].errands = append(trips[at].errands, e)
		case leader.to != Target{}:
			trips = append(trips, trip{to: leader.to, errands: []*engine.Errand{e}})
		}
	}
	return trips
}

func (p *Proxy) travel(ctx context.Context, job *engine.Job, t *trip) {
	l, err := p.link(ctx, t.to)
	if t.err = err; err != nil {
		return
	}
	t.err = l.exchange(ctx, job.Caller, t.errands)
	if first := t.errands[0]; first.Kind == engine.ErrandWatch && first.Reply != nil {
		job.Pin = l
	} else {
		p.pool.put(l)
	}
}

// runPinned sends a further WATCH, or the EXEC. If the watch is gone, so is the transaction.
func (p *Proxy) runPinned(ctx context.Context, job *engine.Job) (err error) {
	l, e := job.Pin.(*link), &job.Errands[0]
	if l.usable() && l.leads(e) && l.caller.User == job.Caller.User {
		err = l.exchange(ctx, job.Caller, []*engine.Errand{e})
	}
	if e.Reply == nil {
		l.close()
		w := resp.Writer{Proto: job.Caller.Proto}
		if e.Kind == engine.ErrandExec {
			w.NullArray()
		} else {
			w.OK()
		}
		e.Reply = w.Buf
	}
	if e.Kind == engine.ErrandExec {
		l.Release()
		job.Pin = nil
	}
	if errors.Is(err, errUndecided) {
		return err
	}
	return nil
}
