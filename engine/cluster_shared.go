package engine

import (
	"bytes"
	"errors"
	"slices"
	"sync/atomic"

	"hyperkv/engine/internal/indexes"
	"hyperkv/engine/internal/tenantshare"
	"hyperkv/engine/internal/users"
	"hyperkv/internal/clock"
	"hyperkv/resp"
	"hyperkv/shard"
)

// In a cluster, a command that Shares does not change its node:
//
//  1. The session hands the command to the cluster, and waits.
//  2. The cluster runs the command on a Scratch that has the newest settings, users and libraries, and agrees on the result.
//  3. Each node adopts the result. Then the session answers as the Scratch has.
//
// A transaction cannot wait halfway, and its later commands must see what its earlier ones have done. A CONFIG SET that also names
// settings of the node must set all or none. These two run ahead: at once on their node, and then as above, while their replies
// are held. If the cluster answers otherwise or not at all, the connection is closed, and the node returns to what the cluster has.

// A SharedChange is commands that change the settings, users, libraries or search indexes of a cluster.
type SharedChange struct {
	Commands [][][]byte
	// Databases has the selected database of each command. Nil stands for database 0.
	Databases []int
	// RanAhead reports whether the commands have changed their node already.
	RanAhead bool
	// FromPrimary reports whether the commands are those of a server whose data the cluster takes in.
	FromPrimary bool
	// Replies are those of the Commands, in RESP, once the cluster has agreed.
	Replies [][]byte

	// account is the client's, whose rules must cover the keys of an index that a command changes, and who may own a library.
	// Nil may change any of them.
	account *users.Account
	share   tenantshare.Share // of the client
}

// admitShared is the last step of admission for a command that Shares, or for the EXEC of such commands.
func (cs *clusterSession) admitShared(c *Command, args [][]byte) outcome {
	cluster := cs.engine.cluster
	seen := cluster.changes.Load()
	hasLeader, err := cluster.Sharing()
	switch {
	case err != nil:
		return cs.reject(c, err)
	case !hasLeader:
		return cs.retryLater(seen)
	case c.aborts || len(c.sharedPart(args)) < len(args):
		cs.ahead = &aheadChange{to: cluster.Cluster, change: SharedChange{RanAhead: true}}
		cs.sharing = cs.ahead
	case !cs.session.fence():
		return waitFor(waitPipeline)
	default:
		cs.handToCluster(c, args)
		return commandDone
	}
	return commandProceeds
}

func (c *Command) sharedPart(args [][]byte) [][]byte {
	if c.SharedPart == nil {
		return args
	}
	return c.SharedPart(args)
}

// The values of clusterSession.sharedWait.
const (
	sharedWaitNone = iota
	sharedWaitUnderWay
	sharedWaitUserGone
)

// handToCluster is step 1.
func (cs *clusterSession) handToCluster(c *Command, args [][]byte) {
	s, l := cs.session, cs.session.loop
	s.show(c, args)
	s.info.commands.Add(1)
	change, began := &SharedChange{Commands: [][][]byte{cloneArgs(args)}}, clock.TakeStamp()
	change.Databases, change.account, change.share = []int{s.db}, s.Account(), ScriptShare(s)
	wait := &pending{session: s}
	var failure error
	wait.finished = func() {
		userGone := cs.sharedWait.Swap(sharedWaitNone) == sharedWaitUserGone
		switch refusal, refused := errors.AsType[resp.Error](failure); {
		case failure == nil:
			wait.reply = change.Replies[0]
		case refused:
			var w resp.Writer
			w.Error(refusal)
			wait.reply = w.Buf
		default:
			cs.closeUndecided(failure)
			return
		}
		s.countParts(c, change.Commands[0], wait.reply, clock.TakeStamp().Since(began))
		if userGone && !s.closed {
			s.Kill(s)
		}
	}
	cs.sharedWait.Store(sharedWaitUnderWay)
	s.suspend(waitPipeline)
	s.pipeline.wait(wait, 0, s.takeDrop())
	cs.engine.cluster.Share(change, func(err error) {
		failure = err
		l.complete(wait)
	})
}

// killAfterSharedChange is called when the session's user is deleted. If the session waits for a command of its own, which may be
// the cause, the session is killed behind the reply, and the result is true. Safe for concurrent use.
func (cs *clusterSession) killAfterSharedChange() bool {
	return cs != nil && cs.sharedWait.CompareAndSwap(sharedWaitUnderWay, sharedWaitUserGone)
}

// An aheadChange is the commands that run ahead in one EXEC or CONFIG SET, and the Guarantor of their replies. The Guarantor is
// safe for concurrent use; the rest belongs to whoever runs the commands.
type aheadChange struct {
	to      Cluster
	change  SharedChange
	replies [][]byte // of this node

	begun, decided, kept atomic.Bool
}

// Ticket implements Guarantor.
func (a *aheadChange) Ticket(ReadLevel) Ticket {
	if a.begun.Load() {
		return Ticket{Number: 1}
	}
	return Ticket{}
}

// Outcome implements Guarantor.
func (a *aheadChange) Outcome(t Ticket) (decided, kept bool) {
	if t.Number == 0 {
		return true, true
	}
	decided = a.decided.Load()
	return decided, decided && a.kept.Load()
}

