package engine

import (
	"slices"
	"sync/atomic"
	"time"

	"hyperkv/internal/slot"
)

// A clusterSession is the state and the behaviour of a session on a node of a cluster. A command meets it in four steps:
//
//	checkLogin, admit   before it runs: run here, redirect, forward or wait      cluster_login.go, cluster_admission.go
//	startForward        when its burst has run: send what belongs elsewhere      cluster_forward.go
//	holdBack            when its reply leaves: wait for a majority               cluster_replies.go
//
// Session.cluster is nil on a single server. The methods in this file accept that, and are all that the rest of the engine
// calls, so the rest does not ask whether it runs in a cluster. The methods in other files need a cluster.
//
// Owned by the session's loop. A transaction of the session may use the fields before tenures.
type clusterSession struct {
	session *Session
	engine  *Engine

	Reading
	// clusterAware reports whether the client follows MOVED, so that nothing is forwarded for it.
	clusterAware bool
	proxy        proxyState
	login        provisionalLogin
	watch        clusterWatch
	// scriptSlot is the slot of the first key that the script at hand has used without naming any, or noSlot.
	scriptSlot int
	current    *Tenure      // of the script or EXEC under way; nil if it has no keys
	ahead      *aheadChange // of the command under way, if that runs ahead of the cluster

	tenures []*Tenure // by group: the last tenure that the session has entered
	entered groupSet  // the groups whose tenure the session has not left yet
	sharing Guarantor // commits the command under way, if that changes settings, users or libraries
	scripts Guarantor // likewise, if the command loads or flushes scripts
	held    heldReplies
	// sharedWait says whether the session waits for a command that it has handed to the cluster. Safe for concurrent use.
	sharedWait atomic.Int32

	forward *forwardBatch // that is being filled or is under way
	barred  groupSet      // the groups whose commands must not run here, since earlier ones were forwarded

	resumed *resumption // of the next command, if that is a blocked command between two waits

	lastScan scanPosition

	// mappedSlots are the slots of the session's shard channels for which CLUSTER SLOTS has listed this node.
	mappedSlots map[int]struct{}

	sentinel sentinelClient

	listed bool // in Loop.awaitingCluster
	// stalledSince and stalledAt are when the session has first and last waited for this node to serve, as quietMillis counts.
	stalledSince, stalledAt int64

	countsAsForwarded bool // guarded by registry.mu
}

// proxyState is that of a connection on which another node forwards the commands of its clients.
type proxyState struct {
	on    bool
	group int // in which commands over the keyspace run
	// resumes reports whether the other node takes blocked commands back; see cluster_resume.go.
	resumes bool
	// pageHandovers is what CLUSTER PROXY PAGE has said since the group was chosen, nil for nothing; see cluster_scatter.go.
	pageHandovers *uint64
}

// clusterWatch is where the keys are that a session watches: here, at another node, or neither.
type clusterWatch struct {
	slot   int
	tenure *Tenure
	pin    Pin
}

func (w *clusterWatch) any() bool { return w.tenure != nil || w.pin != nil }

func (w *clusterWatch) drop() {
	if w.pin != nil {
		w.pin.Release()
	}
	*w = clusterWatch{}
}

type groupSet uint64

const allGroups = ^groupSet(0)

func (s groupSet) has(group int) bool { return s>>group&1 != 0 }

// newClusterSession returns nil on a single server.
func newClusterSession(s *Session) *clusterSession {
	e := s.engine
	if e.cluster == nil {
		return nil
	}
	return &clusterSession{
		session: s, engine: e, Reading: e.defaultReading(), scriptSlot: noSlot, tenures: make([]*Tenure, len(e.Shards.Shards)),
		sentinel: e.cluster.sentinel.newClient(),
	}
}

// shardFor is the admission of the fast path. It returns the shard of a single-key command, unless the command needs admit.
func (cs *clusterSession) shardFor(e *Engine, c *Command, key []byte, hash uint64) (index int, ok bool) {
	if cs == nil {
		return e.Shards.Router.IndexOf(key, hash), true
	}
	at := slot.Of(key)
	t := cs.enter(e.Shards.Router.Layout().GroupOf(at), at, c.Flags)
	if t == nil || c.Is(Write) && t.lacksReplicas() {
		return 0, false
	}
	return int(t.layout.Slots[at]), true
}

// checkLogin decides about a command before the gate does, if the session's login is provisional.
func (cs *clusterSession) checkLogin(c *Command, args [][]byte) outcome {
	if !cs.hasProvisionalLogin() {
		return commandProceeds
	}
	return cs.checkProvisionalLogin(c, args)
}

