package replicated

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"hyperkv/cluster/node"
	"hyperkv/internal/effect"
	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A stream merges the committed batches of all groups for the followers of one node, the collector:
//
//	logs ─► a puller and a queue for each group ─► rounds, each one unit with its cursor ─► StreamSink
//
// The writes of each key come in order and once, and a batch stays whole. Between two marks, groups interleave freely.
//
// A move changes nothing for a follower. So the effects on slots that a group has sealed are left out: they are the move's own
// RESTOREs and DELs. cursor.passFence orders the two groups, and state.spareUnserved keeps their expiry and eviction away.
//
// Owned by the goroutine of run, but for the fields up to moments.
type stream struct {
	*Streamer
	ctx     context.Context
	end     context.CancelCauseFunc
	done    chan struct{}
	wake    chan struct{}
	workers sync.WaitGroup
	barrier sync.Mutex // held while a moment is taken

	mu       sync.Mutex // guards the queues, and what follows
	isBarred bool
	moments  []*moment // that the stream has yet to reach, in their order

	cursor cursor
	queues []*pullQueue
	// first is the group with which the next round begins.
	first int
	// adopted is the topology whose definitions the sink has. Its users have been the same since usersEpoch.
	adopted     *topology.Topology
	definitions *definitions
	users       []byte
	usersEpoch  uint64

	decoder effect.Decoder
	unit    []effect.Effect
	args    [][]byte // backs unit
}

const (
	// roundBytes is the size from which on a round takes no further batch.
	roundBytes = 64 << 10
	// roomPoll is how often a stream looks whether its followers have read on, and absencePoll the same while it has none.
	roomPoll, absencePoll = 2 * time.Millisecond, 100 * time.Millisecond
)

var (
	errStreamStopped = errors.New("the stream is stopped")
	errOtherSource   = errors.New("the cluster was recovered, or had no follower for too long")
)

func (x *Streamer) newStream(t *topology.Topology, c cursor) (*stream, error) {
	s := &stream{Streamer: x, done: make(chan struct{}), wake: make(chan struct{}, 1), cursor: c, adopted: t}
	s.users, s.usersEpoch = entries(t.Shared).usersBlock(), t.Epoch
	var err error
	if s.definitions, err = definitionsOf(t.Shared); err != nil {
		return nil, err
	}
	s.ctx, s.end = context.WithCancelCause(x.Dataset.ctx)
	return s, nil
}

// run returns why the stream has ended.
func (s *stream) run() error {
	s.workers.Go(s.keepMarking)
	for s.ctx.Err() == nil {
		switch isBusy, err := s.step(); {
		case err != nil:
			s.end(err)
		case !isBusy:
			select {
			case <-s.wake:
			case <-s.ctx.Done():
			}
		}
	}
	s.workers.Wait()
	return context.Cause(s.ctx)
}

// step passes a round or a mark, and reports whether the next step may find more.
func (s *stream) step() (isBusy bool, err error) {
	s.mu.Lock()
	t, m := s.node.Topology(), (*moment)(nil)
	if len(s.moments) > 0 {
		m, t = s.moments[0], s.moments[0].topology
	}
	waits := m == nil && s.isBarred
	isAwaited := slices.ContainsFunc(s.moments, func(m *moment) bool { return m.reached != nil })
	pulled := make([][]pulled, len(s.queues))
	for number, q := range s.queues {
		pulled[number] = q.batches
	}
	if s.mu.Unlock(); waits {
		return false, nil
	}
	if err := s.adopt(t); err != nil {
		return false, err
	}
	if hasFollowers, hasRoom := s.sink.Room(); !hasRoom && !isAwaited {
		if hasFollowers {
			return node.Pause(s.ctx, roomPoll, nil), nil
		}
		return node.Pause(s.ctx, absencePoll, nil), nil
	}
	if isBusy, err = s.passRound(pulled, m); err != nil || isBusy || m == nil {
		return isBusy, err
	}
	for number, g := range s.cursor.groups {
		if !g.at.Covers(m.at[number]) {
			return false, nil
		}
	}
	s.passMoment(m)
	return true, nil
}

