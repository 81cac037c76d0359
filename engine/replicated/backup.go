package replicated

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/cluster/node"
	"hyperkv/internal/rdb"
	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
)

// Any node takes a backup. It asks each leader for the part that it leads, and these meet it at three barriers:
//
//	may take a snapshot ─► ready ─► holds its shards, and cuts ─► held ─► its groups confirm it ─► confirmed ─► blocks
//
// When the last comes to the second, no command runs anywhere: that is the moment of the backup. Leaders tell it
//
//	stage │ the number of the backup 8 │ bytes
const (
	stageReady     = iota
	stageHeld      // with the positions of the groups, if the backup is for a stream
	stageConfirmed // with a byte if there are hashes whose fields expire
	stageBlock     // a block, or the last part of one
	stageBlockPart // another part of a block, if the leader was told that it may send parts

	stageHeaderBytes = 9
)

const (
	// An attempt that has failed before its first block is repeated after backupRetry, for backupPatience.
	backupRetry    = 250 * time.Millisecond
	backupPatience = 15 * time.Second
	// partialTimeouts is after how many election timeouts a lost group surely counts as one without a leader.
	partialTimeouts = 16
)

// BackupOptions say how a backup is taken, and where it goes.
type BackupOptions struct {
	// Native, Ledger and Fields are those of snapshot.Options.
	Native bool
	Ledger bool
	Fields rdb.Type
	// Partial lets the backup go on without the leaders of some groups, and while slots move: see backuppartial.go. It
	// needs Native.
	Partial bool
	// Slots, unless nil, are the only ones that are taken. The backup fails if they are not those of whole groups.
	Slots []slot.Range
	// Begin is called before the first Write. fields says that there are hashes whose fields expire.
	Begin func(fields bool)
	// Write may keep a piece of the body of an RDB file. Calls come one at a time.
	Write func(piece []byte) error
}

// A backup is one attempt. Safe for concurrent use.
type backup struct {
	*Dataset
	BackupOptions
	number  uint64
	attempt context.Context
	arrived chan struct{}             // a leader, at the next barrier
	open    [stageBlock]chan struct{} // closed when all have
	fields  atomic.Bool
	// forStream is nil unless followers go on from the backup. positions has a group.Position by group number then.
	forStream streamBeginning
	positions sync.Map

	writing sync.Mutex
	// partsFrom is the leader that is in the middle of a block, "" if none is. blockEnd is closed at that block's end. Guarded by writing.
	partsFrom string
	blockEnd  chan struct{}
}

// A streamBeginning calls meet, which leads the leaders to their cut, and then BackupOptions.Begin.
type streamBeginning func(b *backup, t *topology.Topology, meet func() bool) error

// Backup writes the keys, libraries and indexes that the whole cluster had at one moment during the call.
func (d *Dataset) Backup(ctx context.Context, o BackupOptions) error { return d.backupFor(ctx, o, nil) }

func (d *Dataset) backupFor(ctx context.Context, o BackupOptions, forStream streamBeginning) error {
	patience := backupPatience
	if o.Partial {
		patience = max(patience, partialTimeouts*d.node.Timeout())
	}
	for end := time.Now().Add(patience); ; {
		b := &backup{Dataset: d, BackupOptions: o, number: rand.Uint64(), arrived: make(chan struct{}), forStream: forStream}
		if begun, err := b.take(ctx); begun || time.Now().After(end) || !node.Pause(ctx, backupRetry, nil) {
			return err
		}
	}
}

// leads are the groups of each node. Only a Partial backup has leaderless groups.
func (b *backup) leads(t *topology.Topology) (leads map[string][]int, leaderless []int, err error) {
	switch {
	case t == nil:
		return nil, nil, errors.New("this node belongs to no cluster yet")
	case t.Recovering():
		return nil, nil, topology.ErrRecovering
	case t.Move != nil && !b.Partial:
		return nil, nil, fmt.Errorf("slots %v are moving", t.Move.Slots)
	}
	groups, err := groupsOf(t, b.Slots)
	if err != nil {
		return nil, nil, err
	}
	leads = map[string][]int{}
	for _, group := range groups {
		switch leader, err := b.node.Leader(group); {
		case leader != nil:
			leads[leader.ID] = append(leads[leader.ID], group)
		case b.Partial && errors.Is(err, node.ErrNoLeader): // for longer than an election takes
			leaderless = append(leaderless, group)
		case len(t.SlotsOf(group)) > 0:
			return nil, nil, fmt.Errorf("group %d has no leader", group)
		}
	}
	return leads, leaderless, t.Inheriting()
}

// groupsOf returns the groups that have exactly some slots, and all groups for nil.
func groupsOf(t *topology.Topology, slots []slot.Range) (groups []int, err error) {
	wanted, found := slotSetOf(slots), newSlotSet()
	for group := range t.Meta() {
		own := t.SlotsOf(group)
		if slots == nil || len(own) > 0 && wanted.has(own[0].First) {
			groups = append(groups, group)
			found.addRanges(own)
		}
	}
	if slots != nil && !slices.Equal(found, wanted) {
		return nil, errors.New("slots have moved since this connection asked for CLUSTER NODES")
	}
	return groups, nil
}

