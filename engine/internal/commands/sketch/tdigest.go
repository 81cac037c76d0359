package sketch

import (
	"cmp"
	"math"
	"slices"
	"sync"

	"hyperkv/shard/object"
)

// A tDigest is a merging t-digest (Dunning and Ertl, arXiv:1902.04023). It stands for its observations by centroids, which are the
// heavier the nearer they are to the median. New observations are appended as unmerged centroids. When the digest is full, all
// centroids are compressed into fewer merged ones.
//
//	header:   compression 8 │ least observation 8 │ greatest 8 │ merged centroids 8 │ merged weight 8 │ weight 8 │ compressions 8
//	body:     the merged centroids by their means │ the unmerged centroids
//	centroid: mean 8 │ weight 8
//
// Nothing depends on the order of the unmerged centroids.
type tDigest struct{ value }

const (
	compressionAt      = 0
	leastAt            = 8
	greatestAt         = 16
	mergedAt           = 24
	mergedWeightAt     = 32
	weightAt           = 40
	compressionsAt     = 48
	tDigestHeaderBytes = 56

	centroidBytes = object.BlockWordBytes
	// compressionMax is the highest compression whose centroids fit into a body.
	compressionMax = (bodyBytesMax/centroidBytes - 10) / 6
	// weightMax keeps weights exact in floats, and leaves room for the mark of tdigestformat.go.
	weightMax = 1<<52 - 1
)

type centroid struct {
	mean   float64
	weight uint64
}

// capacityFor is the number of centroids that Redis allocates. A digest has at least one fewer.
func capacityFor(compression uint64) int { return 6*int(compression) + 10 }

// A summary is the header of a digest.
type summary struct {
	compression          uint64
	least, greatest      float64
	merged               int
	mergedWeight, weight uint64
	compressions         uint64
}

// A draft is a digest in the Go heap, where it can be compressed. Owned by whoever has taken it from drafts.
type draft struct {
	summary
	centroids []centroid

	spare []centroid
	// below has, for each centroid, the weight of those before it: see prepareQueries.
	below []float64
}

var drafts = sync.Pool{New: func() any { return new(draft) }}

// draftCentroidsKept bounds the memory of a draft that waits in drafts.
const draftCentroidsKept = 8 << 10

// newDraft returns an empty digest, which the caller releases.
func newDraft(compression uint64) *draft {
	d := drafts.Get().(*draft)
	*d = draft{summary: summary{compression: compression, least: math.MaxFloat64, greatest: -math.MaxFloat64}, centroids: d.centroids[:0], spare: d.spare, below: d.below}
	return d
}

func (d *draft) release() {
	if max(cap(d.centroids), cap(d.spare)) <= draftCentroidsKept {
		drafts.Put(d)
	}
}

func (t *tDigest) compression() uint64 { return t.header.uint64(compressionAt) }
func (t *tDigest) weight() uint64      { return t.header.uint64(weightAt) }
func (t *tDigest) centroids() int      { return t.body.Len() / centroidBytes }

func (t *tDigest) summary() summary {
	h := t.header
	return summary{
		compression: t.compression(), least: h.float64(leastAt), greatest: h.float64(greatestAt), merged: int(h.uint64(mergedAt)),
		mergedWeight: h.uint64(mergedWeightAt), weight: t.weight(), compressions: h.uint64(compressionsAt),
	}
}

// asStored yields all centroids in the order of the body, and whether each is a merged one.
func (t *tDigest) asStored(yield func(c centroid, isMerged bool) bool) {
	merged := int(t.header.uint64(mergedAt))
	for piece := range t.body.Pieces(0, t.body.Len()) {
		for ; len(piece) > 0; piece, merged = piece[centroidBytes:], merged-1 {
			if !yield(centroidIn(piece), merged > 0) {
				return
			}
		}
	}
}

// draft returns a copy of the digest, which the caller releases.
func (t *tDigest) draft() *draft {
	d := newDraft(0)
	d.summary, d.centroids = t.summary(), slices.Grow(d.centroids, t.centroids())
	for c := range t.asStored {
		d.centroids = append(d.centroids, c)
	}
	return d
}

func (d *summary) header() fields {
	h := make(fields, tDigestHeaderBytes)
	h.setUint64(compressionAt, d.compression)
	h.setFloat64(leastAt, d.least)
	h.setFloat64(greatestAt, d.greatest)
	h.setUint64(mergedAt, uint64(d.merged))
	h.setUint64(mergedWeightAt, d.mergedWeight)
	h.setUint64(weightAt, d.weight)
	h.setUint64(compressionsAt, d.compressions)
	return h
}

func bodyOf(centroids []centroid) fields {
	body := make(fields, len(centroids)*centroidBytes)
	for i, c := range centroids {
		c.writeTo(body[i*centroidBytes:])
	}
	return body
}