// admit decides where a command runs that has passed the gate.
func (cs *clusterSession) admit(c *Command, args [][]byte) outcome {
	if cs == nil {
		return commandProceeds
	}
	return cs.admitCommand(c, args)
}

// admitsNextScript reports whether a script may run in the tenure of the script before it.
func (cs *clusterSession) admitsNextScript(c *Command, args [][]byte) bool {
	if cs == nil {
		return true
	}
	at, err := cs.engine.slotOf(c, args)
	return err == nil && at != noSlot && cs.mayUse(cs.current, at, c.Flags)
}

// startForward sends the commands of the burst that other nodes have to run.
func (cs *clusterSession) startForward() {
	if cs != nil && cs.forward != nil && !cs.forward.started {
		cs.forward.start()
	}
}

// holdBack keeps replies that must not leave before a majority has what they show, and reports whether it has kept them.
func (cs *clusterSession) holdBack(p []byte) bool { return cs != nil && cs.holdBackReplies(p) }

// leaveIfDone leaves the session's tenures between two bursts, unless work is still under way on this node.
func (cs *clusterSession) leaveIfDone() {
	if cs != nil && !cs.session.pipeline.awaitsLocalWork() {
		cs.leaveTenures()
	}
}

// abandonBlocked leaves the session's tenures after its blocked command was withdrawn.
func (cs *clusterSession) abandonBlocked() {
	if cs != nil {
		cs.leaveTenures()
	}
}

// holdsReplies reports whether replies wait for a majority.
func (cs *clusterSession) holdsReplies() bool { return cs != nil && cs.held.any() }

// heldBytes is the size of those replies.
func (cs *clusterSession) heldBytes() int {
	if cs == nil {
		return 0
	}
	return len(cs.held.bytes)
}

// closeBehindHeld closes the connection once the held replies have left. It reports false if none are held.
func (cs *clusterSession) closeBehindHeld() bool {
	if !cs.holdsReplies() {
		return false
	}
	cs.held.closes = true
	return true
}

// forwardedCommands is how many commands of the session are for other nodes at present.
func (cs *clusterSession) forwardedCommands() int {
	if cs == nil || cs.forward == nil {
		return 0
	}
	return len(cs.forward.job.Errands)
}

// blocksElsewhere reports whether a forwarded command may be waiting for other clients at its leader.
func (cs *clusterSession) blocksElsewhere() bool {
	return cs != nil && cs.forward != nil && cs.forward.started && cs.forward.blocks
}

// cancelBlockedForward gives up such a command.
func (cs *clusterSession) cancelBlockedForward() {
	if cs.blocksElsewhere() {
		cs.forward.cancel()
	}
}

// interruptBlockedForward withdraws such a command from its leader, and has it answered with err.
func (cs *clusterSession) interruptBlockedForward(err error) {
	if cs.blocksElsewhere() {
		cs.forward.resumption.interrupt(err)
	}
}

// resumes reports whether the command at hand is a blocked command that goes on.
func (cs *clusterSession) resumes(c *Command) bool {
	return cs != nil && cs.resumed != nil && c.Is(Blocking)
}

// betweenWaits reports whether the next command has waited on this node, and has not been admitted again.
func (cs *clusterSession) betweenWaits() bool {
	return cs != nil && cs.resumed != nil && cs.resumed.order != 0
}

// forgetResumed is called when such a command is admitted, answered or given up.
func (cs *clusterSession) forgetResumed() {
	if cs == nil || cs.resumed == nil {
		return
	}
	r := cs.resumed
	if cs.resumed = nil; r.timer != nil {
		r.timer.Stop()
	}
	if cs.forward == nil || cs.forward.resumption != r {
		r.show(false)
	}
}

// endWithdrawnWait is called when the session's input has ended. If that is how another node withdraws a blocked command,
// endWithdrawnWait has the command answered as after a timeout, and reports true.
func (cs *clusterSession) endWithdrawnWait() bool {
	switch {
	case cs == nil || !cs.proxy.resumes:
		return false
	case cs.session.blocked.waitsForOthers():
		cs.session.blocked.unblock(nil)
	case cs.betweenWaits():
		cs.resumed.interrupt(nil)
	default:
		return false
	}
	return true
}

// currentTenure is that of the script or EXEC under way, nil if there is none.
func (cs *clusterSession) currentTenure() *Tenure {
	if cs == nil {
		return nil
	}
	return cs.current
}

