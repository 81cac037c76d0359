package snapshot

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"hyperkv/engine/internal/values"
	"hyperkv/internal/rdb"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A large value on disk is a large part of memory, on a single server even larger, and takes long to write. The cut takes it as a stub, which is written
// when all shards have ended their cuts. So nothing else waits for the sink meanwhile, and no shard keeps old values.

// A PartSink takes the block of a paged or spilled value in parts. Any other Sink but a StreamingSink gets the block whole.
type PartSink interface {
	Sink
	// OpenParts begins a block of one key. Until it is closed, the sink is given nothing else, by any shard. The sink may keep
	// the parts. A block is closed early only if the snapshot fails.
	OpenParts(shard int) io.WriteCloser
}

// PartWriter is the block of a PartSink that needs no end.
type PartWriter func(part []byte) error

func (w PartWriter) Write(part []byte) (int, error) { return len(part), w(part) }

// Close does nothing.
func (PartWriter) Close() error { return nil }

// writePaged writes the paged values that the takers have put off.
func (c *Cut) writePaged(ctx context.Context, sink Sink) error {
	var bench shard.Bench
	defer bench.Close()
	for _, t := range c.takers {
		for i := range t.paged {
			if err := t.writePaged(ctx, &bench, c.view, &t.paged[i], sink); err != nil {
				return err
			}
			c.spill.release(&t.paged[i])
		}
	}
	return nil
}

func (t *taker) writePaged(ctx context.Context, bench *shard.Bench, from shard.SegmentReader, s *stub, sink Sink) error {
	var err error
	if parts, can := sink.(PartSink); can && t.o.Unreadable == nil { // a value that was begun cannot be left out
		out := parts.OpenParts(t.shard.Index)
		err = t.encodePaged(ctx, bench, from, s, out)
		err = cmp.Or(err, out.Close())
	} else if streaming, can := sink.(StreamingSink); can && t.o.Unreadable == nil {
		err = t.streamPaged(ctx, bench, from, s, streaming)
	} else {
		var whole bytes.Buffer
		if !shard.AffordsBytes(2 * s.Bytes) {
			return ErrNoMemory
		}
		if err = t.encodePaged(ctx, bench, from, s, &whole); err == nil {
			err = sink.Write(t.shard.Index, Block{Bytes: whole.Bytes(), Keys: 1})
		}
	}
	if errors.Is(err, ErrUnreadable) && t.o.Unreadable != nil {
		t.o.Unreadable(err)
		return nil
	}
	if err == errAllExpired {
		return nil
	}
	t.total++
	return err
}

// errAllExpired says that nothing was written. Only a snapshot that is not Native has it, and its sinks count no keys.
var errAllExpired = errors.New("all members have expired")

var errLengthChanged = errors.New("a value has another length at its second reading")

// streamPaged encodes a value twice, because the sink needs the length of the block first.
func (t *taker) streamPaged(ctx context.Context, bench *shard.Bench, from shard.SegmentReader, s *stub, sink StreamingSink) error {
	left := 0
	if err := t.encodePaged(ctx, bench, from, s, PartWriter(func(part []byte) error { left += len(part); return nil })); err != nil {
		return err
	}
	out := sink.Open(t.shard.Index, left)
	err := t.encodePaged(ctx, bench, from, s, PartWriter(func(part []byte) error {
		left -= len(part)
		_, err := out.Write(part)
		return err
	}))
	if err = cmp.Or(err, out.Close()); err == nil && left != 0 { // as after a change of the eviction policy, whose data the block has
		return errLengthChanged
	}
	return err
}

// encodePaged writes the block of a value, a part at a time.
func (t *taker) encodePaged(ctx context.Context, bench *shard.Bench, from shard.SegmentReader, s *stub, out io.Writer) (err error) {
	w := t.writer()
	flush := func() {
		if _, err = out.Write(w.Take(nil)); err == nil {
			err = ctx.Err()
		}
	}
	w.SelectDB(s.database)
	w.Key(s.Name, s.Deadline)
	w.Usage(t.usage(s.Access))
	steps := 0
	step := func() bool {
		if steps++; w.Len() >= partBytes {
			flush()
		} else if steps%largeDefault == 0 { // a list is counted before any of it is written
			err = ctx.Err()
		}
		return err == nil
	}
	var unreadable error
	if s.Type == object.String {
		w.Type(rdb.TypeString)
		unreadable = s.ReadString(from, func(length int) { w.Length(uint64(length)) }, func(piece []byte) bool {
			w.Piece(piece)
			return step()
		})
	} else {
		unreadable = bench.ShowPaged(&s.Stub, from, func(_ keyspace.Entry, v *shard.Collection) {
			defer recoverAbandoned()
			if !values.WriteCollection(w, v, s.Type, t.limits, t.now, t.o.Native, func() {
				if !step() {
					panic(abandoned{})
				}
			}) {
				err = errAllExpired
			}
		})
	}
	if unreadable == nil && err == nil {
		flush()
	}
	if unreadable != nil {
		return fmt.Errorf("%w of %.64q: %w", ErrUnreadable, s.Name, unreadable)
	}
	return err
}
