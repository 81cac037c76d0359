package replicated

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"hyperkv/cluster/node"
	"hyperkv/engine"
	"hyperkv/engine/internal/indexes"
	"hyperkv/internal/effect"
	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
	"hyperkv/shard"
)

// An Intake writes what another server has, or has done, into the cluster:
//
//	its keys       intakeload.go ───┐
//	long values    intakelong.go ───┼─► a parcel per group ─► Deliver ─► the group's leader    receipt.go
//	its commands   intakestream.go ─┘
//
// After an error nobody knows what has arrived, and it is of no more use. It belongs to one goroutine.
type Intake struct {
	d        *Dataset
	right    topology.Intake
	layout   *shard.Layout
	deeds    uint64              // so far
	parcels  [][]byte            // effects by group
	level    int                 // the feature level that the parcels need
	shared   engine.SharedChange // the commands on libraries and indexes that have yet to be shared
	messages []published
	leftOut  []error
	scratch  *engine.Engine // for commands over several groups; nil before the first
	// takesLedger says that the keys come with their CRDT metadata: see inheritsAsSite.
	takesLedger bool
}

// AllSlots are those of a server that is no node of a cluster.
var AllSlots = []slot.Range{{Last: slot.Count - 1}}

const (
	// A deed is sent again after deedRetry, and the log is told so every deedComplaint.
	deedRetry     = 20 * time.Millisecond
	deedComplaint = 10 * time.Second
	// intakeRetry is after how long the topology is asked again.
	intakeRetry = 100 * time.Millisecond
)

// BeginIntake takes slots for this node, in the place of its last Intake, and empties them. They stay the node's
// until EndIntake, also after an error.
func (d *Dataset) BeginIntake(ctx context.Context, slots []slot.Range) (*Intake, error) {
	d.takesIn.Store(true)
	in, err := d.beginIntake(ctx, slots, false)
	d.tookIn.CompareAndSwap(false, in != nil)
	return in, err
}

func (d *Dataset) beginIntake(ctx context.Context, slots []slot.Range, asHeir bool) (*Intake, error) {
	id := d.node.ID()
	err := d.Change(ctx, func(t *topology.Topology) error {
		if asHeir != (t.Heir != "") {
			return cmp.Or(t.Inheriting(), errInherited)
		}
		if d.tookIn.Load() && t.Intakes[id].Epoch == 0 { // while this node was out of reach
			return topology.ErrSlotsTaken
		}
		return t.BeginIntake(id, slots, d.Status().Health)
	})
	if err != nil {
		return nil, err
	}
	in := &Intake{d: d, right: d.topology.Load().Intakes[id], layout: d.engine.Shards.Router.Layout(), parcels: make([][]byte, d.topology.Load().Meta())}
	if in.right.Whole() {
		in.addFunctionCommand([]byte("FLUSH"))
	}
	return in, in.Apply(ctx, flushAll)
}

// EndIntake lets keys expire again, and slots move. If the cluster cannot agree on that now, it does later.
func (d *Dataset) EndIntake() {
	d.takesIn.Store(false)
	d.tookIn.Store(false)
	d.giveUpIntake()
}

func (d *Dataset) giveUpIntake() {
	if t := d.topology.Load(); t == nil || t.Heir != "" || t.Intakes[d.node.ID()].Epoch == 0 || d.takesIn.Load() {
		return
	}
	err := d.Change(d.ctx, func(t *topology.Topology) error {
		if !d.takesIn.Load() {
			t.EndIntake(d.node.ID())
		}
		return nil
	})
	if err == nil {
		d.log.Info("this node takes in no more data of another server")
	}
}

// tendIntake also ends one that the node had before it was started, and those of lost nodes.
func (d *Dataset) tendIntake() {
	for node.Tick(d.ctx, time.Second, nil) {
		d.giveUpIntake()
		d.endIntakesOf(func(r topology.Report) bool { return r.Lost })
	}
}

// EndUnreachableIntakes is REPLICAOF NO ONE for the nodes that cannot be told so.
func (d *Dataset) EndUnreachableIntakes() {
	d.endIntakesOf(func(r topology.Report) bool { return !r.Reachable })
}

func (d *Dataset) endIntakesOf(isGone func(topology.Report) bool) {
	if t := d.topology.Load(); t == nil || !t.TakesIn() {
		return
	}
	end := func(t *topology.Topology) bool {
		s := d.Status()
		return s.ReachesMajority() && t.EndIntakesOf(func(id string) bool { return isGone(s.Reports[id]) })
	}
	ended := end(d.topology.Load().Next())
	if ended && d.Change(d.ctx, func(t *topology.Topology) error { ended = end(t); return nil }) == nil && ended {
		d.log.Warn("a node that followed another server is out of reach: its import is ended, and keys expire and are evicted again")
	}
}

// holdExpiry keeps keys in place while a primary may still prolong them. It is called with each topology.
func (d *Dataset) holdExpiry(old, t *topology.Topology) {
	if t.TakesIn() {
		d.engine.Shards.ExpiryHeld.Add(1)
	}
	if old != nil && old.TakesIn() {
		d.engine.Shards.ExpiryHeld.Add(-1)
	}
}

// Close lets go of its memory.
func (in *Intake) Close() {
	if in.scratch != nil {
		in.scratch.Close()
	}
}

// LeftOut says what could not be done since it was called last.
func (in *Intake) LeftOut() (all []error) {
	all, in.leftOut = in.leftOut, nil
	return all
}

