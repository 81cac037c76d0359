package snapshot

import (
	"context"
	"errors"
	"io"
	"slices"

	"hyperkv/internal/longcopy"
)

// A StreamingSink takes the block of a huge string in parts, so that the string is not in memory a second time.
type StreamingSink interface {
	Sink
	// Open begins a block of one key and so many bytes. Until the block is closed, the shard's goroutine gives the sink nothing
	// else. A block is closed early only if the snapshot fails.
	Open(shard, bytes int) io.WriteCloser
}

// An UnsizedSink takes the block of any long value in parts, if the snapshot is Native. Whatever else the shard takes
// meanwhile has to wait. So it is for a dataset that nobody changes.
type UnsizedSink interface {
	Sink
	// OpenUnsized is StreamingSink.Open for a block that ends when it is closed.
	OpenUnsized(shard int) io.WriteCloser
}

// unsizedBytesMin is the size from which a value goes to an UnsizedSink in parts.
const unsizedBytesMin = 1 << 20

var errStreamCut = errors.New("the snapshot has ended in the middle of a value")

// An outlet passes the blocks of one shard to the sink. Owned by the goroutine of taker.run.
type outlet struct {
	sink  Sink
	shard int
	spill *spill

	open io.WriteCloser // the block that is being streamed, nil if there is none
}

// write is not called while a block is open.
func (o *outlet) write(b Block) error {
	o.spill.sinking.RLock()
	defer o.spill.sinking.RUnlock()
	return o.sink.Write(o.shard, b)
}

// writePart passes on the next part of a large value. After the last part, the sink has the value.
func (o *outlet) writePart(ctx context.Context, t *taker, p part) (err error) {
	if p.shed.Bytes > 0 {
		if p.bytes, err = o.spill.file.Take(p.shed); err != nil {
			return err
		}
	}
	if p.last && p.of.any {
		t.total++
	}
	if o.open != nil || o.streams(t, p.of) {
		return o.stream(t, p)
	}
	return o.keep(ctx, t, p)
}

// streams reports whether the parts of a value go to stream, and not to keep.
func (o *outlet) streams(t *taker, l *large) bool {
	if t.o.Compress {
		return false
	}
	switch o.sink.(type) {
	case UnsizedSink:
		return t.o.Native && l.size >= unsizedBytesMin // in another snapshot, all of a value may turn out to have expired
	case StreamingSink:
		return l.text != nil && l.size >= longcopy.HugeBytes
	}
	return false
}

// stream writes the next part of a value.
func (o *outlet) stream(t *taker, p part) error {
	if o.open == nil {
		var head []byte
		if p.of.text != nil {
			head = t.textHead(p.of)
		}
		if sink, unsized := o.sink.(UnsizedSink); unsized {
			o.open = sink.OpenUnsized(o.shard)
		} else {
			o.open = o.sink.(StreamingSink).Open(o.shard, len(head)+p.of.size)
		}
		p.bytes = append(head, p.bytes...)
	} else if !t.o.Reuse {
		p.bytes = slices.Clone(p.bytes)
	}
	if len(p.bytes) > 0 {
		if _, err := o.open.Write(p.bytes); err != nil {
			return err
		}
	}
	if !p.last {
		return nil
	}
	return o.closeBlock()
}

func (o *outlet) closeBlock() error {
	block := o.open
	o.open = nil
	return block.Close()
}

// abandon closes a block that is still open, which is an error.
func (o *outlet) abandon() error {
	if o.open == nil {
		return nil
	}
	_ = o.closeBlock() // the snapshot fails anyway
	return errStreamCut
}
