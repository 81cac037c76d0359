package replicated

import (
	"context"
	"encoding/binary"
	"slices"

	"hyperkv/cluster/group"
	"hyperkv/engine"
	"hyperkv/internal/effect"
	"hyperkv/internal/longcopy"
	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
	"hyperkv/shard"
)

// The source of a move tells the leader of the target:
//
//	step │ attempt 8 │ effects
//
// Each step is committed before it is answered, and none is sent twice.
const (
	stepBegin = iota
	stepKeys
	stepEnd

	stepHeaderBytes = 9
)

func (d *Dataset) answerArrival(_ context.Context, _ string, message []byte) ([]byte, error) {
	if len(message) < stepHeaderBytes {
		return nil, errMalformed
	}
	t := d.topology.Load()
	if t == nil || t.Move == nil || t.Move.Attempt != binary.LittleEndian.Uint64(message[1:]) {
		return nil, errSuperseded
	}
	longcopy.Freeze(message) // so that the Raft log shares a huge value with the message
	return nil, d.states[t.Move.To].arrive(t.Move, message[0], message[stepHeaderBytes:])
}

func (s *state) arrive(m *topology.Move, step byte, effects []byte) error {
	s.arriving.Lock()
	defer s.arriving.Unlock()
	if t := s.topology.Load(); t.Recovering() || t.Move == nil { // a recovery has counted the group's keys, or will
		return errSuperseded
	}
	switch l, f := s.lead.Load(), s.currentFence(); { // the fence is that of the lead, or the lead is over
	case step == stepBegin && m.Attempt > f.Epoch:
		if err := s.setFence(l, fence{Epoch: m.Attempt, Sealed: &m.Slots}); err != nil {
			return err
		}
		return s.forget(l, m.Slots)
	case step == stepBegin || m.Attempt != f.Epoch || f.Sealed == nil:
		return errSuperseded
	case step == stepEnd:
		return s.setFence(l, fence{Epoch: m.Attempt})
	default:
		changes, err := decodeBatch(new(effect.Decoder), effects)
		if err != nil {
			return err
		}
		return s.write(l, changes)
	}
}

// write does something as the leader, in slices, and returns when it is committed.
func (s *state) write(l *lead, changes []effect.Effect) error {
	if l == nil {
		return group.ErrNotLeader
	}
	applier := s.engine.NewApplier()
	for some := range slices.Chunk(changes, parcelKeys) {
		if err := s.engine.AwaitWrite(s.ctx, engine.PendingWrite{By: engine.WriterSlotMove, Shards: s.shards}); err != nil {
			return err
		}
		if err := s.asLeader(l, func(c *shard.Call) error { return applier.Repeat(c, some) }); err != nil {
			return err
		}
	}
	return l.commit(s.ctx)
}

// forget deletes the keys of slots that the group does not serve.
func (s *state) forget(l *lead, slots slot.Range) error {
	return s.eachKeys(l, slots, func(keys []place) error {
		changes := make([]effect.Effect, len(keys))
		for i, at := range keys {
			changes[i] = effect.Effect{Database: at.database, Args: [][]byte{[]byte("DEL"), []byte(at.key)}}
		}
		return s.write(l, changes)
	})
}

// eachKeys shows the keys of some slots, those of the ledger too, a parcel at a time and without the turn.
func (s *state) eachKeys(l *lead, slots slot.Range, visit func([]place) error) error {
	var keys []place
	collect := func(database int, key []byte) { keys = append(keys, place{database, string(key)}) }
	err := s.scanKeys(l, slots, collect, func() (err error) {
		if len(keys) >= parcelKeys {
			err, keys = visit(keys), nil
		}
		return err
	})
	if err != nil {
		return err
	}
	return visit(keys)
}

// scanKeys lends the keys of some slots, those of the ledger too, to visit, which has the turn. It gives the turn up after
// every few hundred keys, and then calls between.
func (s *state) scanKeys(l *lead, slots slot.Range, visit func(database int, key []byte), between func() error) error {
	var databases []int
	s.exclusive(func(*shard.Call) {
		for number := range s.shards[0].AllDatabases {
			databases = append(databases, number)
		}
	})
	for _, database := range databases {
		for cursor, more := uint64(0), true; more; more = cursor != 0 {
			err := s.asLeader(l, func(*shard.Call) error {
				cursor = s.shards[0].ScanSlots(database, cursor, slots, func(key []byte) { visit(database, key) })
				return nil
			})
			if err == nil {
				err = between()
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