func (b *backup) take(ctx context.Context) (begun bool, err error) {
	t := b.node.Topology()
	leads, leaderless, err := b.leads(t)
	if err != nil {
		return false, err
	}
	beside, err := entries(t.Shared).keyless()
	if err != nil {
		return false, err
	}
	beside.IsSiteCopy = t.Site.IsCopy() || t.Site.ID != 0 && !b.Ledger
	salvaged := b.planSalvage(ctx, t, leaderless)
	kind := "backup"
	if t.Move != nil {
		kind = "backup while moving" // which a node that would send the keys of other groups too does not know
	}
	b.fields.Store(salvaged.fields)
	var fail context.CancelCauseFunc
	b.attempt, fail = context.WithCancelCause(ctx)
	for stage := range b.open {
		b.open[stage] = make(chan struct{})
	}
	b.backups.Store(b.number, b)
	var parts sync.WaitGroup
	// One after the other and in one order, so that two backups cannot wait for each other.
	for _, id := range slices.Sorted(maps.Keys(leads)) {
		wish := backupPart{For: b.node.ID(), Number: b.number, Epoch: t.Epoch, Groups: leads[id], Native: b.Native, Ledger: b.Ledger, Fields: b.Fields}
		wish.Positions, wish.Parts = b.forStream != nil, true
		parts.Go(func() {
			if _, err := node.Ask[struct{}](b.attempt, b.node, id, kind, wish); err != nil {
				fail(err)
			}
		})
		b.await(1)
	}
	meet := func() bool { return b.pass(stageReady, len(leads)) && b.pass(stageHeld, len(leads)) }
	if b.forStream != nil {
		if err := b.forStream(b, t, meet); err != nil {
			fail(err)
		} else {
			begun = true
		}
	} else if begun = meet(); begun {
		b.Begin(b.fields.Load())
	}
	if begun {
		if err := b.write(append(salvaged.gaps.auxFields(), beside.Block(b.Native)...)); err != nil {
			fail(err)
		}
		close(b.open[stageConfirmed])
	}
	if parts.Wait(); b.attempt.Err() == nil {
		if err := b.salvage(salvaged); err != nil {
			fail(err)
		}
	}
	b.backups.Delete(b.number)
	b.writing.Lock() // no block comes behind the end
	defer b.writing.Unlock()
	defer fail(nil)
	return begun, context.Cause(b.attempt)
}

// await waits for so many leaders. False says that the attempt has failed.
func (b *backup) await(count int) bool {
	for range count {
		select {
		case <-b.arrived:
		case <-b.attempt.Done():
		}
	}
	return b.attempt.Err() == nil
}

// pass opens a barrier, and waits for all at the next.
func (b *backup) pass(stage, count int) bool {
	close(b.open[stage])
	return b.await(count)
}

func (b *backup) write(block []byte) error { return b.writePart("", block, false) }

// writePart writes a part of a leader's block. While more of the block is to come, other leaders wait.
func (b *backup) writePart(from string, part []byte, more bool) error {
	b.writing.Lock()
	defer b.writing.Unlock()
	for b.partsFrom != "" && b.partsFrom != from && b.attempt.Err() == nil {
		end := b.blockEnd
		b.writing.Unlock()
		select {
		case <-end:
		case <-b.attempt.Done():
		}
		b.writing.Lock()
	}
	if err := context.Cause(b.attempt); err != nil {
		return err
	}
	if more && b.partsFrom == "" {
		b.partsFrom, b.blockEnd = from, make(chan struct{})
	} else if !more && b.partsFrom != "" {
		b.partsFrom = ""
		if close(b.blockEnd); len(part) == 0 {
			return nil
		}
	}
	return b.Write(part)
}

func (d *Dataset) answerStage(ctx context.Context, from string, message []byte) ([]byte, error) {
	if len(message) < stageHeaderBytes || message[0] > stageBlockPart {
		return nil, errMalformed
	}
	found, there := d.backups.Load(binary.LittleEndian.Uint64(message[1:]))
	if !there {
		return nil, errors.New("the backup was given up")
	}
	b, stage, bytes := found.(*backup), message[0], message[stageHeaderBytes:]
	if stage >= stageBlock {
		return nil, b.writePart(from, bytes, stage == stageBlockPart)
	}
	if stage == stageHeld && len(bytes) > 0 {
		var at positions
		if json.Unmarshal(bytes, &at) != nil {
			return nil, errMalformed
		}
		for number, p := range at {
			b.positions.Store(number, p)
		}
	} else {
		b.fields.CompareAndSwap(false, len(bytes) > 0)
	}
	select {
	case b.arrived <- struct{}{}:
	case <-b.attempt.Done():
	}
	select {
	case <-b.open[stage]:
	case <-b.attempt.Done():
	case <-ctx.Done():
	}
	return nil, cmp.Or(context.Cause(b.attempt), ctx.Err())
}
