package engine

import (
	"slices"
	"time"
)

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

// A visit is a session's state in a cluster. Owned by its loop; a transaction of the session may use what comes
// before tenures.
type visit struct {
	Reading
	speaksCluster bool // so it is redirected, and nothing is handed on for it
	proxied       proxied
	login         provisionalLogin
	watch         clusterWatch
	scriptSlot    int     // to which the script at hand has come that names no keys, or noSlot
	current       *Tenure // of the script or EXEC under way; nil if it has no keys

	tenures []*Tenure // by group: the last that it has entered
	entered groupSet  // where it has not left yet
	sharing Guarantor // of a command under way that Shares
	held    heldReplies

	handover *handover // that gathers or is under way
	barred   groupSet  // whose commands must not run here, since earlier ones have not

	// mappedSlots are the slots of its shard channels for which CLUSTER SLOTS has listed this node.
	mappedSlots map[int]struct{}

	listed                  bool  // in Loop.waiting
	stalledSince, stalledAt int64 // when it has first and last waited for this node to serve, as quietMillis counts
}

// proxied is what a connection has that brings the commands of another node's clients.
type proxied struct {
	on    bool
	group int // for commands over the keyspace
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

func (s groupSet) has(group int) bool { return s>>group&1 != 0 }

func (e *Engine) newVisit() *visit {
	if e.cluster == nil {
		return nil
	}
	return &visit{Reading: e.defaultReading(), scriptSlot: noSlot, tenures: make([]*Tenure, len(e.Shards.Shards))}
}

func (e *Engine) defaultReading() Reading {
	return Reading{Level: ReadLevel(e.Params.Int("read_level")), Staleness: e.Params.Duration("max_staleness")}
}

// Reading is how the client of a cluster reads, to be looked at or changed by a command; the Level only outside EXEC.
func (s *Session) Reading() *Reading { return &s.visit.Reading }

// SpeakCluster notes that the client of a cluster finds the leaders itself.
func (s *Session) SpeakCluster() { s.visit.speaksCluster = true }

// ActFor lets the commands that follow be those of another node's client; anew forgets what was watched and turned
// away. False says that there is no such user.
func (s *Session) ActFor(c Caller, anew bool) bool {
	account := s.engine.Accounts.Find(c.User)
	if account == nil {
		return false
	}
	s.Login(account)
	s.Select(c.Database)
	s.SetProto(c.Proto)
	s.SetNoTouch(c.NoTouch)
	s.client.Forwards = true
	v := s.visit
	v.login = provisionalLogin{}
	if v.Reading, v.proxied.on = (Reading{Level: c.Level}), true; anew {
		s.discard()
		v.barred = 0
	}
	return true
}

// Proxied says that the session acts for clients of another node.
func (s *Session) Proxied() bool { return s.visit != nil && s.visit.proxied.on }

// Confine says in which group the commands over the keyspace run that such a session sends.
func (s *Session) Confine(group int) { s.visit.proxied.group = group }

// awaitCluster has review called when the cluster has changed since it had so many changes, and with each tick.
func (s *Session) awaitCluster(seen uint64) {
	l := s.loop
	if !s.visit.listed {
		s.visit.listed = true
		l.waiting = append(l.waiting, s)
	}
	if !l.awaitsCluster.Load() {
		l.awaitsCluster.Store(true)
	}
	if s.engine.cluster.changes.Load() != seen {
		l.wake()
	}
}

// reviewWaiting goes on with the sessions that wait for the cluster, as far as they can.
func (l *Loop) reviewWaiting() {
	count := len(l.waiting)
	for i := range count { // behind which they may enlist again
		s := l.waiting[i]
		if s.visit.listed = false; s.closed {
			continue
		}
		if s.sendHeld(); s.hold == holdCluster && !s.closed {
			s.release()
		}
	}
	l.waiting = slices.Delete(l.waiting, 0, count)
}
