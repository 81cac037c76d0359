package engine

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"hyperkv/resp"
)

// wait asks how many replicas have what the client wrote.
var wait = Command{
	Name: "WAIT", Group: "generic", Categories: "-transaction connection", Arity: 3, Start: startWait, Session: waitNow, countsCopies: true,
	Flags:   Blocking,
	Summary: "Waits until the client's writes have reached enough replicas, or for the given time.",
	Since:   "3.0.0", Complexity: "O(1)", Syntax: "numreplicas timeout",
	Tips: []string{"request_policy:all_shards", "response_policy:agg_min"},
}

// WAIT numreplicas timeout
//
// What the client wrote is taken to be all that was written so far.
func startWait(s *Session, c *Command, args [][]byte) bool {
	if s.engine.followsPrimary() {
		s.loop.runHere(s, c, args) // which says so
		return true
	}
	wanted, ok := resp.ParseInt(args[1])
	if !ok {
		s.Refuse(c, resp.ErrNotInteger)
		return true
	}
	timeout, err := s.engine.ParseTimeout(args[2])
	if err != nil {
		s.Refuse(c, err)
		return true
	}
	answer := func(w *resp.Writer, n counts) { w.Int(int64(n.replicas)) }
	if s.cluster != nil {
		s.cluster.awaitCopies(c, timeout, false, min(wanted, math.MaxInt32)+1, answer)
		return true
	}
	r := s.engine.Replication()
	position := int64(0)
	if r != nil {
		position = r.Changed()
	}
	awaitReplicas(s, c, timeout, func() (n counts, enough bool) {
		if r != nil {
			n.replicas, _ = r.Reached(position)
		}
		return n, int64(n.replicas) >= wanted
	}, answer)
	return true
}

// counts are who has what somebody waits for: the local log, and so many replicas.
type counts struct {
	local    bool
	replicas int
}

// awaitReplicas answers once measure says that it is enough, and when time is up. It is measured
// again whenever a replica has said how far it has come, and whenever look is called, by
// any goroutine; look is nil if it was enough at once.
func awaitReplicas(s *Session, c *Command, timeout time.Duration, measure func() (n counts, enough bool), answer func(w *resp.Writer, n counts)) (look func()) {
	if n, enough := measure(); enough {
		s.Later(c)(func(w *resp.Writer) error { answer(w, n); return nil })
		return nil
	}
	if s.socket != nil {
		s.socket.NoteReplicaWait()
	}
	// found is what was enough: who had it may be gone when the loop comes to the answer.
	var found atomic.Pointer[counts]
	forget := func() {}
	wake := s.Block(timeout, func(w *resp.Writer) {
		n := found.Load()
		if n == nil {
			now, _ := measure()
			n = &now
		}
		answer(w, *n)
	}, func() { forget() })
	look = func() {
		if n, enough := measure(); enough && found.CompareAndSwap(nil, &n) {
			wake()
		}
	}
	if r := s.engine.Replication(); r != nil {
		forget = r.Await(look)
	}
	return look
}

const errWaitOnReplica = resp.Error("ERR WAIT cannot be used with replica instances. Please also note that since Redis 4.0 if a replica is configured to be writable (which is not the default) writes to replicas are just local and are not propagated.")

// waitNow is WAIT where it must not block, as inside EXEC.
func waitNow(c *Context) error {
	if c.Engine.cluster != nil {
		return c.Reply.Int(c.Engine.certainCopies(false) - 1)
	}
	r := c.Engine.Replication()
	if r == nil {
		return c.Reply.Int(0)
	}
	if r.State().Replica {
		return errWaitOnReplica
	}
	applied, _ := r.Reached(r.Changed())
	return c.Reply.Int(int64(applied))
}

// waitAOF asks whether what the client wrote survives a loss of power.
var waitAOF = Command{
	Name: "WAITAOF", Group: "generic", Categories: "-transaction connection", Arity: 4, Start: startWaitAOF, Session: waitAOFNow, countsCopies: true,
	Flags:   Blocking,
	Summary: "Blocks until the client's writes are fsynced to the local AOF and on enough replicas, or until a timeout.",
	Since:   "7.2.0", Complexity: "O(1)", Syntax: "numlocal:integer numreplicas:integer timeout:integer",
	Tips: []string{"request_policy:all_shards", "response_policy:agg_min"},
}

const (
	errNumLocal         resp.Error = "ERR value is out of range, must be between 0 and 1"
	errWaitAOFOff       resp.Error = "ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled."
	errWaitAOFOnReplica resp.Error = "ERR WAITAOF cannot be used with replica instances. Please also note that writes to replicas are just local and are not propagated."
)

type waitAOFWords struct {
	local, replicas int64
	timeout         time.Duration
}