// noteAhead is called with each command that has run on the node, and its reply.
func (cs *clusterSession) noteAhead(c *Command, args [][]byte, reply []byte) {
	if c.Shares == nil || cs == nil || cs.ahead == nil || !c.Shares(args) || reply[0] == '-' {
		return
	}
	a := cs.ahead
	a.change.Databases, a.change.account = append(a.change.Databases, cs.session.db), cs.session.Account()
	a.change.share = ScriptShare(cs.session)
	a.change.Commands, a.replies = append(a.change.Commands, cloneArgs(c.sharedPart(args))), append(a.replies, bytes.Clone(reply))
}

// shareAhead hands the noted commands to the cluster. It is called before their replies leave.
func (cs *clusterSession) shareAhead() {
	if cs == nil || cs.ahead == nil {
		return
	}
	a, e := cs.ahead, cs.engine
	if cs.ahead = nil; len(a.replies) == 0 {
		return
	}
	a.begun.Store(true)
	a.to.Share(&a.change, func(err error) {
		a.kept.Store(err == nil && bytes.Equal(bytes.Join(a.change.Replies, nil), bytes.Join(a.replies, nil)))
		a.decided.Store(true)
		e.ClusterChanged()
	})
}

// A Scratch is an engine without keys or clients, on which a node tries changes of settings, users and libraries.
// It begins with the node's configured settings and only the default user. It belongs to one goroutine.
type Scratch struct {
	engine *Engine
	client *Client
}

// NewScratch makes a Scratch of a node that was built with the given families. Close it when done.
func (e *Engine) NewScratch(families []Family) (*Scratch, error) {
	params := e.Params.Scratch()
	params.Note("users", "")
	params.Note("aclfile", "") // which may have changed, or be broken
	scratch, err := New(Options{Config: e.config, Params: params, Families: families, Cluster: e.Cluster(), ClusterShards: 1})
	if err != nil {
		return nil, err
	}
	scratch.Accounts.file = e.Accounts.file
	client, err := scratch.NewClient()
	if err != nil {
		scratch.Close()
		return nil, err
	}
	return &Scratch{scratch, client}, nil
}

// Engine has the settings, users and libraries.
func (s *Scratch) Engine() *Engine { return s.engine }

var errSharesNothing = errors.New("the command changes no settings, users, libraries or indexes")

// RunChange runs the commands of a change, and gives the change their replies.
func (s *Scratch) RunChange(change *SharedChange) {
	account := &s.client.session.info.account
	own := account.Load()
	s.engine.tenants.triedShare.Store(&change.share)
	defer s.engine.tenants.triedShare.Store(nil)
	change.Replies = nil
	for i, args := range change.Commands {
		database := 0
		if i < len(change.Databases) {
			database = change.Databases[i]
		}
		if indexes.IsCommand(args[0]) || resp.WordIs(args[0], "FUNCTION") {
			account.Store(change.account)
		}
		change.Replies = append(change.Replies, s.run(database, args, change.FromPrimary))
		account.Store(own)
	}
}

// run runs a command that Shares, and returns its reply in RESP. The node's gate has passed the command.
func (s *Scratch) run(database int, args [][]byte, fromPrimary bool) []byte {
	e, session := s.engine, s.client.session
	e.tenants.triesCommand.Store(true)
	defer e.tenants.triesCommand.Store(false)
	var w resp.Writer
	c, err := e.Table.Resolve(args)
	switch {
	case err != nil:
	case flushedIndexes(c, database) != nil:
		if catalog := indexes.Of(e.Shards); catalog != nil {
			catalog.Remove(flushedIndexes(c, database))
		}
		w.OK()
	case c.Shares == nil:
		err = errSharesNothing
	case c.Session != nil:
		err = c.Session(&Context{Engine: e, Session: session, Args: args, Reply: &w, Command: c, InTransaction: true})
	default:
		client := shard.Client{Primary: fromPrimary, Session: session}
		e.Shards.NewExclusive().Run(true, func(call *shard.Call) { runOn(call, c, part{args: args}, database, &client, &w) })
	}
	if err != nil {
		w.Reset()
		w.Error(err)
	}
	return w.Buf
}

// Close gives the memory back.
func (s *Scratch) Close() {
	_ = s.client.Close() // it cannot fail
	s.engine.Close()
}

// In a cluster the handlers of FLUSHALL and FLUSHDB leave search indexes alone, since those belong to the topology. The node that
// takes a client's flush drops them afterwards, by a SharedChange with the same command. A flush in MULTI or a script keeps them.

// flushedIndexes returns the test for the indexes that a command drops, nil unless the command is a flush.
func flushedIndexes(c *Command, database int) func(indexes.Definition) bool {
	if c.fullName != "flushall" && c.fullName != "flushdb" {
		return nil
	}
	return func(d indexes.Definition) bool { return c.fullName == "flushall" || d.Database == database }
}

// dropsIndexes reports whether a command is a flush that has indexes to drop.
func dropsIndexes(e *Engine, c *Command, database int) bool {
	isFlushed := flushedIndexes(c, database)
	return isFlushed != nil && slices.ContainsFunc(indexes.All(e.Shards), isFlushed)
}

// dropIndexes follows a command that all groups have run without an error.
func (x *scatterGather) dropIndexes() error {
	if !dropsIndexes(x.engine, x.command, x.caller.Database) {
		return nil
	}
	done := make(chan error, 1)
	x.engine.cluster.Share(&SharedChange{Commands: [][][]byte{x.args}, Databases: []int{x.caller.Database}}, func(err error) { done <- err })
	if err := <-done; err != nil {
		return resp.Error("ERR the keys are deleted, and the search indexes may still be there: " + err.Error())
	}
	return nil
}
