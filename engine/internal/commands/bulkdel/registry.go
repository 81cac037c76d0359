package bulkdel

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"hyperkv/engine"
	"hyperkv/internal/clock"
	"hyperkv/resp"
)

const (
	// A further job is refused while runningMax jobs run on the server, or runningPerUserMax jobs of its user.
	runningMax        = 32
	runningPerUserMax = 4
	// jobsMax is how many jobs are remembered. Beyond that, the oldest job that has ended is forgotten.
	jobsMax = 128
)

// A registry holds the jobs of one server. Safe for concurrent use.
type registry struct {
	engine *engine.Engine

	mu      sync.Mutex // guards jobs and started
	jobs    []*job     // the newest first
	started int
}

func newRegistry(e *engine.Engine) any { return &registry{engine: e} }

func registryOf(e *engine.Engine) *registry { return e.State(familyName).(*registry) }

// start begins a job for the user and the database of a session.
func (g *registry) start(s *engine.Session, r request) (*job, error) {
	e := g.engine
	j := &job{
		request: r, engine: e, account: s.Account(), userName: s.UserName(), database: s.DB(),
		started: e.Now(), pinnedAt: clock.Monotonic(), progress: progress{state: stateRunning},
	}
	rights := rightsOf(j)
	if refusal := rights.refusal(); refusal != nil {
		e.Refusals.Add(s, refusal, engine.AtTop)
		return nil, resp.Error(refusal.Error())
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.checkLimits(j); err != nil {
		return nil, err
	}
	// The run ID keeps BULKDEL STOP from hitting another job at another node, or after a restart.
	j.id = fmt.Sprintf("%.6s-%d", e.RunID(), g.started+1)
	target, err := openTarget(j)
	if err != nil {
		return nil, err
	}
	var ctx context.Context
	ctx, j.stop = context.WithCancelCause(context.Background())
	w := &walk{job: j, rights: rights, target: target, progress: j.progress}
	if !e.Background(func() { w.run(ctx) }, func() { j.stop(errShutdown) }) {
		target.close()
		return nil, resp.Error("ERR " + errShutdown)
	}
	g.started++
	g.jobs = slices.Insert(g.jobs, 0, j)
	for i := len(g.jobs) - 1; len(g.jobs) > jobsMax; i-- {
		if !g.jobs[i].running() {
			g.jobs = slices.Delete(g.jobs, i, i+1)
		}
	}
	return j, nil
}

// checkLimits is called with mu held.
func (g *registry) checkLimits(next *job) error {
	all, ofUser := 0, 0
	for _, j := range g.jobs {
		if j.running() {
			if all++; j.userName == next.userName {
				ofUser++
			}
		}
	}
	const advice = "BULKDEL jobs already: wait for one, or end one with BULKDEL STOP"
	switch {
	case ofUser >= runningPerUserMax:
		return resp.Error(fmt.Sprintf("ERR this user runs %d %s", ofUser, advice))
	case all >= runningMax:
		return resp.Error(fmt.Sprintf("ERR this server runs %d %s", all, advice))
	}
	return nil
}

// visibleTo lists the jobs that a client may see and stop: those of its own user. A client that may kill any client also
// sees the jobs of other users, in the databases that it may use.
func (g *registry) visibleTo(s *engine.Session) []*job {
	account := s.Account()
	kill := g.engine.Table.Find("client|kill")
	seesOthers := kill != nil && g.engine.MayRun(account, kill, [][]byte{[]byte("CLIENT"), []byte("KILL")}) == nil
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(g.jobs), func(j *job) bool {
		return j.account != account && (!seesOthers || account != nil && !account.User().MayUseDatabase(j.database))
	})
}

// find returns nil also for a job that the client may not see.
func (g *registry) find(s *engine.Session, id []byte) *job {
	for _, j := range g.visibleTo(s) {
		if j.id == string(id) {
			return j
		}
	}
	return nil
}
