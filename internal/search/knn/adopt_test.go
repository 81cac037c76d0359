package knn

import (
	"bytes"
	"encoding/binary"
	"hash/crc64"
	"math/rand/v2"
	"slices"
	"testing"
)

func (m *model) saved() []byte {
	m.Wait()
	var file bytes.Buffer
	if err := m.Save(&file); err != nil {
		m.t.Fatal(err)
	}
	return file.Bytes()
}

// restarted returns a held index with the vectors of this one in another order, but for one in every so many.
func (m *model) restarted(goneEvery int) *model {
	next := newModel(m.t, m.options)
	next.random = m.random
	next.Hold()
	for _, i := range m.random.Perm(len(m.present)) {
		if goneEvery == 0 || i%goneEvery != 0 {
			next.add(Float32.Decode(nil, m.blobs[m.present[i]]))
		}
	}
	return next
}

func goOn() bool { return false }

func TestAdoptedGraphNeedsNoLinking(t *testing.T) {
	for _, dim := range []int{16, 96} {
		m := newModel(t, graphOptions(dim, Cosine))
		m.fill(graphSize())
		for i := range 20 {
			m.add(Float32.Decode(nil, m.blobs[i%3]))
			m.removeAt(100 + i)
		}
		file := m.saved()
		for _, goneEvery := range []int{0, 10, 3} {
			next := m.restarted(goneEvery)
			kept := next.Len()
			next.fill(50)
			if adopted, err := next.Adopt(bytes.NewReader(file), goOn); adopted != kept || err != nil {
				t.Fatalf("%d of %d vectors are adopted: %v", adopted, kept, err)
			}
			if next.wantRecall("after a start", recallMin(Cosine)); next.Linkings() != 50 {
				t.Errorf("builders have linked %d vectors, and 50 are new", next.Linkings())
			}
			next.shrinkTo(next.Len() * 2 / 3)
			next.wantRecall("after deletions", recallMin(Cosine))
		}
	}
}

func TestFailedAdoptionLeavesAllToTheBuilders(t *testing.T) {
	m := newModel(t, graphOptions(16, L2))
	m.fill(600)
	file := m.saved()
	flipped := slices.Clone(file)
	flipped[len(file)/2] ^= 1
	polls := 0
	for name, c := range map[string]struct {
		file      []byte
		goneEvery int
		stop      func() bool
	}{
		"empty": {nil, 0, goOn}, "cut": {file[:len(file)-1], 0, goOn}, "flipped": {flipped, 0, goOn}, "stale": {file, 1, goOn},
		"stopped while mending": {file, 5, func() bool { polls++; return polls > 22 }},
	} {
		next := m.restarted(c.goneEvery)
		next.fill(400)
		if adopted, err := next.Adopt(bytes.NewReader(c.file), c.stop); adopted != 0 || err == nil {
			t.Errorf("%s: %d vectors are adopted: %v", name, adopted, err)
		}
		next.wantRecall(name, recallMin(L2))
	}
}

func TestWrongGraphWithARightChecksumKeepsTheInvariants(t *testing.T) {
	m := newModel(t, graphOptions(16, L2))
	m.fill(200)
	file, r, adoptions := m.saved(), rand.New(rand.NewPCG(3, 4)), 0
	for range 60 {
		body := slices.Clone(file[:len(file)-8])
		for range 3 {
			body[r.IntN(len(body))] = byte(r.IntN(3) * r.IntN(128))
		}
		next := m.restarted(7)
		if _, err := next.Adopt(bytes.NewReader(binary.LittleEndian.AppendUint64(body, crc64.Checksum(body, crcTable))), goOn); err == nil {
			adoptions++
		}
		next.Wait()
		next.checkGraph()
	}
	if adoptions == 0 {
		t.Error("no changed file was adopted")
	}
}
