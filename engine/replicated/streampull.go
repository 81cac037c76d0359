package replicated

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"hyperkv/cluster/group"
	"hyperkv/cluster/node"
)

// A collector reads the committed entries of each group from its own replica. Without one that hears a leader, it asks the leader:
//
//	group │ index 8 │ term 8    ──►    1 │ entries,  or 0 if the log does not go on from there
const (
	pullQuestionBytes = 17
	pullBytes         = 256 << 10
	// pullEvery is the pause after a pull that has got all entries. A pull waits for pullPatience if there are none.
	pullEvery, pullPatience = 10 * time.Millisecond, 500 * time.Millisecond
	pullRetry               = 50 * time.Millisecond
)

func (d *Dataset) answerCollectors() {
	d.node.Handle("stream entries", d.answerPull)
	node.Answer(d.node, "stream hold", d.answerHold)
	node.Answer(d.node, "stream release", d.answerRelease)
}

func (d *Dataset) answerPull(ctx context.Context, _ string, question []byte) ([]byte, error) {
	if len(question) != pullQuestionBytes {
		return nil, errMalformed
	}
	t, number := d.node.Topology(), int(question[0])
	r := d.node.Replica(number)
	if r == nil || number >= t.Meta() {
		return nil, errors.New("the node has no replica of that group")
	}
	entries, err := awaitEntries(ctx, r, binary.LittleEndian.Uint64(question[1:]), binary.LittleEndian.Uint64(question[9:]))
	if errors.Is(err, group.ErrEntriesGone) {
		return []byte{0}, nil
	}
	return append([]byte{1}, entries...), err
}

func awaitEntries(ctx context.Context, r *group.Replica, index, term uint64) ([]byte, error) {
	if entries, err := r.CommittedEntries(index, term, pullBytes); entries != nil || err != nil {
		return entries, err
	}
	ctx, cancel := context.WithTimeout(ctx, pullPatience)
	defer cancel()
	_ = r.AwaitApplied(ctx, index+1) // there may be none
	return r.CommittedEntries(index, term, pullBytes)
}

// pull returns entries of a group that follow one entry. The error is group.ErrEntriesGone only if the leader says so, and no other
// replica has them either.
func (d *Dataset) pull(ctx context.Context, number int, index, term uint64) ([]byte, error) {
	if r := d.node.Replica(number); r != nil && r.Leader() != "" {
		if entries, err := awaitEntries(ctx, r, index, term); err == nil {
			return entries, nil
		}
	}
	leader, err := d.node.Leader(number)
	if leader == nil {
		return nil, cmp.Or(err, node.ErrNoLeader)
	}
	entries, err := d.pullFrom(ctx, leader.ID, number, index, term)
	if errors.Is(err, group.ErrEntriesGone) {
		for _, id := range d.node.Topology().Groups[number].Replicas {
			if entries, _ := d.pullFrom(ctx, id, number, index, term); len(entries) > 0 {
				return entries, nil
			}
		}
	}
	return entries, err
}

func (d *Dataset) pullFrom(ctx context.Context, id string, number int, index, term uint64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, pullPatience+undecidedTimeouts*d.node.Timeout())
	defer cancel()
	question := binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64([]byte{byte(number)}, index), term)
	switch answer, err := d.node.Call(ctx, id, "stream entries", question); {
	case err != nil:
		return nil, err
	case len(answer) == 0:
		return nil, errMalformed
	case answer[0] == 0:
		return nil, group.ErrEntriesGone
	default:
		return answer[1:], nil
	}
}

// A pulled is a batch that the stream has yet to pass, with the position behind it.
type pulled struct {
	effects []byte
	origin  uint8
	at      group.Position
}

// pulledOverheadBytes counts for each pulled beside its effects.
const pulledOverheadBytes = 128

// A pullQueue is what was pulled of one group. Guarded by stream.mu.
type pullQueue struct {
	batches []pulled
	bytes   int
	// room is rung when batches were taken.
	room chan struct{}
}

// keepPulling fills the queue of a group until the stream ends.
func (s *stream) keepPulling(number int, from group.Position, q *pullQueue) {
	for reader := group.NewReader(from); s.ctx.Err() == nil; {
		index, term := reader.Last()
		entries, err := s.pull(s.ctx, number, index, term)
		if err != nil && !errors.Is(err, group.ErrEntriesGone) {
			node.Pause(s.ctx, pullRetry, nil)
			continue
		}
		var batches []pulled
		bytes := 0
		err = cmp.Or(err, reader.Add(entries, func(b group.Batch, at group.Position) {
			batches, bytes = append(batches, pulled{b.Effects, b.Origin, at}), bytes+len(b.Effects)+pulledOverheadBytes
		}))
		if err != nil {
			s.end(fmt.Errorf("group %d: %w", number, err))
			return
		}
		s.mu.Lock()
		q.batches, q.bytes = append(q.batches, batches...), q.bytes+bytes
		for ring(s.wake); q.bytes >= pullBytes && s.ctx.Err() == nil; s.mu.Lock() {
			s.mu.Unlock()
			select {
			case <-q.room:
			case <-s.ctx.Done():
			}
		}
		if s.mu.Unlock(); len(entries) > 0 && len(entries) < pullBytes {
			node.Tick(s.ctx, pullEvery, nil)
		}
	}
}

func ring(bell chan<- struct{}) {
	select {
	case bell <- struct{}{}:
	default:
	}
}
