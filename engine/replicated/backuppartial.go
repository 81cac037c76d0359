package replicated

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"hyperkv/cluster/group"
	"hyperkv/cluster/node"
	"hyperkv/internal/accounts"
	"hyperkv/internal/rdb"
	"hyperkv/internal/topology"
)

// A partial backup takes the groups that have a leader as any backup does. For each other group:
//
//  1. Before the barriers, the backup asks each node in reach where its log of the group ends.
//  2. The node with the newest log replays that log, and answers a summary. If it fails, the next newest is asked.
//  3. The summaries decide which slots are taken from which copy, and the gaps go into the head of the file.
//  4. After the leaders' blocks, each chosen node replays its log again, and sends the keys of those slots.
//
// The log is replayed because the node's own shards lack the entries that the node does not know to be committed. These
// are the last acknowledged writes or, if the node was restarted without a majority, all writes since its snapshot. With a
// storage backend a group may be far larger than memory, and such a group is sent from the node's own shards.

const (
	// logEndPatience is how long a node may take for step 1.
	logEndPatience = 5 * time.Second
	// keepaliveEvery is how often the receiver gets a piece without keys while a log is replayed.
	keepaliveEvery = 5 * time.Second
)

// A salvageRequest is the question of step 2, and with a backup and slots that of step 4.
type salvageRequest struct {
	Group  int     `json:"group"`
	For    string  `json:"for,omitempty"`
	Number uint64  `json:"number,string,omitempty"`
	Slots  slotSet `json:"slots,omitempty"`
}

// A logEnd is the last entry of a replica's log. Its Index is 0 for a node without a replica.
type logEnd struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// A remoteSalvage is a salvagePlan with the node that has the copy of each group.
type remoteSalvage struct {
	salvagePlan
	nodes map[int]string
}

// planSalvage takes steps 1 to 3.
func (b *backup) planSalvage(ctx context.Context, t *topology.Topology, leaderless []int) remoteSalvage {
	if !slices.ContainsFunc(leaderless, func(number int) bool { return len(t.SlotsOf(number)) > 0 }) {
		return remoteSalvage{}
	}
	ends := b.logEnds(ctx, t, leaderless)
	nodes, summaries := map[int]string{}, map[int]*copySummary{}
	for _, number := range leaderless {
		summaries[number] = nil
		newestFirst := slices.SortedFunc(maps.Keys(ends), func(x, y string) int {
			return cmp.Or(cmp.Compare(ends[y][number].Term, ends[x][number].Term), cmp.Compare(ends[y][number].Index, ends[x][number].Index))
		})
		for _, id := range newestFirst {
			if ends[id][number].Index == 0 {
				break
			}
			summary, err := node.Ask[copySummary](ctx, b.node, id, "salvage summary", salvageRequest{Group: number})
			if err == nil {
				nodes[number], summaries[number] = id, &summary
				break
			}
			b.log.Warn("a partial backup cannot read a replica", "group", number, "of", topology.Name(id), "err", err)
		}
	}
	return remoteSalvage{planOf(t, summaries), nodes}
}

// logEnds returns where the logs of some groups end, by node and group.
func (b *backup) logEnds(ctx context.Context, t *topology.Topology, groups []int) map[string]map[int]logEnd {
	ctx, cancel := context.WithTimeout(ctx, logEndPatience)
	defer cancel()
	status, answers := b.node.Status(), make([]map[int]logEnd, len(t.Nodes))
	var asking sync.WaitGroup
	for i, n := range t.Nodes {
		if n.ID != b.node.ID() && !status.Reports[n.ID].Reachable {
			continue
		}
		asking.Go(func() {
			var err error
			if answers[i], err = node.Ask[map[int]logEnd](ctx, b.node, n.ID, "salvage logs", groups); err != nil {
				b.log.Warn("a partial backup leaves out the replicas of a node", "of", topology.Name(n.ID), "err", err)
			}
		})
	}
	asking.Wait()
	ends := map[string]map[int]logEnd{}
	for i, n := range t.Nodes {
		ends[n.ID] = answers[i]
	}
	return ends
}

