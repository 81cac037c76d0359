package sketch

import (
	"cmp"
	"math"
	"slices"

	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/rdb"
	"hyperkv/shard/object"
)

var tDigestType = declaration{
	id: object.TDigest, headerBytes: tDigestHeaderBytes,
	module: &rdb.ModuleType{Name: "TDIS-TYPE", Values: "t-digests", Portable: compressTDigest},
	family: &tDigestFamily, save: saveTDigest, load: loadTDigest, members: mergesWhole("tdigest", 'Q'),
}

// In a file, a digest is its compression, least and greatest observation, capacity, merged and unmerged centroids, compressions,
// merged and unmerged weight. The means of the merged centroids follow, and then their weights, as floats.
//
// The format has no unmerged centroids, so DUMP writes a compressed copy, as Redis does. But a follower must compress at the same
// moments as its leader. So a native file has all centroids in order, as if they were merged, and unmergedMark is added to the weights of
// the unmerged ones. Redis would take those for merged ones, so whatever passes a native value on to Redis calls compressTDigest.
const unmergedMark = 0.5

func saveTDigest(w datatype.Writer, m rdb.ModuleWriter, v *value) {
	d := (&tDigest{*v}).draft()
	defer d.release()
	if !w.Native {
		d.compress()
	}
	d.save(w, m)
}

// compressTDigest is rdb.ModuleType.Portable.
func compressTDigest(from *rdb.ModuleReader, to rdb.ModuleWriter) error {
	d, err := readTDigest(from)
	if err != nil {
		return err
	}
	defer d.release()
	d.compress()
	d.save(datatype.Writer{}, to)
	return nil
}

func (d *draft) save(w datatype.Writer, m rdb.ModuleWriter) {
	m.Double(float64(d.compression))
	m.Double(d.least)
	m.Double(d.greatest)
	m.Unsigned(uint64(capacityFor(d.compression)))
	m.Unsigned(uint64(len(d.centroids)))
	m.Unsigned(0)
	m.Unsigned(d.compressions)
	m.Double(float64(d.weight))
	m.Double(0)
	for c := range d.inOrder {
		m.Double(c.mean)
		w.Step()
	}
	for c, isMerged := range d.inOrder {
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
	d, err := readTDigest(m)
	if err != nil {
		return nil, err
	}
	defer d.release()
	if to.builder == nil { // the content is what DUMP would write
		d.compress()
	}
	if err := to.reserve(m, len(d.centroids)*centroidBytes); err != nil {
		return nil, err
	}
	for centroids := range slices.Chunk(d.centroids, rdb.PieceBytes/centroidBytes) {
		to.append(bodyOf(centroids))
	}
	return d.header(), nil
}

// readTDigest returns a draft, which the caller releases.
func readTDigest(m *rdb.ModuleReader) (*draft, error) {
	compression, least, greatest := m.Double(), withoutSign(m.Double()), withoutSign(m.Double())
	_, centroids, _, compressions := m.Unsigned(), m.Unsigned(), m.Unsigned(), m.Unsigned()
	_, unmergedWeight := m.Double(), m.Double()
	if !(compression >= 1 && compression <= compressionMax) || !isFinite(least) || !isFinite(greatest) || centroids > uint64(capacityFor(uint64(compression))) {
		return nil, damaged(m, "parameters")
	}
	d := newDraft(uint64(compression))
	if !d.readCentroids(m, int(centroids)) {
		d.release()
		return nil, damaged(m, "centroids")
	}
	if d.weight == 0 && unmergedWeight == 1 { // Redis never merges a single observation, and saves no centroid of it
		d.add(centroid{least, 1})
	}
	if d.compressions = compressions; d.weight > 0 {
		d.least, d.greatest = min(d.least, least), max(d.greatest, greatest)
	}
	return d, nil
}

// readCentroids reads the means and weights into an empty draft, and reports whether they are valid.
func (d *draft) readCentroids(m *rdb.ModuleReader, count int) bool {
	var means []float64
	for len(means) < count && m.Err() == nil {
		means = append(means, withoutSign(m.Double()))
	}
	var unmerged []centroid
	for _, mean := range means {
		weight := m.Double()
		if weight == 0 { // what Redis makes of a single observation that it has loaded
			continue
		}
		if !(weight >= 1 && weight < float64(weightMax-d.weight+1)) || !isFinite(mean) {
			return false
		}
		c := centroid{mean, uint64(weight)}
		if d.weight += c.weight; weight == float64(c.weight) {
			d.centroids, d.mergedWeight = append(d.centroids, c), d.mergedWeight+c.weight
		} else {
			unmerged = append(unmerged, c)
		}
		d.least, d.greatest = min(d.least, mean), max(d.greatest, mean)
	}
	slices.SortStableFunc(d.centroids, func(a, b centroid) int { return cmp.Compare(a.mean, b.mean) })
	d.merged, d.centroids = len(d.centroids), append(d.centroids, unmerged...)
	return m.Err() == nil
}