// forgetScriptSlot is called when the command at hand is done.
func (cs *clusterSession) forgetScriptSlot() {
	if cs != nil {
		cs.scriptSlot = noSlot
	}
}

// dropWatch forgets where the watched keys are.
func (cs *clusterSession) dropWatch() {
	if cs != nil {
		cs.watch.drop()
	}
}

// readFromFollowers is the cluster's part of READONLY and READWRITE.
func (cs *clusterSession) readFromFollowers(on bool) {
	if cs != nil {
		cs.Followers = on
	}
}

// reset is the cluster's part of RESET.
func (cs *clusterSession) reset() {
	if cs != nil {
		cs.Reading = cs.engine.defaultReading()
	}
}

// isListed reports whether the session's loop will look at it when the cluster changes.
func (cs *clusterSession) isListed() bool { return cs != nil && cs.listed }

func (cs *clusterSession) hasProvisionalLogin() bool { return cs != nil && cs.login.user != nil }

// noteLogin is called when the session has become a user: by name, or as a new connection does.
func (cs *clusterSession) noteLogin(byName bool) {
	if cs != nil {
		cs.login = cs.loginNow(byName)
	}
}

// confirmLogin makes the login final, for a client that the node need not check: one inside the process, or one that another
// node vouches for.
func (cs *clusterSession) confirmLogin() {
	if cs != nil {
		cs.login = provisionalLogin{}
	}
}

// Proxied reports whether the session acts for clients of another node.
func (s *Session) Proxied() bool { return s.cluster != nil && s.cluster.proxy.on }

// countedElsewhere reports whether a command that the session has run is only a part of forwarding, or has been counted by
// the node of the client; see stats_measure.go.
func (cs *clusterSession) countedElsewhere(c *Command) bool {
	return cs != nil && cs.proxy.on && (c.fullName == "multi" || c.fullName == "cluster|proxy" || cs.engine.scattered(c.id))
}

// sendsBack reports whether the session refuses forwarded commands, which their node then sends to another leader. No
// client sees these errors.
func (cs *clusterSession) sendsBack() bool { return cs != nil && cs.proxy.on && cs.barred == allGroups }

// awaitChange lists the session with its loop, which reviews the session as soon as the count of the cluster's changes
// differs from seen, and with each tick.
func (cs *clusterSession) awaitChange(seen uint64) {
	l := cs.session.loop
	if !cs.listed {
		cs.listed = true
		l.awaitingCluster = append(l.awaitingCluster, cs)
	}
	if !l.awaitsCluster.Load() {
		l.awaitsCluster.Store(true)
	}
	if cs.engine.cluster.changes.Load() != seen {
		l.wake()
	}
}

// reviewClusterWaits sends the held replies that may leave, and resumes the sessions that wait for the cluster.
func (l *Loop) reviewClusterWaits() {
	count := len(l.awaitingCluster)
	for i := range count { // behind which they may be listed again
		cs := l.awaitingCluster[i]
		s := cs.session
		if cs.listed = false; s.closed {
			continue
		}
		if cs.sendHeld(); s.suspended == waitCluster && !s.closed {
			s.resume()
		}
	}
	l.awaitingCluster = slices.Delete(l.awaitingCluster, 0, count)
}

// A ReadLevel says how current the data is that a client of a cluster reads.
type ReadLevel uint8

// The levels, in the order of ReadLevels.
const (
	ReadLinearizable ReadLevel = iota
	ReadQuorum
	ReadLeader
	ReadStale
)

// ReadLevels are their names, as read_level has them.
var ReadLevels = []string{"linearizable", "quorum", "leader", "stale"}

// Reading is how a client of a cluster wants to read.
type Reading struct {
	Level     ReadLevel
	Staleness time.Duration // of a follower at most; 0 for no limit
	Followers bool          // may answer whatever the level is (READONLY)
}

func (e *Engine) defaultReading() Reading {
	return Reading{Level: ReadLevel(e.Params.Int("read_level")), Staleness: e.Params.Duration("max_staleness")}
}

// Reading is how the client of a cluster reads, to be looked at or changed by a command; the Level only outside EXEC.
func (s *Session) Reading() *Reading { return &s.cluster.Reading }

// SpeakCluster notes that the client of a cluster finds the leaders itself.
func (s *Session) SpeakCluster() {
	if s.cluster.mayFollowSentinel() {
		s.engine.cluster.NoteClusterClient(s.cluster.host())
	}
	s.cluster.clusterAware = true
}