func parseWaitAOF(e *Engine, args [][]byte) (w waitAOFWords, err error) {
	var ok bool
	if w.local, ok = resp.ParseInt(args[1]); !ok || w.local < 0 || w.local > 1 {
		return w, errNumLocal
	}
	if w.replicas, ok = resp.ParseInt(args[2]); !ok || w.replicas < 0 {
		return w, resp.ErrNotPositive
	}
	if w.timeout, err = e.ParseTimeout(args[3]); err != nil {
		return w, err
	}
	if e.followsPrimary() {
		return w, errWaitAOFOnReplica
	}
	if state, _ := e.DurabilityState(); w.local > 0 && !state.Log {
		return w, errWaitAOFOff
	}
	return w, nil
}

// WAITAOF numlocal numreplicas timeout
//
// What the client wrote is taken to be all that was written so far. The log is synced for
// the sake of the answer, and replicas are asked what they have synced.
func startWaitAOF(s *Session, c *Command, args [][]byte) bool {
	e := s.engine
	words, err := parseWaitAOF(e, args)
	if err != nil {
		s.Refuse(c, err)
		return true
	}
	if s.cluster != nil {
		s.cluster.awaitCopies(c, words.timeout, true, min(words.replicas, math.MaxInt32)+1, answerWaitAOF)
		return true
	}
	d, r := e.Durability(), e.Replication()
	position := int64(0)
	if r != nil {
		position = r.Changed()
	}
	var synced, gone atomic.Bool // the log, behind what was written before the command
	synced.Store(d != nil && d.Synced())
	look := awaitReplicas(s, c, words.timeout, func() (n counts, enough bool) {
		n.local = synced.Load()
		if r != nil {
			_, n.replicas = r.Reached(position)
		}
		return n, gone.Load() || (n.local || words.local == 0) && int64(n.replicas) >= words.replicas
	}, func(w *resp.Writer, n counts) {
		if gone.Load() {
			w.Error(errWaitAOFOff)
			return
		}
		answerWaitAOF(w, n)
	})
	if look == nil || d == nil || synced.Load() {
		return true
	}
	go func() {
		err := d.Sync()
		synced.Store(err == nil)
		gone.Store(err != nil && words.local > 0 && !d.State().Log) // it was switched off
		look()
	}()
	return true
}

// waitAOFNow is WAITAOF where it must not block, as inside EXEC.
func waitAOFNow(c *Context) error {
	if _, err := parseWaitAOF(c.Engine, c.Args); err != nil {
		return err
	}
	var n counts
	if r := c.Engine.Replication(); r != nil {
		_, n.replicas = r.Reached(r.Changed())
	}
	d := c.Engine.Durability()
	n.local = d != nil && d.Synced()
	answerWaitAOF(c.Reply, n)
	return nil
}

func answerWaitAOF(w *resp.Writer, n counts) {
	w.Array(2)
	if n.local {
		w.Int(1)
	} else {
		w.Int(0)
	}
	w.Int(int64(n.replicas))
}

// awaitCopies is WAIT in a cluster, or with synced WAITAOF: it waits for so many copies of all that was written so far. One of
// them counts as the local one. Admission has waited until the session's writes were committed.
func (cs *clusterSession) awaitCopies(c *Command, timeout time.Duration, synced bool, wanted int64, answer func(*resp.Writer, counts)) {
	s := cs.session
	var copies atomic.Int64
	copies.Store(cs.engine.certainCopies(synced))
	reply := func(w *resp.Writer) { answer(w, countsOf(copies.Load())) }
	if copies.Load() >= wanted {
		s.Later(c)(func(w *resp.Writer) error { reply(w); return nil })
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	wake := s.Block(timeout, reply, cancel)
	go cs.engine.cluster.Replicated(ctx, synced, func(found int) {
		if copies.Store(max(copies.Load(), int64(found))); copies.Load() >= wanted {
			wake()
		}
	})
}

// copiesAtEpoch says that every group has had so many voters under the topology of an epoch. Immutable once published.
type copiesAtEpoch struct {
	epoch  uint64
	voters int
}

// certainCopies is how many there are of whatever was acknowledged: a majority of the voters. A group may have fewer voters
// than it is to have, as in a cluster that began with one node. Once it has all of them, only a new topology takes any away.
func (e *Engine) certainCopies(synced bool) int64 {
	if synced { // each node syncs as its own settings say
		return 0
	}
	if known := e.cluster.allCopies.Load(); known != nil && known.epoch == e.cluster.TopologyEpoch() {
		return int64(known.voters/2 + 1)
	}
	s := e.cluster.Status()
	voters := s.ReadyCopies()
	if t := s.Topology; t != nil && voters >= t.Copies() {
		voters = t.Copies()
		e.cluster.allCopies.Store(&copiesAtEpoch{t.Epoch, voters})
	}
	return int64(voters/2 + 1)
}

func countsOf(copies int64) counts { return counts{local: copies > 0, replicas: int(max(copies-1, 0))} }
