package engine

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/internal/topology"
	"hyperkv/resp"
)

// A cluster stays at its feature level until a command needs a higher one, so that an upgrade can be rolled back until then.
// Command.Level says what a command needs. If the cluster is below that level:
//
//  1. The command is refused at once, with the names of the nodes to upgrade, if not all nodes know the level.
//  2. Otherwise the meta group raises the level, and the command waits. A client's command waits with its session suspended.
//     EXEC waits for all queued commands, before any of them runs. A script's command waits inside the script.
//  3. The command runs when this node has adopted the level. A leader that is forwarded the command checks for itself.
//
// Code that stores something of a higher level also asks CheckLevel, in case no Command.Level has foreseen it.

const (
	// raisePatience bounds a raise. raisePoll is how often a raise looks at cards that lag, and a script at the raise.
	raisePatience = 10 * time.Second
	raisePoll     = 5 * time.Millisecond

	errLevelRising resp.Error = "TRYAGAIN The cluster is raising its feature level"
)

// levels is what an engine knows of its cluster's feature level. Safe for concurrent use.
type levels struct {
	// reached is a level that the cluster was seen at, which spares commands the cost of Cluster.Status. The level never falls.
	reached atomic.Int64

	mu      sync.Mutex
	raising map[int]*levelRaise // under way, by level
}

// A levelRaise is one attempt to raise the level, shared by all that wait for it. err may be read when done is closed.
type levelRaise struct {
	level int
	done  chan struct{}
	err   error
}

func (r *levelRaise) over() bool {
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}

// RaiseLevel returns nil once the cluster is at a feature level or above, and at once on a single server. An error is a reply
// for a client. RaiseLevel blocks, so the caller must not be an event loop or hold a turn.
func (e *Engine) RaiseLevel(ctx context.Context, level int) error {
	raise, err := e.beginRaise(level)
	if raise == nil {
		return err
	}
	select {
	case <-raise.done:
		return raise.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// CheckLevel is RaiseLevel for a caller that cannot wait. While the level is being raised, the error is TRYAGAIN.
func (e *Engine) CheckLevel(level int) error {
	raise, err := e.beginRaise(level)
	if raise != nil {
		return errLevelRising
	}
	return err
}

// LevelOf is the feature level that a command needs with these arguments, whose number is right. It is 0 if the command needs
// no more than the cluster is known to have, and on a single server.
func (e *Engine) LevelOf(c *Command, args [][]byte) int {
	if c.Level == nil || e.cluster == nil {
		return 0
	}
	reached := max(int(e.cluster.levels.reached.Load()), topology.FirstLevel)
	if reached >= topology.Level {
		return 0
	}
	if level := c.Level(e, args); level > reached {
		return level
	}
	return 0
}

// AtLevel is the Command.Level of a command that needs a level whatever its arguments are.
func AtLevel(level int) func(*Engine, [][]byte) int {
	return func(*Engine, [][]byte) int { return level }
}

// beginRaise returns the raise to wait for. Without a raise, the error is the refusal, or nil if the level is reached.
func (e *Engine) beginRaise(level int) (*levelRaise, error) {
	if level <= topology.FirstLevel || e.cluster == nil || int(e.cluster.levels.reached.Load()) >= level {
		return nil, nil
	}
	l, status := &e.cluster.levels, e.cluster.Status()
	l.mu.Lock()
	defer l.mu.Unlock()
	if t := status.Topology; t != nil {
		if l.reached.Store(max(l.reached.Load(), int64(t.Level))); t.Level >= level {
			return nil, nil
		}
		if err := status.CheckLevel(level); err != nil {
			return nil, levelReply(err)
		}
	}
	if l.raising == nil {
		l.raising = map[int]*levelRaise{}
	}
	if l.raising[level] == nil {
		l.raising[level] = &levelRaise{level: level, done: make(chan struct{})}
		go e.runRaise(l.raising[level])
	}
	return l.raising[level], nil
}

func (e *Engine) runRaise(r *levelRaise) {
	ctx, cancel := context.WithTimeout(context.Background(), raisePatience)
	defer cancel()
	raise := func(t *topology.Topology) error { return t.RaiseLevel(r.level) }
	err := e.cluster.Change(ctx, raise)
	// A node that was upgraded a moment ago has yet to put its new card into the topology.
	for errors.As(err, new(*topology.LevelError)) && e.cluster.Status().CheckLevel(r.level) == nil && ctx.Err() == nil {
		time.Sleep(raisePoll)
		err = e.cluster.Change(ctx, raise)
	}
	l := &e.cluster.levels
	l.mu.Lock()
	delete(l.raising, r.level)
	l.mu.Unlock()
	r.err = levelReply(err)
	close(r.done)
	select {
	case <-e.shutdown:
	default:
		e.ClusterChanged()
	}
}

// levelReply is what a client hears of a raise that has failed.
func levelReply(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.As(err, new(*topology.LevelError)):
		return resp.Error("ERR " + err.Error())
	}
	return resp.Error("CLUSTERDOWN the feature level cannot be raised: " + err.Error())
}

// awaitLevel lets the command at hand proceed if the cluster has the level that the command needs, and otherwise has the
// command wait or refuses it.
func (cs *clusterSession) awaitLevel(c *Command, args [][]byte) outcome {
	e, last := cs.engine, cs.raise
	level := e.LevelOf(c, args)
	if m := cs.session.multi; c.aborts && m != nil && !m.failed {
		level = m.level
	}
	if cs.raise = nil; level == 0 {
		return commandProceeds
	}
	seen := e.cluster.changes.Load()
	if last != nil && last.level == level && last.over() && last.err != nil {
		return cs.reject(c, last.err)
	}
	raise, err := e.beginRaise(level)
	if raise == nil {
		return cs.reject(c, err)
	}
	if cs.raise = raise; !cs.drain() {
		return waitFor(waitPipeline)
	}
	return cs.retryLater(seen)
}

// awaitLevel waits until the cluster has the level that a command of the script needs. The script cannot begin again in every
// case, so it keeps its turns meanwhile, as a slow script does. refusal is the reply of the command; err ends the script.
func (r *ScriptRun) awaitLevel(c *Command, args [][]byte) (refusal, err error) {
	level := r.Engine.LevelOf(c, args)
	raise, refusal := r.Engine.beginRaise(level)
	for raise != nil {
		if err := r.Pause(); err != nil {
			return nil, err
		}
		if r.task.away { // Pause leaves the event loop after loopShare
			time.Sleep(raisePoll)
		}
		if raise.over() {
			return raise.err, nil
		}
	}
	return refusal, nil
}