// salvage takes step 4.
func (b *backup) salvage(s remoteSalvage) error {
	ctx, cancel := context.WithCancel(b.attempt)
	var keepalive sync.WaitGroup
	defer keepalive.Wait()
	defer cancel()
	keepalive.Go(func() {
		for node.Pause(ctx, keepaliveEvery, nil) && b.write(rdb.AuxField("hyperkv-keepalive", "")) == nil {
		}
	})
	for _, number := range slices.Sorted(maps.Keys(s.slots)) {
		request := salvageRequest{Group: number, For: b.node.ID(), Number: b.number, Slots: s.slots[number]}
		if _, err := node.Ask[struct{}](ctx, b.node, s.nodes[number], "salvage keys", request); err != nil {
			return fmt.Errorf("the replica of group %d on node %s: %w", number, topology.Name(s.nodes[number]), err)
		}
	}
	return nil
}

// answerPartialBackups registers the messages that only a partial backup sends.
func (d *Dataset) answerPartialBackups() {
	reader := &replicaReader{Dataset: d, busy: make(chan struct{}, 1)}
	node.Answer(d.node, "backup while moving", d.answerBackup)
	node.Answer(d.node, "salvage logs", reader.answerLogEnds)
	node.Answer(d.node, "salvage summary", reader.answerSummary)
	node.Answer(d.node, "salvage keys", reader.answerKeys)
}

// A replicaReader reads this node's replicas for partial backups. Safe for concurrent use.
type replicaReader struct {
	*Dataset
	busy chan struct{} // full while a copy exists, so that the node needs the memory of one more group at most
}

// logOf returns an error for a number that is no group with keys.
func (r *replicaReader) logOf(number int) (group.Log, error) {
	t := r.topology.Load()
	if t == nil || number < 0 || number >= t.Meta() {
		return nil, errMalformed
	}
	return r.files.store.Log(uint16(t.LogOf(number))), nil
}

func (r *replicaReader) answerLogEnds(_ context.Context, groups []int) (map[int]logEnd, error) {
	ends := map[int]logEnd{}
	for _, number := range groups {
		log, err := r.logOf(number)
		if err != nil {
			return nil, err
		}
		if term, index, err := group.LastEntry(log); err == nil {
			ends[number] = logEnd{term, index}
		}
	}
	return ends, nil
}

func (r *replicaReader) answerSummary(ctx context.Context, q salvageRequest) (summary *copySummary, err error) {
	err = r.withCopy(ctx, q.Group, func(_ context.Context, c *groupCopy) (err error) {
		summary, err = c.summarize()
		return err
	})
	return summary, err
}

func (r *replicaReader) answerKeys(ctx context.Context, q salvageRequest) (none struct{}, err error) {
	if len(q.Slots) != slotSetBytes {
		return none, errMalformed
	}
	p := &partTaker{Dataset: r.Dataset, backupPart: backupPart{For: q.For, Number: q.Number}}
	return none, r.withCopy(ctx, q.Group, func(ctx context.Context, c *groupCopy) error {
		return c.write(ctx, q.Slots, func(block []byte) error { return p.tell(ctx, stageBlock, block) })
	})
}

// withCopy calls read with this node's copy of a group, and with a context that ends with the node too.
func (r *replicaReader) withCopy(ctx context.Context, number int, read func(context.Context, *groupCopy) error) error {
	log, err := r.logOf(number)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.ctx, cancel)()
	select {
	case r.busy <- struct{}{}:
		defer func() { <-r.busy }()
	case <-ctx.Done():
		return ctx.Err()
	}
	var bytesMax int64
	if r.backend != nil {
		bytesMax = accounts.BackupCopy.Of(r.o.Params.Int("maxmemory"))
	}
	if err := r.withReplayed(ctx, log, bytesMax, read); !errors.Is(err, errCopyTooLarge) || r.node.Replica(number) == nil {
		return err
	}
	r.log.Warn("a partial backup gets only the writes that this replica has applied: stop the node to get its whole Raft log",
		"group", number, "reason", errCopyTooLarge)
	s := r.states[number]
	return read(ctx, &groupCopy{engine: r.engine, shards: s.shards, fence: s.currentFence(), loaded: func() bool { return s.bookmark.Load() != nil }})
}

// withReplayed calls read with a log's copy in a scratch engine.
func (r *replicaReader) withReplayed(ctx context.Context, log group.Log, bytesMax int64, read func(context.Context, *groupCopy) error) error {
	scratch, err := newTrial(r.topology.Load().Rules, r.o.Families)
	if err != nil {
		return err
	}
	defer scratch.engine.Close()
	c, err := scratch.replay(ctx, log, bytesMax)
	if err != nil {
		return err
	}
	return read(ctx, c)
}