func (in *Intake) groupOf(key []byte) int { return in.layout.GroupOf(slot.Of(key)) }

func (in *Intake) add(group, database int, args ...[]byte) {
	in.parcels[group] = effect.Append(in.parcels[group], database, args...)
}

// noteLevel notes the feature level that a command needs. The level is raised before the next parcels are sent.
func (in *Intake) noteLevel(c *engine.Command, args [][]byte) {
	in.level = max(in.level, in.d.engine.LevelOf(c, args))
}

// raiseLevel waits for a meta group without a leader, as insist does for other groups. It fails if nodes have to be upgraded.
func (in *Intake) raiseLevel(ctx context.Context) error {
	for {
		err := in.d.engine.RaiseLevel(ctx, in.level)
		if err == nil || in.d.Status().CheckRaise(in.level) != nil || !node.Pause(ctx, intakeRetry, nil) {
			return err
		}
	}
}

// Deliver returns when all that the Intake was given is committed. It waits for groups that have no leader.
func (in *Intake) Deliver(ctx context.Context) error {
	answers, err := in.send(ctx, deedWrite)
	for _, answer := range answers {
		var failures []string
		_ = json.Unmarshal(answer, &failures) // a group without a parcel has not answered
		for _, why := range failures {
			in.leftOut = append(in.leftOut, errors.New(why))
		}
	}
	if err != nil {
		return err
	}
	in.publish()
	return in.share(ctx)
}

// addFunctionCommand keeps FUNCTION with these arguments for Deliver.
func (in *Intake) addFunctionCommand(args ...[]byte) {
	in.addShared(0, slices.Concat([][]byte{[]byte("FUNCTION")}, args))
}

// addIndexCommand keeps a command on the definitions of search indexes for Deliver.
func (in *Intake) addIndexCommand(database int, args [][]byte) {
	args = indexes.Repeatable(args)
	if c, err := in.d.engine.Table.Resolve(args); err == nil {
		in.noteLevel(c, args)
	}
	in.addShared(database, args)
}

func (in *Intake) addShared(database int, args [][]byte) {
	var command [][]byte
	for _, arg := range args {
		command = append(command, slices.Clone(arg))
	}
	in.shared.Commands, in.shared.Databases = append(in.shared.Commands, command), append(in.shared.Databases, database)
}

// sharedCommandsMax bounds one change of an Intake, which has to be done in the time of one change of the topology. An index may
// bring thousands of groups of synonyms.
const sharedCommandsMax = 500

// share insists, as these commands can be repeated.
func (in *Intake) share(ctx context.Context) error {
	for len(in.shared.Commands) > 0 {
		n := min(len(in.shared.Commands), sharedCommandsMax)
		change := &engine.SharedChange{Commands: in.shared.Commands[:n], Databases: in.shared.Databases[:n], FromPrimary: true}
		if in.d.shareAndWait(ctx, change) != nil {
			if !node.Pause(ctx, intakeRetry, nil) {
				return ctx.Err()
			}
			continue
		}
		for i, reply := range change.Replies {
			switch args, why := change.Commands[i], bytes.TrimSpace(reply[1:]); {
			case reply[0] != '-':
			case indexes.IsCommand(args[0]) && !indexes.IsDrop(args[0]): // the cluster has all keys
				in.d.log.Warn("a change of a search index is left out", "command", indexes.Describe(args), "database", change.Databases[i], "err", string(why))
			default:
				in.leftOut = append(in.leftOut, fmt.Errorf("%.64q: %s", args[:min(2, len(args))], why))
			}
		}
		in.shared.Commands, in.shared.Databases = in.shared.Commands[n:], in.shared.Databases[n:]
	}
	in.shared = engine.SharedChange{}
	return nil
}

// send has a deed done with each parcel, and returns the answers by group.
func (in *Intake) send(ctx context.Context, kind byte) ([][]byte, error) {
	if err := in.raiseLevel(ctx); err != nil {
		return nil, fmt.Errorf("the data uses a newer feature: %w", err)
	}
	in.deeds++
	answers, errs := make([][]byte, len(in.parcels)), make([]error, len(in.parcels))
	var all sync.WaitGroup
	for group, parcel := range in.parcels {
		if len(parcel) > 0 {
			message := slices.Concat([]byte{kind, byte(group)}, receipt{in.right.Epoch, in.deeds}.bytes(), parcel)
			all.Go(func() { answers[group], errs[group] = in.insist(ctx, group, message) })
		}
	}
	clear(in.parcels)
	all.Wait()
	return answers, cmp.Or(errs...)
}

func (in *Intake) insist(ctx context.Context, group int, message []byte) (answer []byte, err error) {
	n, complained := in.d.node, time.Now()
	for ok := true; ok; ok = node.Pause(ctx, deedRetry, nil) {
		if n.Topology().Intakes[n.ID()].Epoch != in.right.Epoch {
			return nil, topology.ErrSlotsTaken
		}
		err = node.ErrNoLeader
		if leader, _ := n.Leader(group); leader != nil {
			if answer, err = n.Call(ctx, leader.ID, "intake", message); err == nil {
				return answer, nil
			}
		}
		if time.Since(complained) > deedComplaint {
			complained = time.Now()
			in.d.log.Warn("the data of another server waits for a group", "group", group, "err", err)
		}
	}
	return nil, fmt.Errorf("group %d has not confirmed its part: %w", group, err)
}
