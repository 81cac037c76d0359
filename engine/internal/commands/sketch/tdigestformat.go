package sketch

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"sort"

	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/rdb"
	"hyperkv/shard/object"
)

var tDigestType = declaration{
	id: object.TDigest, headerBytes: tDigestHeaderBytes,
	module: &rdb.ModuleType{Name: "TDIS-TYPE", Values: "t-digests", Portable: compressTDigest},
	family: &tDigestFamily, save: saveTDigest, load: loadTDigest, members: mergesWhole("tdigest", 'Q'), journal: tDigestJournal,
}

// In a file, a digest is its compression, least and greatest observation, capacity, merged and unmerged centroids, compressions,
// merged and unmerged weight. The means of the merged centroids follow, and then their weights, as floats.
//
// The format has no unmerged centroids, so DUMP writes a compressed copy, as Redis does. But a follower must compress at the same
// moments as its leader. So a native file has all centroids, as if they were merged, and unmergedMark is added to the weights of
// the unmerged ones. Redis would take those for merged ones, so whatever passes a native value on to Redis calls compressTDigest.
const unmergedMark = 0.5

func saveTDigest(w datatype.Writer, m rdb.ModuleWriter, v *value) {
	t := &tDigest{*v}
	if w.Native && !v.canonical { // which needs no copy
		d := t.summary()
		d.save(w, m, t.centroids(), t.asStored)
		return
	}
	d := t.draft()
	defer d.release()
	if !w.Native {
		d.compress()
	}
	d.save(w, m, len(d.centroids), d.inOrder)
}

// compressTDigest is rdb.ModuleType.Portable.
func compressTDigest(from *rdb.ModuleReader, to rdb.ModuleWriter) error {
	d := newDraft(0)
	defer d.release()
	if err := d.read(from, d); err != nil {
		return err
	}
	d.compress()
	d.save(datatype.Writer{}, to, len(d.centroids), d.inOrder)
	return nil
}

// save writes a digest of so many centroids, each with whether it is a merged one. The merged ones come in their order.
func (d *summary) save(w datatype.Writer, m rdb.ModuleWriter, count int, centroids iter.Seq2[centroid, bool]) {
	m.Double(float64(d.compression))
	m.Double(d.least)
	m.Double(d.greatest)
	m.Unsigned(uint64(capacityFor(d.compression)))
	m.Unsigned(uint64(count))
	m.Unsigned(0)
	m.Unsigned(d.compressions)
	m.Double(float64(d.weight))
	m.Double(0)
	for c := range centroids {
		m.Double(c.mean)
		w.Step()
	}
	for c, isMerged := range centroids {
		if isMerged {
			m.Double(float64(c.weight))
		} else {
			m.Double(float64(c.weight) + unmergedMark)
		}
		w.Step()
	}
}

func isFinite(x float64) bool { return math.Abs(x) <= math.MaxFloat64 }

func loadTDigest(m *rdb.ModuleReader, to *loader) (fields, error) {
	d := newDraft(0)
	defer d.release()
	if to.builder != nil {
		err := d.read(m, stagedCentroids{to, m})
		return d.header(), err
	}
	if err := d.read(m, d); err != nil {
		return nil, err
	}
	d.compress() // the content is what DUMP would write
	for centroids := range slices.Chunk(d.centroids, centroidsPerPiece) {
		to.append(bodyOf(centroids))
	}
	return d.header(), nil
}

const centroidsPerPiece = rdb.PieceBytes / centroidBytes

// A centroidArray is where the centroids of a file are read to: a draft, or the body of a value.
type centroidArray interface {
	resize(count int) error
	at(i int) centroid
	set(i int, c centroid)
}

func (d *draft) at(i int) centroid     { return d.centroids[i] }
func (d *draft) set(i int, c centroid) { d.centroids[i] = c }

func (d *draft) resize(count int) error {
	d.centroids = slices.Grow(d.centroids, max(count-len(d.centroids), 0))[:count]
	return nil
}

