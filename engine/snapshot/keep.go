package snapshot

import (
	"context"
	"io"
	"slices"
	"sync"
)

// A large value waits until it is complete, so that its shard need not keep the value's past for as long as the sink takes. It waits
// in memory if there is room, and otherwise in the spool. If the spool refuses too, it goes to a PartSink without waiting.

// spilledValueBytesMin is the size from which a value may be spilled.
const spilledValueBytesMin = 2 * partBytes

// place decides, at a large value's first part, whether the value is gathered or spilled.
func (o *outlet) place(l *large) {
	_, streams := o.sink.(StreamingSink)
	_, takesParts := o.sink.(PartSink)
	s, bytes := o.spill, int64(l.size)
	l.isPlaced = true
	if l.isSpilled = s.exceeds(s.gatheredBytes.Add(bytes)) && bytes >= spilledValueBytesMin && (streams || takesParts); l.isSpilled {
		s.gatheredBytes.Add(-bytes)
	}
}

// keep keeps a part until its value is complete, and then gives the value to the sink. A spilled string is not compressed.
func (o *outlet) keep(ctx context.Context, t *taker, p part) error {
	l, s := p.of, o.spill
	if !l.isPlaced {
		if o.place(l); l.isSpilled && l.text != nil {
			o.addPiece(l, t.textHead(l))
		}
	}
	if !l.isSpilled {
		if t.gather(p); !p.last {
			return nil
		}
		defer s.gatheredBytes.Add(-int64(l.size))
		block := Block{Bytes: t.bytes(l), Keys: 1}
		if l.out = nil; !l.any { // all members have expired
			return nil
		}
		return o.write(block)
	}
	isRefused := len(p.bytes) > 0 && !o.addPiece(l, p.bytes)
	_, takesParts := o.sink.(PartSink)
	switch {
	case !p.last && isRefused && takesParts && l.piecesBytes > l.headBytes: // so not all members have expired
		return o.openPieces(ctx, l)
	case !p.last:
		return nil
	case !l.any:
		return s.replay(ctx, l.pieces, func(Block) error { return nil })
	}
	if err := o.openPieces(ctx, l); err != nil {
		return err
	}
	return o.closeBlock()
}

// addPiece copies bytes, and reports whether the spool has them.
func (o *outlet) addPiece(l *large, bytes []byte) (isSpilled bool) {
	p := o.spill.put(bytes, 0)
	p.refused = slices.Clone(p.refused)
	l.pieces, l.piecesBytes = append(l.pieces, p), l.piecesBytes+len(bytes)
	return p.refused == nil
}

// openPieces opens the block of a value, and writes the pieces so far. For any sink but a PartSink, those have to be all.
func (o *outlet) openPieces(ctx context.Context, l *large) error {
	if sink, takesParts := o.sink.(PartSink); takesParts {
		o.spill.sinking.Lock()
		o.open = soleBlock{sink.OpenParts(o.shard), &o.spill.sinking}
	} else {
		o.open = o.sink.(StreamingSink).Open(o.shard, l.piecesBytes)
	}
	return o.spill.replay(ctx, l.pieces, func(b Block) error {
		_, err := o.open.Write(b.Bytes)
		return err
	})
}

// A soleBlock keeps the other shards from the sink until Close.
type soleBlock struct {
	io.WriteCloser
	sinking *sync.RWMutex
}

func (b soleBlock) Close() error {
	defer b.sinking.Unlock()
	return b.WriteCloser.Close()
}