func centroidIn(f fields) centroid { return centroid{f.float64(0), f.uint64(8)} }

func (c centroid) writeTo(f fields) {
	f.setFloat64(0, c.mean)
	f.setUint64(8, c.weight)
}

// store makes the digest a copy of a draft.
func (t *tDigest) store(d *draft) {
	t.change()
	copy(t.header, d.header())
	t.resizeBody(len(d.centroids) * centroidBytes)
	t.body.Write(0, bodyOf(d.centroids))
}

// add adds finite observations, for which the weight has room.
func (t *tDigest) add(observations []float64) {
	if had := t.centroids(); had+len(observations) < capacityFor(t.compression()) {
		t.change()
		t.resizeBody((had + len(observations)) * centroidBytes)
		for i, x := range observations {
			centroid{x, 1}.writeTo(t.body.WritableFrom((had + i) * centroidBytes))
		}
		t.header.setFloat64(leastAt, min(t.header.float64(leastAt), slices.Min(observations)))
		t.header.setFloat64(greatestAt, max(t.header.float64(greatestAt), slices.Max(observations)))
		t.header.setUint64(weightAt, t.weight()+uint64(len(observations)))
		return
	}
	d := t.draft()
	defer d.release()
	for _, x := range observations {
		d.add(centroid{x, 1})
	}
	t.store(d)
}

// add adds a centroid, for which the weight has room.
func (d *draft) add(c centroid) {
	if len(d.centroids) >= capacityFor(d.compression)-1 {
		d.mergeAll()
	}
	d.centroids, d.weight = append(d.centroids, c), d.weight+c.weight
	d.least, d.greatest = min(d.least, c.mean), max(d.greatest, c.mean)
}

// inOrder yields all centroids by their means, and whether each is a merged one. It sorts the unmerged ones.
func (d *draft) inOrder(yield func(c centroid, isMerged bool) bool) {
	merged, unmerged := d.centroids[:d.merged], d.centroids[d.merged:]
	slices.SortFunc(unmerged, func(a, b centroid) int {
		switch {
		case a.mean < b.mean:
			return -1
		case a.mean > b.mean:
			return 1
		}
		return cmp.Compare(a.weight, b.weight)
	})
	for more := true; more && len(merged)+len(unmerged) > 0; {
		if len(unmerged) == 0 || len(merged) > 0 && merged[0].mean <= unmerged[0].mean {
			more, merged = yield(merged[0], true), merged[1:]
		} else {
			more, unmerged = yield(unmerged[0], false), unmerged[1:]
		}
	}
}

// compress is mergeAll if some centroids are unmerged.
func (d *draft) compress() {
	if d.merged < len(d.centroids) {
		d.mergeAll()
	}
}

// mergeAll leaves only merged centroids, and room for more. The draft is not empty.
func (d *draft) mergeAll() {
	total := float64(d.weight)
	scale := float64(d.compression) / (float64(2*math.Pi*total) * log(total))
	d.joinNeighbours(total, scale)
	// Centroids of very uneven weights may not join. The digest must have room all the same, or Redis could not load it.
	for len(d.centroids) >= capacityFor(d.compression)-1 {
		scale /= 2
		d.joinNeighbours(total, scale)
	}
	d.mergedWeight = d.weight
	d.compressions++
}

// joinNeighbours leaves only merged centroids. It joins neighbours as long as their weight times the scale
// stays within q(1 − q) at both their ends, where q is the share of the total weight that lies below. So the first and the last stay alone.
func (d *draft) joinNeighbours(total, scale float64) {
	limitAt := func(below uint64) float64 {
		q := float64(below) / total
		return q * (1 - q)
	}
	dst, current, below := d.spare[:0], centroid{}, uint64(0)
	for next := range d.inOrder {
		if current.weight == 0 {
			current = next
			continue
		}
		joint := current.weight + next.weight
		if size := float64(joint) * scale; size > limitAt(below) || size > limitAt(below+joint) {
			dst, below, current = append(dst, current), below+current.weight, next
			continue
		}
		mean := current.mean + float64((next.mean-current.mean)*float64(next.weight))/float64(joint)
		current = centroid{between(current.mean, next.mean, mean, float64(next.weight)/float64(joint)), joint}
	}
	d.centroids, d.spare, d.merged = append(dst, current), d.centroids, len(dst)+1
}

// between returns x, which was computed as the point at a share of the way from low to high. It mends the overflows and the rounding of
// that computation.
func between(low, high, x, share float64) float64 {
	if math.IsInf(x, 0) || math.IsNaN(x) {
		x = float64(low*(1-share)) + float64(high*share)
	}
	return withoutSign(max(low, min(x, high)))
}

// withoutSign turns −0 into 0. The two are equal, so their order would be left to the sorting.
func withoutSign(x float64) float64 {
	if x == 0 {
		return 0
	}
	return x
}