// adopt pulls the groups that a topology adds, and passes its changes of libraries and indexes.
func (s *stream) adopt(t *topology.Topology) error {
	if t != s.adopted && streamSource(t) != s.cursor.source {
		return errOtherSource
	}
	for number := len(s.queues); number < t.Meta(); number++ {
		if number == len(s.cursor.groups) {
			s.cursor.groups = append(s.cursor.groups, groupCursor{})
		}
		q, from := &pullQueue{room: make(chan struct{}, 1)}, s.cursor.groups[number].at
		s.queues = append(s.queues, q)
		s.workers.Go(func() { s.keepPulling(number, from, q) })
	}
	if t == s.adopted {
		return nil
	}
	changed := topology.ChangedKeys(s.adopted.Shared, t.Shared)
	if s.adopted = t; slices.ContainsFunc(changed, func(key string) bool { return strings.HasPrefix(key, kindUser) }) {
		s.users, s.usersEpoch = entries(t.Shared).usersBlock(), t.Epoch
	}
	if !slices.ContainsFunc(changed, isDefinition) {
		return nil
	}
	next, err := definitionsOf(t.Shared)
	if err != nil {
		return err
	}
	commands := s.definitions.commandsTo(next)
	s.definitions, s.cursor.definitions = next, next.digest
	s.sink.Add(commands, s.cursor.encode())
	return nil
}

// passRound passes some of the pulled batches as one unit, none beyond a moment unless that is nil. It reports whether there were any.
func (s *stream) passRound(pulled [][]pulled, upTo *moment) (hasPassed bool, err error) {
	bytes := 0
	for i := 0; i < len(pulled) && bytes < roundBytes; i++ {
		number, count, before := (s.first+i)%len(pulled), 0, bytes
		for _, b := range pulled[number] {
			if bytes >= roundBytes || upTo != nil && !upTo.at[number].Covers(b.at) {
				break
			}
			if mayPass, err := s.passBatch(number, b); err != nil {
				return false, err
			} else if !mayPass {
				break
			}
			s.cursor.groups[number].at, count, bytes = b.at, count+1, bytes+len(b.effects)+pulledOverheadBytes
		}
		if count > 0 {
			q := s.queues[number]
			s.mu.Lock()
			clear(q.batches[:count])
			q.batches, q.bytes = q.batches[count:], q.bytes-(bytes-before)
			s.mu.Unlock()
			ring(q.room)
		}
	}
	if s.first++; len(s.unit) > 0 {
		s.sink.Add(s.unit, s.cursor.encode())
		clear(s.unit)
		clear(s.args)
		s.unit, s.args = s.unit[:0], s.args[:0]
		s.decoder.Reset()
	}
	return bytes > 0, nil
}

// passBatch adds the effects of a batch that concern followers to the unit. It reports false for a fence that has to wait.
func (s *stream) passBatch(number int, b pulled) (mayPass bool, err error) {
	switch b.origin {
	case originEffects, originIntake:
	case originFences: // each is committed before the next is recorded
		mayPass = true
		err = eachLine(b.effects, func(f fence) { mayPass = mayPass && s.cursor.passFence(number, f) })
		return mayPass, err
	case originSamples, originSites:
		return true, nil
	default:
		return false, unknownOrigin(b.origin)
	}
	changes, err := decodeBatch(&s.decoder, b.effects)
	sealed := s.cursor.groups[number].fence.Sealed
	for _, c := range changes {
		if len(c.Args) == 0 || isReceipt(c) || c.Database >= shard.LedgerFirst || sealed != nil && s.hasKeyIn(*sealed, c) {
			continue
		}
		s.args = append(s.args, c.Args...)
		s.unit = append(s.unit, effect.Effect{Database: c.Database, Args: slices.Clip(s.args[len(s.args)-len(c.Args):])})
		name := c.Args[0]
		flushesAll := resp.WordIs(name, "FLUSHALL")
		switch flushes := flushesAll || resp.WordIs(name, "FLUSHDB"); {
		case !s.adopted.Rules.CrossSlot && (flushes || resp.WordIs(name, "SWAPDB")):
			return false, fmt.Errorf("%s has run in one shard group after the other, which a follower cannot repeat", name)
		case flushes:
			s.unit = append(s.unit, s.definitions.afterFlush(c.Database, flushesAll)...)
		}
	}
	return true, err
}

// hasKeyIn goes by the first key: where slots can move, all keys of an effect have one slot.
func (s *stream) hasKeyIn(slots slot.Range, c effect.Effect) bool {
	command, err := s.engine.Table.Resolve(c.Args)
	if err != nil {
		return false
	}
	keys, _ := command.KeyPositions(c.Args) // the leader has run it
	return len(keys) > 0 && slots.Has(slot.Of(c.Args[keys[0]]))
}

func (s *stream) passMoment(m *moment) {
	s.mu.Lock()
	s.moments[0], s.moments = nil, s.moments[1:]
	if s.mu.Unlock(); m.reached != nil {
		m.reached()
	}
	offset := s.sink.Mark(StreamMark{Cluster: m.topology.ID, Cursor: s.cursor.encode(), Millis: m.millis, Users: s.users, UsersEpoch: s.usersEpoch})
	s.notePassed(m.topology, &s.cursor, offset, m.millis)
}
