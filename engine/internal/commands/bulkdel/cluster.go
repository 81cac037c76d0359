package bulkdel

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"

	"hyperkv/engine"
	"hyperkv/engine/internal/proxynote"
	"hyperkv/internal/clock"
	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
	"hyperkv/resp"
	"hyperkv/shard"
)

const (
	errElection  = resp.Error("a leader is being elected")
	errMigration = waitReason("slots are being moved")
)

// errCursorLost says that another node has answered a SCAN than the node that has made the cursor.
var errCursorLost = errors.New("the leader has changed")

// A clusterTarget forwards the commands of a job to the leaders, one shard group after the other. A leader answers
// UNLINK when a majority has the deletion. Two events could hide keys from the scan:
//
//   - A leader changes. A cursor is valid only on the node that has made it, so the group is scanned from its start.
//   - Slots move, perhaps from a shard ahead of the cursor to a shard behind it. The job then waits for the end of the
//     migration, and makes another pass over all shards.
type clusterTarget struct {
	job     *job
	cluster engine.Cluster
	caller  engine.Caller
	rules   topology.Rules
	leader  string // the ID of the node that has made the cursor

	// slots is the assignment of slots to shards when the pass began, and moved reports whether another was seen since.
	slots [][]slot.Range
	moved bool
}

func openCluster(j *job) (target, error) {
	cluster := j.engine.Cluster()
	t := cluster.Status().Topology
	if t == nil {
		return nil, resp.ErrClusterDown
	}
	caller := engine.Caller{User: j.userName, Database: j.database, Proto: 2, Level: engine.ReadLinearizable}
	return &clusterTarget{job: j, cluster: cluster, caller: caller, rules: t.Rules, slots: t.Slots}, nil
}

func (t *clusterTarget) shards() int { return t.rules.Shards }
func (t *clusterTarget) close()      {}

func (t *clusterTarget) group(cursor uint64) int {
	if t.rules.CrossSlot { // one group has all shards
		return 0
	}
	index, _ := shard.DecodeCursor(cursor)
	return index
}

func (t *clusterTarget) groupStart(cursor uint64) uint64 {
	return shard.EncodeCursor(t.group(cursor), 0)
}

func (t *clusterTarget) leaderOf(group int) (id string, err error) {
	leader, _, err := t.cluster.Leader(group)
	if leader == nil {
		return "", passingError{cmp.Or(err, error(errElection))}
	}
	return leader.ID, nil
}

// pace waits until the limits on commands per second admit a command. All UNLINKs of a slice count as one, as on a single server.
func (t *clusterTarget) pace(ctx context.Context) error {
	for j := t.job; !j.engine.ChargeJob(j.account, j.database); {
		if err := sleep(ctx, pollEvery); err != nil {
			return err
		}
	}
	return nil
}

// forward has the leaders run commands. Where a cluster allows SWAPDB, the leader checks for it: this node may lag, or have no replica.
func (t *clusterTarget) forward(ctx context.Context, commands *engine.Job) error {
	if t.rules.CrossSlot {
		pin := proxynote.Append(nil, proxynote.Pin, strconv.FormatInt(clock.Monotonic()-t.job.pinnedAt, 10))
		unpin := proxynote.Append(nil, proxynote.Unpin)
		for i := range commands.Errands {
			e := &commands.Errands[i]
			e.Request, e.Commands, e.Epilogue = slices.Concat(pin, e.Request), e.Commands+1, &engine.Epilogue{Request: unpin}
		}
	}
	return t.cluster.Proxy(ctx, commands)
}

func (t *clusterTarget) scan(ctx context.Context, cursor uint64, command [][]byte) (page resp.Value, err error) {
	if err := t.pace(ctx); err != nil {
		return page, err
	}
	group := t.group(cursor)
	if cursor == t.groupStart(cursor) {
		if t.leader, err = t.leaderOf(group); err != nil {
			return page, err
		}
	}
	request := resp.AppendCommandString(nil, "CLUSTER", "PROXY", "GROUP", strconv.Itoa(group))
	forwarded := engine.Job{Caller: t.caller, Errands: []engine.Errand{{
		Kind: engine.ErrandRead, Slot: -1, Group: group, Request: resp.AppendCommand(request, command...), Commands: 2,
	}}}
	if err := t.forward(ctx, &forwarded); err != nil {
		return page, passingError{err}
	}
	switch leader, err := t.leaderOf(group); {
	case err != nil:
		return page, err
	case leader != t.leader:
		return page, errCursorLost
	}
	if now := t.cluster.Status().Topology; now != nil {
		t.noteSlots(now)
	}
	if unpin := forwarded.Errands[0].Epilogue; unpin != nil {
		if reply, _, _ := resp.ReadValue(unpin.Reply); reply.Err() != nil {
			return reply, nil
		}
	}
	page, _, err = resp.ReadValue(forwarded.Errands[0].Reply)
	return page, err
}

// unlink sends one command for each slot, all in one pipeline.
func (t *clusterTarget) unlink(ctx context.Context, keys [][]byte, together bool) (deleted int64, err error) {
	if err := t.pace(ctx); err != nil {
		return 0, err
	}
	bySlot := map[int][][]byte{}
	for _, key := range keys {
		at := slot.Of(key)
		bySlot[at] = append(bySlot[at], key)
	}
	forwarded := engine.Job{Caller: t.caller}
	for at, keys := range bySlot {
		perCommand := 1
		if together {
			perCommand = len(keys)
		}
		for some := range slices.Chunk(keys, perCommand) {
			request := resp.AppendCommand(nil, unlinkCommand(some...)...)
			forwarded.Errands = append(forwarded.Errands, engine.Errand{Kind: engine.ErrandWrite, Slot: at, Request: request, Commands: 1})
		}
	}
	if undecided := t.forward(ctx, &forwarded); undecided != nil {
		err = passingError{undecided} // the next SCAN shows which keys are left
	}
	for _, errand := range forwarded.Errands {
		if errand.Reply != nil {
			reply, _, unreadable := resp.ReadValue(errand.Reply)
			deleted += reply.Int
			err = cmp.Or(err, unreadable, replyError(reply))
		}
	}
	return deleted, err
}

func (t *clusterTarget) noteSlots(now *topology.Topology) {
	t.moved = t.moved || !slices.EqualFunc(t.slots, now.Slots, slices.Equal)
}

func (t *clusterTarget) endPass(ctx context.Context) (again bool, err error) {
	newest, err := t.newestTopology(ctx)
	if err != nil {
		return false, passingError{err}
	}
	if newest.Move != nil || newest.Resharding != 0 {
		return false, errMigration
	}
	t.noteSlots(newest)
	again, t.rules, t.slots, t.moved = t.moved, newest.Rules, newest.Slots, false
	return again, nil
}

// newestTopology is a linearizable read, for this node may not have heard of a migration yet. A change that is refused
// alters nothing, and returns its refusal once the meta group has confirmed the topology that the change has seen.
func (t *clusterTarget) newestTopology(ctx context.Context) (newest *topology.Topology, err error) {
	onlyReads := errors.New("no change")
	err = t.cluster.Change(ctx, func(seen *topology.Topology) error {
		newest = seen
		return onlyReads
	})
	if errors.Is(err, onlyReads) {
		err = nil
	}
	return newest, err
}
