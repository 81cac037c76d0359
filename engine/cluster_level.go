package engine

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/internal/topology"
	"hyperkv/resp"
	"hyperkv/shard"
)

// Above topology.LevelFloor, a cluster stays at its feature level until a command needs a higher one,
// so that an upgrade can be rolled back until then. Command.Level says what a command needs. If the cluster is below that level:
//
//  1. The command is refused before it runs if the level cannot rise: a node does not know it, an operator holds it, or the meta
//     group has no leader. EXEC is refused as a whole.
//  2. Otherwise the level is raised. The command does that just before its handler (raisingLevel), and keeps its turns and its
//     event loop for that one commit.
//
// A command that Shares has no Level. The entries that it changes say what it needs: see levelOf in package replicated.

const (
	// raisePatience bounds a raise. raisePoll is how often a raise looks at cards that lag.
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

// RaiseLevel returns nil once the cluster is at a feature level or above, and at once on a single server. An error is a reply
// for a client. RaiseLevel blocks for a commit of the meta group, at most for raisePatience.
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

// HasLevel reports whether the server is known to be at a feature level, as a single server is.
func (e *Engine) HasLevel(level int) bool {
	return e.cluster == nil || int(e.cluster.levels.reached.Load()) >= level
}

// LevelOf is the feature level that a command needs with these arguments, whose number is right. It is 0 if the command needs
// no more than the cluster is known to have, and on a single server.
func (e *Engine) LevelOf(c *Command, args [][]byte) int {
	if c.Level == nil || e.cluster == nil {
		return 0
	}
	reached := max(int(e.cluster.levels.reached.Load()), topology.LevelFloor)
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

// raisingLevel puts step 2 before a handler. Only a client's command raises the level: a log was admitted when it was written.
func raisingLevel(command *Command, run func(*shard.Call) error) func(*shard.Call) error {
	return func(c *shard.Call) error {
		if c.Client != nil {
			if s, ok := c.Client.Session.(*Session); ok && s.engine.cluster != nil {
				if err := s.engine.RaiseLevel(context.Background(), command.Level(s.engine, c.Args)); err != nil {
					return err
				}
			}
		}
		return run(c)
	}
}

// needsRaise reports whether the cluster is below a level that it may rise to. If it may not, the error is the refusal.
func (e *Engine) needsRaise(level int) (bool, error) {
	if level <= topology.LevelFloor || e.cluster == nil || int(e.cluster.levels.reached.Load()) >= level {
		return false, nil
	}
	l, status := &e.cluster.levels, e.cluster.Status()
	if status.Topology == nil {
		return true, nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reached.Store(max(l.reached.Load(), int64(status.Topology.Level)))
	err := levelReply(status.CheckRaise(level))
	return err == nil && status.Topology.Level < level, err
}

// beginRaise returns the raise to wait for. Without a raise, the error is the refusal, or nil if the level is reached.
func (e *Engine) beginRaise(level int) (*levelRaise, error) {
	if needed, err := e.needsRaise(level); !needed {
		return nil, err
	}
	l := &e.cluster.levels
	l.mu.Lock()
	defer l.mu.Unlock()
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
}

// levelReply is what a client hears of a raise that has failed.
func levelReply(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.As(err, new(*topology.LevelError)), errors.Is(err, topology.ErrLevelHeld):
		return resp.Error("ERR " + err.Error())
	}
	return resp.Error("CLUSTERDOWN the feature level cannot be raised: " + err.Error())
}

// admitLevel is step 1. electing reports whether the level has to rise while the meta group elects a leader.
func (e *Engine) admitLevel(level int) (electing bool, refusal error) {
	if needed, err := e.needsRaise(level); !needed {
		return false, err
	}
	hasLeader, err := e.cluster.Sharing()
	return !hasLeader && err == nil, levelReply(err)
}

// awaitLevel is step 1 for a client's command, which waits for the end of an election.
func (cs *clusterSession) awaitLevel(c *Command, args [][]byte) outcome {
	e := cs.engine
	level := e.LevelOf(c, args)
	if m := cs.session.multi; c.aborts && m != nil && !m.failed {
		level = m.level
	}
	if level == 0 {
		return commandProceeds
	}
	seen := e.cluster.changes.Load()
	if electing, err := e.admitLevel(level); !electing {
		return cs.reject(c, err)
	} else if !cs.drain() {
		return waitFor(waitPipeline)
	}
	return cs.retryLater(seen)
}
