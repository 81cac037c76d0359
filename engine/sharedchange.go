package engine

import (
	"bytes"
	"errors"
	"sync/atomic"

	"hyperkv/engine/internal/tenantshare"
	"hyperkv/engine/internal/users"
	"hyperkv/internal/clock"
	"hyperkv/resp"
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
	// Level is the feature level that the commands need, unless they fail.
	Level int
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
	change, began := &SharedChange{Commands: [][][]byte{cloneArgs(args)}, Level: cs.engine.LevelOf(c, args)}, clock.TakeStamp()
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
	a.change.Level = max(a.change.Level, cs.engine.LevelOf(c, args))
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
