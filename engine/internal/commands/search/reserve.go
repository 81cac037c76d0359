package search

// A part that is built at a start tells its shard how much memory it still expects; see shard/change_indexing.go. The walk meets the
// keys in the order of their hashes, so those that it has seen are a fair sample.

// unknownBytes is what a part expects before its first estimate. It exceeds every limit, and the sum for all parts does not overflow.
const unknownBytes = 1 << 42

// A reserve is the estimate of a part's final size. It is zero unless a start has begun the part.
type reserve struct {
	finalBytes int64
	// sampledKeys is how many keys the estimate rests on.
	sampledKeys int
	// toldBytes is what the set counts as still expected.
	toldBytes int64
}

func (p *part) isOfStart() bool { return p.reserve.finalBytes != 0 }

// needsEstimate reports whether the sample has doubled. The walk then waits for its documents, however few they are.
func (p *part) needsEstimate() bool {
	return p.isOfStart() && p.walk.seen > 2*p.reserve.sampledKeys
}

// estimate is called when all documents that the walk has seen are indexed.
func (p *part) estimate() {
	if r, w := &p.reserve, &p.walk; p.isOfStart() && w.seen > 0 {
		r.finalBytes, r.sampledKeys = 1+int64(float64(p.Bytes())*float64(w.keys)/float64(w.seen)), w.seen
	}
}

// reviewReserve expects nothing for a part that cannot go on, since it may need the writers' deletions. Nor does it while
// a copy is loaded, which may lack a majority for good.
func (x *indexer) reviewReserve(p *part) {
	expected := int64(0)
	if p.isOfStart() && !p.isClosed && p.isBuilding() && !p.isStalled() && !x.shard.IsLoadingCopy() {
		expected = max(p.reserve.finalBytes-p.Bytes(), 0)
	}
	if change := expected - p.reserve.toldBytes; change != 0 {
		p.reserve.toldBytes = expected
		x.shard.ExpectIndexBytes(change)
	}
}