// stagedCentroids is the centroidArray of a loader with a builder.
type stagedCentroids struct {
	to   *loader
	from *rdb.ModuleReader
}

func (s stagedCentroids) at(i int) centroid {
	return centroidIn(s.to.staged.body.From(i * centroidBytes))
}

func (s stagedCentroids) set(i int, c centroid) {
	c.writeTo(s.to.staged.body.WritableFrom(i * centroidBytes))
}

func (s stagedCentroids) resize(count int) error {
	bytes := count * centroidBytes
	if err := s.to.reserve(s.from, max(bytes-s.to.bodyBytes, 0)); err != nil {
		return err
	}
	s.to.bodyBytes = bytes
	s.to.staged.resizeBody(bytes)
	return nil
}

// byMean sorts the first centroids of an array.
type byMean struct {
	centroidArray
	count int
}

func (s byMean) Len() int           { return s.count }
func (s byMean) Less(i, j int) bool { return s.at(i).mean < s.at(j).mean }

func (s byMean) Swap(i, j int) {
	c := s.at(i)
	s.set(i, s.at(j))
	s.set(j, c)
}

// read fills an empty summary and an empty array.
func (d *summary) read(m *rdb.ModuleReader, to centroidArray) error {
	compression, least, greatest := m.Double(), withoutSign(m.Double()), withoutSign(m.Double())
	_, count, _, compressions := m.Unsigned(), m.Unsigned(), m.Unsigned(), m.Unsigned()
	_, unmergedWeight := m.Double(), m.Double()
	if !(compression >= 1 && compression <= compressionMax) || !isFinite(least) || !isFinite(greatest) || count > uint64(capacityFor(uint64(compression))) {
		return damaged(m, "parameters")
	}
	d.compression, d.compressions = uint64(compression), compressions
	if err := readMeans(m, int(count), to); err != nil {
		return err
	}
	if err := d.readWeights(m, int(count), to); err != nil {
		return err
	}
	if d.weight == 0 && unmergedWeight == 1 { // Redis never merges a single observation, and saves no centroid of it
		if err := to.resize(1); err != nil {
			return err
		}
		to.set(0, centroid{least, 1})
		d.weight, d.greatest = 1, least
	}
	if d.weight > 0 {
		d.least, d.greatest = min(d.least, least), max(d.greatest, greatest)
	}
	return nil
}

// readMeans grows the array piece by piece, so a false count costs no memory.
func readMeans(m *rdb.ModuleReader, count int, to centroidArray) error {
	for i := 0; i < count && m.Err() == nil; i++ {
		if i%centroidsPerPiece == 0 {
			if err := to.resize(min(i+centroidsPerPiece, count)); err != nil {
				return err
			}
		}
		to.set(i, centroid{mean: withoutSign(m.Double())})
	}
	return m.Err()
}

// readWeights completes the centroids where they are, and moves the merged ones to the front.
func (d *summary) readWeights(m *rdb.ModuleReader, count int, to centroidArray) error {
	kept, sorted := 0, true
	for i := 0; i < count && m.Err() == nil; i++ {
		mean, weight := to.at(i).mean, m.Double()
		if weight == 0 { // what Redis makes of a single observation that it has loaded
			continue
		}
		if !(weight >= 1 && weight < float64(weightMax-d.weight+1)) || !isFinite(mean) {
			return damaged(m, "centroids")
		}
		c := centroid{mean, uint64(weight)}
		if d.weight += c.weight; weight == float64(c.weight) {
			sorted = sorted && (d.merged == 0 || to.at(d.merged-1).mean <= mean)
			to.set(kept, to.at(d.merged))
			to.set(d.merged, c)
			d.merged, d.mergedWeight = d.merged+1, d.mergedWeight+c.weight
		} else {
			to.set(kept, c)
		}
		d.least, d.greatest, kept = min(d.least, mean), max(d.greatest, mean), kept+1
	}
	if !sorted {
		sort.Stable(byMean{to, d.merged})
	}
	return cmp.Or(m.Err(), to.resize(kept))
}
