package replicated

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"hyperkv/cluster/group"
	"hyperkv/cluster/node"
	"hyperkv/engine/snapshot"
	"hyperkv/internal/longcopy"
	"hyperkv/internal/rdb"
	"hyperkv/internal/topology"
	"hyperkv/shard"
)

// A backupPart is what a leader is asked for: see backup.go.
type backupPart struct {
	For    string   `json:"for"`
	Number uint64   `json:"number,string"`
	Epoch  uint64   `json:"epoch"` // of the topology that says which group has each slot
	Groups []int    `json:"groups"`
	Native bool     `json:"native"`
	Ledger bool     `json:"ledger,omitempty"`
	Fields rdb.Type `json:"fields"`
	// Positions asks for those of the groups at the cut.
	Positions bool `json:"positions,omitempty"`
	// Parts is always set, because a leader of 0.6.0 sends no stageBlockPart without it.
	Parts bool `json:"parts,omitempty"`
}

// A partTaker takes it, and is its snapshot.Sink. Only Write is safe for concurrent use.
type partTaker struct {
	*Dataset
	backupPart
	asked  context.Context
	leads  []*lead // at the cut
	fields []byte  // see stageConfirmed
	// moving is the topology at the cut if slots were moving then: two groups may have keys of the same slots.
	moving *topology.Topology
}

func (d *Dataset) answerBackup(ctx context.Context, wish backupPart) (none struct{}, err error) {
	var shards []*shard.Shard
	for i, number := range wish.Groups {
		if d.topology.Load() == nil || number < 0 || number >= len(d.states) || i > 0 && number <= wish.Groups[i-1] {
			return none, errMalformed
		}
		shards = append(shards, d.states[number].shards...)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(d.ctx, cancel)()
	for !d.engine.Cutting.TryLock() {
		if !node.Pause(ctx, pollEvery, nil) {
			return none, ctx.Err()
		}
	}
	defer d.engine.Cutting.Unlock()
	p := &partTaker{Dataset: d, backupPart: wish, asked: ctx}
	if err := p.tell(ctx, stageReady, nil); err != nil {
		return none, err
	}
	cut := snapshot.Begin(d.engine, snapshot.Options{
		Native: wish.Native, Ledger: wish.Ledger, Fields: wish.Fields, Reuse: true, Shards: shards,
		Waits: true, AtCut: func(c *shard.Call) { err = p.hold(c) },
	})
	if err == nil {
		err = p.confirm()
	}
	if err != nil {
		cancel() // so Store only abandons the cut
	}
	var sink snapshot.Sink = p
	if p.moving == nil { // the keys of moving slots are picked out of whole blocks
		sink = &partSender{partTaker: p}
	}
	_, failed := cut.Store(ctx, sink)
	return none, cmp.Or(err, failed)
}

// hold keeps the shards until all leaders have theirs, for an election timeout at most.
func (p *partTaker) hold(c *shard.Call) error {
	for _, number := range p.Groups {
		s := p.states[number]
		if s.lead.Load() == nil {
			return group.ErrNotLeader
		}
		t := p.topology.Load()
		if t.Epoch != p.Epoch || s.fence.Epoch > p.Epoch {
			return errors.New("the topology keeps changing")
		}
		if t.Move != nil {
			p.moving = t
		}
		p.leads = append(p.leads, s.lead.Load())
	}
	for number := range c.Databases() {
		if c.DBAt(number).WithFields() > 0 {
			p.fields = []byte{1}
		}
	}
	var text []byte
	if p.Positions {
		at := positions{}
		for i, l := range p.leads {
			at[p.Groups[i]] = l.Cut()
		}
		text, _ = json.Marshal(at) // numbers cannot fail
	}
	ctx, cancel := context.WithTimeout(p.asked, p.node.Timeout())
	defer cancel()
	if err := p.tell(ctx, stageHeld, text); err != nil {
		return fmt.Errorf("not all leaders have held their shards at once: %w", err)
	}
	return nil
}

// confirm returns when all that was cut is committed, and no group had another leader by then.
func (p *partTaker) confirm() error {
	for _, l := range p.leads {
		if err := l.commit(p.asked); err != nil {
			return err
		}
	}
	return p.tell(p.asked, stageConfirmed, p.fields)
}

func (p *partTaker) Write(index int, b snapshot.Block) (err error) {
	if t := p.moving; t != nil && moves(t, index) { // where slots can move, a group is one shard
		if b.Bytes, err = keysIn(slotSetOf(t.SlotsOf(index)), b.Bytes); err != nil {
			return err
		}
	}
	return p.tell(p.asked, stageBlock, b.Bytes)
}

// A partSender is the snapshot.PartSink of a partTaker. It sends a long block in parts, so that neither node has a further copy of
// the block in memory. Safe for concurrent use.
type partSender struct {
	*partTaker
	// sending is held for each block, and exclusively for one that is sent in parts.
	sending sync.RWMutex
}

func (s *partSender) Write(index int, b snapshot.Block) error {
	if len(b.Bytes) <= longcopy.ChunkBytes {
		s.sending.RLock()
		defer s.sending.RUnlock()
		return s.partTaker.Write(index, b)
	}
	block := s.OpenParts(index)
	_, err := block.Write(b.Bytes)
	return cmp.Or(err, block.Close())
}

func (s *partSender) OpenParts(int) io.WriteCloser {
	s.sending.Lock()
	return sentBlock{s}
}

// A sentBlock holds the lock of its partSender until Close.
type sentBlock struct{ by *partSender }

func (b sentBlock) Write(bytes []byte) (int, error) {
	for part := range slices.Chunk(bytes, longcopy.ChunkBytes) {
		if err := b.by.tell(b.by.asked, stageBlockPart, part); err != nil {
			return 0, err
		}
	}
	return len(bytes), nil
}

func (b sentBlock) Close() error {
	defer b.by.sending.Unlock()
	return b.by.tell(b.by.asked, stageBlock, nil)
}

func (p *partTaker) tell(ctx context.Context, stage byte, bytes []byte) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	_, err := p.node.Call(ctx, p.For, "backup stage", slices.Concat(binary.LittleEndian.AppendUint64([]byte{stage}, p.Number), bytes))
	return err
}
