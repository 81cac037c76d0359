package shard

import (
	"math"
	"slices"

	"hyperkv/internal/accounts"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A checkpoint is one atomic batch, which has a copy of all that it writes. Large values that exceed the batch's share of memory are
// written ahead of the batch instead:
//
//  1. When the checkpoint takes the key, the value gets a new number, even if it had one. So nothing that a start builds on is
//     overwritten. The batch has the key's record, the head and the nodes, and drops the old number.
//  2. The leaves, or the pieces of a string, are owed. AheadSlice hands them to the sink, which writes them in small batches.
//  3. A leaf or piece that is about to change is handed over first, and so are all if the key is about to lose the value.
//
// That writes the whole value, so it is only for one that is new or of which a good part has changed.

// An aheadValue is a value that owes segments. Owned by the turn.
type aheadValue struct {
	db     *keyspace.DB
	key    string
	number uint64
	marks  *object.Marks // of a collection
	// length is that of a string when it was taken. No piece before next is owed.
	length, next int
	owed         []bool
}

const (
	// A stored value may be written anew if one of rewrittenParts has changed.
	rewrittenParts = 4
	// aheadSliceBytes are handed over in one turn, which takes about 0.1 ms.
	aheadSliceBytes = 128 << 10
)

// goesAhead reports whether a value that is to be stored in segments is written ahead. Otherwise it counts the value towards the batch. p
// is nil for a new value.
func (set *Set) goesAhead(e keyspace.Entry, p *parts) bool {
	d, limit, bytes := set.disk.Load(), set.limit.Load().Bytes, int64(e.ValueBytes())
	if limit == 0 || bytes <= wholeBytesMax || pagingOf(e) != nil { // absent leaves exist only under the old number
		return false
	}
	changed := bytes - p.unchangedBytes()
	if d.batchedBytes.Load()+changed > accounts.BatchedValues.Of(limit) && changed >= bytes/rewrittenParts {
		return true
	}
	d.batchedBytes.Add(max(changed, 0))
	return false
}

// unchangedBytes is about how much of a value is as it was stored. p may be nil.
func (p *parts) unchangedBytes() (bytes int64) {
	if p == nil {
		return 0
	}
	if p.marks != nil {
		return int64(p.marks.UnchangedPart() * float64(p.storedBytes))
	}
	for _, changed := range p.pieces {
		if !changed {
			bytes += pieceBytes
		}
	}
	return bytes
}

// beginAhead is step 1. The caller fills in what is owed.
func (p *checkpoint) beginAhead(e keyspace.Entry, number uint64) *aheadValue {
	a := &aheadValue{db: e.DB(), key: string(e.Key()), number: number}
	p.sink.BeginAhead(number, e.Type())
	p.ahead = append(p.ahead, a)
	return a
}

// putAhead hands a segment to the sink. Those of step 3 count as unwritten, so writers wait if they outrun the backend.
func (s *Shard) putAhead(number uint64, segment uint32, bytes []byte) {
	p := s.disk.checkpoint
	if !p.inAheadSlice {
		p.forcedBytes += int64(len(bytes))
		s.set.disk.Load().takenBytes.Add(int64(len(bytes)))
	}
	p.sink.SegmentAhead(number, segment, bytes)
}

// AheadSlice is step 2, and ends the shard's part of a checkpoint unless it reports that there is more. It follows the last
// CheckpointSlice. Owned by the turn.
func (s *Shard) AheadSlice() (more bool) {
	p := s.disk.checkpoint
	if len(p.ahead) > 0 {
		p.inAheadSlice = true
		if !s.storeOwed(p.ahead[0], aheadSliceBytes) {
			p.ahead = p.ahead[1:]
		}
		p.inAheadSlice = false
		return true
	}
	s.set.disk.Load().takenBytes.Add(-p.forcedBytes)
	s.disk.checkpoint = nil
	return false
}

// storeOwed hands over about so many bytes of a value, and reports whether it owes more.
func (s *Shard) storeOwed(a *aheadValue, bytes int) (more bool) {
	if a.marks != nil {
		return a.marks.StoreOwed(bytes)
	}
	key, from := []byte(a.key), a.next
	a.next += min(bytes, a.length-from)
	s.storeOwedPieces(a, a.db.Find(Hash(key), key), from, a.next)
	return a.next < a.length
}

// storeOwedPieces hands over the pieces of a string that have some bytes.
func (s *Shard) storeOwedPieces(a *aheadValue, e keyspace.Entry, from, to int) {
	for i := from / pieceBytes; from < to && i*pieceBytes < min(to, a.length); i++ {
		if a.owed[i] {
			a.owed[i] = false
			s.putAhead(a.number, uint32(i+1), e.Bytes()[i*pieceBytes:min((i+1)*pieceBytes, a.length)])
		}
	}
}

// beforeAheadChanges is step 3 for a mutation. The Marks of a collection see to its leaves.
func (s *Shard) beforeAheadChanges(e keyspace.Entry, n *notice) {
	p := s.disk.checkpoint
	if p == nil || len(p.ahead) == 0 || tagOf(e)&tagParted == 0 || n.keepsValue() {
		return
	}
	i := slices.IndexFunc(p.ahead, func(a *aheadValue) bool { return a.number == tagOf(e).address().Number })
	if i < 0 {
		return
	}
	if a := p.ahead[i]; n.op == opResize && !n.op.creates(n.entry.Exists()) {
		s.storeOwedPieces(a, e, n.begin, n.end)
		s.storeOwedPieces(a, e, n.size, a.length)
	} else {
		s.storeOwed(a, math.MaxInt)
		p.ahead = slices.Delete(p.ahead, i, i+1)
	}
}

// finishAheadOf is step 3 for a database that is about to go.
func (s *Shard) finishAheadOf(db *keyspace.DB) {
	if p := s.disk.checkpoint; p != nil {
		p.ahead = slices.DeleteFunc(p.ahead, func(a *aheadValue) bool { return a.db == db && !s.storeOwed(a, math.MaxInt) })
	}
}
