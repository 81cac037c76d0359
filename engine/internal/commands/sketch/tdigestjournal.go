package sketch

import (
	"encoding/binary"
	"math"
	"slices"
	"strconv"

	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/rdb"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// In the journal of a t-digest:
//
//	shape      compression 8, big-endian, so that the more exact digest stays
//	content    a payload of RESTORE
//	addition   (mean 8 │ weight, a varint) …      The weight 0 stands for a least or greatest observation that is counted elsewhere.
func tDigestJournal(of *declaration) *datatype.Journal {
	open := func(stored datatype.Value) *tDigest { return &tDigest{valueOf(stored, object.TDigest)} }
	return &datatype.Journal{
		Tags: "UVW", AppendContent: of.appendPayload, IsContent: of.isPayload, Load: restore,
		AppendShape: func(dst []byte, v datatype.Value) []byte {
			return binary.BigEndian.AppendUint64(dst, open(v).compression())
		},
		IsBlank: func(v datatype.Value) bool { return open(v).weight() == 0 },
		IsShape: func(shape []byte) bool {
			return len(shape) == 8 && binary.BigEndian.Uint64(shape)-1 < compressionMax
		},
		AreAdditions: func(additions []byte) bool { return readCentroids(additions, func(centroid) {}) },
		Create: func(k *datatype.Merger, shape []byte) {
			k.Run([]byte("TDIGEST.CREATE"), []byte("COMPRESSION"), strconv.AppendUint(nil, binary.BigEndian.Uint64(shape), 10))
		},
		Add: func(k *datatype.Merger, additions []byte) {
			if v, ok := k.Collection(object.TDigest); ok {
				open(v).addFromJournal(k, of, additions)
			}
		},
		Compact: func(shape, additions []byte) []byte {
			// The summary is compressed again in a digest, so it is finer than that.
			d := newDraft(2 * binary.BigEndian.Uint64(shape))
			defer d.release()
			readCentroids(additions, d.addIfRoom)
			d.compress()
			return d.appendAdditions(nil)
		},
	}
}

func (c centroid) append(dst []byte) []byte {
	return binary.AppendUvarint(binary.LittleEndian.AppendUint64(dst, math.Float64bits(c.mean)), c.weight)
}

// readCentroids reports whether the additions are well-formed.
func readCentroids(additions []byte, visit func(centroid)) bool {
	r := ledger.Reader{Bytes: additions}
	for r.More() {
		c := centroid{withoutSign(math.Float64frombits(r.Word())), uint64(r.Number(weightMax))}
		if r.Require(isFinite(c.mean)); r.Err() == nil {
			visit(c)
		}
	}
	return r.Err() == nil
}

// appendAdditions appends all observations of the draft.
func (d *draft) appendAdditions(dst []byte) []byte {
	if d.weight == 0 {
		return dst
	}
	for _, c := range d.centroids {
		dst = c.append(dst)
	}
	return centroid{mean: d.greatest}.append(centroid{mean: d.least}.append(dst))
}

// addIfRoom adds a centroid of a journal, with as much of its weight as the digest has room for.
func (d *draft) addIfRoom(c centroid) {
	if c.weight = min(c.weight, weightMax-d.weight); c.weight > 0 {
		d.add(c)
	}
	d.least, d.greatest = min(d.least, c.mean), max(d.greatest, c.mean)
}

// addFromJournal adds single observations by TDIGEST.ADD. No command adds heavier centroids, so for those the digest is restored.
func (t *tDigest) addFromJournal(k *datatype.Merger, of *declaration, additions []byte) {
	const observationsMax, textBytesMax = 1024, 24
	var observations [][]byte
	areSingle := true
	readCentroids(additions, func(c centroid) {
		if areSingle = areSingle && c.weight == 1; areSingle {
			observations = append(observations, strconv.AppendFloat(k.Room(textBytesMax), c.mean, 'g', -1, 64))
		}
	})
	if areSingle && t.weight()+uint64(len(observations)) <= weightMax {
		for some := range slices.Chunk(observations, observationsMax) {
			k.Run([]byte("TDIGEST.ADD"), some...)
		}
		return
	}
	d := t.draft()
	defer d.release()
	readCentroids(additions, d.addIfRoom)
	w := datatype.Writer{Writer: rdb.NewPlainWriter(rdb.Version), Native: true}
	m := w.Module(of.module)
	d.save(w, m, len(d.centroids), d.inOrder)
	m.End()
	restore(k, w.Payload())
}
